package talosnode

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// modeDetails are the answers for the modes that AUTO is resolved to, and for the others.
var modeDetails = map[machine.ApplyConfigurationRequest_Mode]string{
	machine.ApplyConfigurationRequest_REBOOT:    "Applied configuration with a reboot",
	machine.ApplyConfigurationRequest_NO_REBOOT: "Applied configuration without a reboot",
	machine.ApplyConfigurationRequest_TRY:       "Applied configuration without a reboot",
	machine.ApplyConfigurationRequest_STAGED:    "Staged configuration to be applied after the next reboot",
}

// checkMode refuses the modes that this version does not support in its current state.
func (s *system) checkMode(mode machine.ApplyConfigurationRequest_Mode) error {
	name := strings.ReplaceAll(strings.ToLower(mode.String()), "_", "-")
	switch mode {
	case machine.ApplyConfigurationRequest_NO_REBOOT, machine.ApplyConfigurationRequest_STAGED:
		if s.mode == maintenance && !s.act.apid {
			return status.Errorf(codes.Unimplemented, "apply configuration --mode='%s' is not supported in maintenance mode", name)
		}
	case machine.ApplyConfigurationRequest_REBOOT:
		if s.mode == configured && s.act.noRebootMode {
			return status.Error(codes.Unimplemented, "the REBOOT mode is not supported, please use AUTO or NO_REBOOT modes instead")
		}
	case machine.ApplyConfigurationRequest_AUTO, machine.ApplyConfigurationRequest_TRY:
	}
	return nil
}

// effectiveMode resolves AUTO and, in maintenance mode, REBOOT. It refuses a change that needs a
// reboot in a mode that has none. The error and the reason for a reboot contain secrets.
func (s *system) effectiveMode(mode machine.ApplyConfigurationRequest_Mode, cfg config.Provider) (_ machine.ApplyConfigurationRequest_Mode, reason string, _ error) {
	if mode == machine.ApplyConfigurationRequest_STAGED || mode == machine.ApplyConfigurationRequest_REBOOT && s.mode == configured {
		return mode, "", nil
	}
	var needsReboot error
	if active := s.active(); active != nil && !s.act.noRebootMode {
		needsReboot = canApplyImmediate(active.RawV1Alpha1(), cfg.RawV1Alpha1())
	}
	switch {
	case needsReboot != nil && mode == machine.ApplyConfigurationRequest_AUTO:
		return machine.ApplyConfigurationRequest_REBOOT, ": " + needsReboot.Error(), nil
	case needsReboot != nil:
		return mode, "", status.Error(codes.InvalidArgument, needsReboot.Error())
	case mode == machine.ApplyConfigurationRequest_TRY:
		return mode, "", nil
	}
	return machine.ApplyConfigurationRequest_NO_REBOOT, "", nil
}

// The keys of machine and of machine.features that change without a reboot, from 1.9 to 1.13.
const (
	immediateKeys = `ca acceptedCAs time certSANs install network sysfs sysctls logging controlPlane kubelet kernel
		registries pods seccompProfiles nodeAnnotations nodeLabels nodeTaints`
	immediateFeatures = "kubernetesTalosAPIAccess kubePrism hostDNS imageCache nodeAddressSortAlgorithm"
)

// canApplyImmediate returns an error with the difference if a change needs a reboot. Only the
// v1alpha1 document counts (Talos v1.13.9, CanApplyImmediate in
// internal/app/machined/pkg/runtime/v1alpha1/v1alpha1_runtime.go).
func canApplyImmediate(active, next *v1alpha1.Config) error {
	active, next = active.DeepCopy(), next.DeepCopy()
	copyKeys(next, active, "debug cluster")
	if next.MachineConfig != nil && active.MachineConfig != nil {
		copyKeys(next.MachineConfig, active.MachineConfig, immediateKeys)
		copyKeys(next.MachineConfig.MachineFeatures, active.MachineConfig.MachineFeatures, immediateFeatures)
	}
	if reflect.DeepEqual(active, next) {
		return nil
	}
	diff, err := diffOf(container.NewV1Alpha1(active), container.NewV1Alpha1(next))
	if err != nil {
		return fmt.Errorf("error calculating diff: %w", err)
	}
	return fmt.Errorf("this config change can't be applied in immediate mode\ndiff:\n%s", diff)
}

// copyKeys copies the fields that have these keys in YAML, if both sections exist.
func copyKeys[T any](to, from *T, keys string) {
	if to == nil || from == nil {
		return
	}
	target, source := reflect.ValueOf(to).Elem(), reflect.ValueOf(from).Elem()
	for i := range target.NumField() {
		key, _, _ := strings.Cut(target.Type().Field(i).Tag.Get("yaml"), ",")
		if slices.Contains(strings.Fields(keys), key) {
			target.Field(i).Set(source.Field(i))
		}
	}
}

func tryTimeout(req *machine.ApplyConfigurationRequest) time.Duration {
	if req.GetTryModeTimeout() == nil {
		return constants.ConfigTryTimeout
	}
	return req.GetTryModeTimeout().AsDuration()
}
