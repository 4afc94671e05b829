package talosnode

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configdiff"
	"github.com/siderolabs/talos/pkg/machinery/config/validation"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// metal is the platform mode for validation.
type metal struct{ installed bool }

func (metal) String() string          { return "metal" }
func (m metal) RequiresInstall() bool { return !m.installed }
func (metal) InContainer() bool       { return false }

// ApplyRequest is a call of ApplyConfiguration and its result.
type ApplyRequest struct {
	// Data is the machine config. It contains secrets.
	Data   []byte
	Mode   machine.ApplyConfigurationRequest_Mode
	DryRun bool
	// Err is why the node refused the config, or nil.
	Err error
}

// ApplyConfiguration checks a machine config as the node's version does, and accepts it. In
// maintenance mode the node then installs itself. A configured node changes its config. It follows
// ApplyConfiguration in Talos' internal/app/machined/internal/server/v1alpha1/v1alpha1_server.go,
// at v1.13.9 and v1.14.1.
func (s *machineService) ApplyConfiguration(ctx context.Context, req *machine.ApplyConfigurationRequest) (*machine.ApplyConfigurationResponse, error) {
	answer, err := s.system.apply(ctx, req)
	if tell := s.system.node.cfg.OnRequest; tell != nil {
		tell(ApplyRequest{Data: req.GetData(), Mode: req.GetMode(), DryRun: req.GetDryRun(), Err: err})
	}
	if err != nil {
		return nil, err
	}
	return &machine.ApplyConfigurationResponse{Messages: []*machine.ApplyConfiguration{answer}}, nil
}

func (s *system) apply(ctx context.Context, req *machine.ApplyConfigurationRequest) (*machine.ApplyConfiguration, error) {
	if !s.applying.TryLock() {
		return nil, status.Error(codes.FailedPrecondition, "another apply configuration is already in progress")
	}
	defer s.applying.Unlock()
	if s.applied {
		return nil, status.Error(codes.FailedPrecondition,
			"configuration was already applied and node is rebooting, cannot apply more configuration changes until next reboot")
	}
	if s.mode == configured && !rolesOf(ctx, s.mode).admin {
		return nil, errNotAuthorized
	}
	if req.GetMode() != machine.ApplyConfigurationRequest_TRY && !s.act.noRebootMode {
		s.endTry() // 1.14 does this only for a config that it takes
	}
	if err := s.checkMode(req.GetMode()); err != nil {
		return nil, err
	}
	cfg, warnings, err := s.validate(ctx, req.GetData())
	if err != nil {
		return nil, err
	}
	answer, reason := &machine.ApplyConfiguration{Mode: req.GetMode()}, ""
	if s.act.apid || s.mode == configured {
		if answer.Mode, reason, err = s.effectiveMode(req.GetMode(), cfg); err != nil {
			return nil, err
		}
		answer.ModeDetails = modeDetails[answer.GetMode()]
	}
	if s.node.cfg.OnApply != nil {
		s.node.cfg.OnApply(req.GetData(), req.GetDryRun())
	}
	if req.GetDryRun() {
		answer.ModeDetails, err = s.dryRun(answer.GetModeDetails(), cfg)
		return answer, err
	}
	answer.Warnings = warnings
	answer.ModeDetails += reason
	if answer.GetMode() == machine.ApplyConfigurationRequest_TRY {
		answer.ModeDetails += fmt.Sprintf("\nThe config is applied in 'try' mode and will be automatically reverted back in %s", tryTimeout(req))
	}
	return answer, s.take(cfg, req, answer.GetMode())
}

// validate parses and checks a config. Its errors are those of the node's version.
func (s *system) validate(ctx context.Context, data []byte) (config.Provider, []string, error) {
	parse := func(err error) error {
		if s.act.apid || s.mode == configured {
			return status.Error(codes.InvalidArgument, err.Error())
		}
		return fmt.Errorf("failed to parse config: %w", err)
	}
	minor, err := minorOf(s.version)
	if err != nil {
		return nil, nil, parse(err)
	}
	if err := unsupported(data, minor); err != nil {
		return nil, nil, parse(err)
	}
	cfg, err := s.loadConfig(data)
	if err != nil {
		return nil, nil, parse(err)
	}
	if s.mode == configured && cfg.RawV1Alpha1() == nil {
		return nil, nil, status.Error(codes.InvalidArgument,
			"the applied machine configuration doesn't contain v1alpha1 config, did you mean to patch the machine config instead?")
	}
	mode := s.platformMode()
	if raw := cfg.RawV1Alpha1(); minor < 14 && mode.RequiresInstall() && raw != nil && raw.MachineConfig != nil && raw.MachineConfig.MachineInstall == nil {
		return nil, nil, s.invalid(fmt.Errorf("install instructions are required in %q mode", mode))
	}
	warnings, err := cfg.ValidateAtRuntime(ctx, s.resources, mode, validation.WithLocal()) // otherwise the library compares images with its own version
	if err != nil {
		return nil, nil, s.invalid(err)
	}
	if err := s.checkKubernetes(cfg, minor); err != nil {
		return nil, nil, s.invalid(err)
	}
	return cfg, warnings, nil
}

func (s *system) invalid(err error) error {
	if s.act.apid || s.mode == configured {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	return status.Errorf(codes.InvalidArgument, "configuration validation failed: %s", err)
}

// checkKubernetes returns an error if this version of Talos does not support the config's version of Kubernetes.
// Talos checks that since 1.11 (v1alpha1_validation.go), and kube-proxy only in its own document (types/k8s/proxy.go).
func (s *system) checkKubernetes(cfg config.Provider, minor int) error {
	if cfg.RawV1Alpha1() == nil || minor < 11 {
		return nil
	}
	talos, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: s.version})
	if err != nil {
		return err
	}
	images := [][2]string{{"kubelet", cfg.K8sKubeletConfig().Image()}}
	if cfg.Machine().Type().IsControlPlane() {
		images = append(images,
			[2]string{"kube-apiserver", cfg.K8sAPIServerConfig().Image()},
			[2]string{"kube-controller-manager", cfg.K8sControllerManagerConfig().Image()},
			[2]string{"kube-scheduler", cfg.K8sSchedulerConfig().Image()})
	}
	for _, document := range cfg.Documents() {
		if document.Kind() == "KubeProxyConfig" && cfg.K8sProxyConfig().Enabled() {
			images = append(images, [2]string{"proxy", cfg.K8sProxyConfig().Image()})
		}
	}
	for _, image := range images {
		version, err := compatibility.KubernetesVersionFromImageRef(image[1])
		if err != nil {
			return fmt.Errorf("%s image is not valid: failed to parse Kubernetes version from image reference %q: %w", image[0], image[1], err)
		}
		err = version.SupportedWith(talos)
		if err != nil && strings.Contains(err.Error(), "is too ") {
			return fmt.Errorf("%s image is not valid: %w", image[0], err)
		}
	}
	return nil
}

// dryRun returns the answer to a dry run. On a configured node from 1.13 on, it contains the whole
// difference, including secrets.
func (s *system) dryRun(details string, cfg config.Provider) (string, error) {
	if s.mode == maintenance && !s.act.apid {
		return "Dry run summary:\nNode is running in maintenance mode and does not have a config yet.", nil
	}
	diff, err := diffOf(s.active(), cfg)
	if err != nil {
		return "", fmt.Errorf("failed to generate diff: %w", err)
	}
	return fmt.Sprintf("Dry run summary:\n%s (skipped in dry-run).\nConfig diff:\n\n%s", details, diff), nil
}

func diffOf(current, next config.Provider) (string, error) {
	var before config.Container
	if current != nil {
		before = current
	}
	diff, err := configdiff.DiffConfigs(before, next)
	if diff == "" {
		diff = "No changes."
	}
	return diff, err
}

// take applies an accepted config.
func (s *system) take(cfg config.Provider, req *machine.ApplyConfigurationRequest, mode machine.ApplyConfigurationRequest_Mode) error {
	active := s.active()
	switch {
	case s.mode == maintenance && cfg.RawV1Alpha1() == nil:
		// This is only a part of a config. The node waits for the rest.
		return nil
	case s.mode == maintenance:
		s.applied = true
		kind := endsInstalling
		if s.node.cfg.Disk == nil {
			kind = endsForgetting
		}
		s.finish(ending{kind: kind, data: req.GetData(), config: cfg})
		return nil
	case active == nil:
		return nil // the config of a bare node is nobody's
	case active.DiscoveryIdentityConfig().ClusterID() != cfg.DiscoveryIdentityConfig().ClusterID() || active.Machine().Type() != cfg.Machine().Type():
		return errors.New("the emulated node cannot change its cluster or type; reset it")
	}
	s.endTry()
	if mode == machine.ApplyConfigurationRequest_TRY {
		s.try(cfg, tryTimeout(req))
		return nil
	}
	if err := s.node.cfg.Disk.Update(func(d *DiskState) { d.MachineConfig = req.GetData() }); err != nil {
		return err
	}
	s.publishStored(cfg)
	if mode == machine.ApplyConfigurationRequest_REBOOT {
		s.applied = true
		s.sequence("reboot", "", s.kexecEnding())
	} else if mode != machine.ApplyConfigurationRequest_STAGED {
		s.reconfigure(s.life, cfg)
	}
	return nil
}
