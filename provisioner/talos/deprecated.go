package talos

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// RebootForce skips the orderly shutdown. Older versions of Talos treat it as RebootDefault.
//
// Deprecated: Use RebootDefault or RebootPowercycle, which let etcd and the pods stop.
const RebootForce = RebootPowercycle + 1

// ErrRollbackRefused means that the node cannot boot its previous version. Nothing was changed.
//
// Deprecated: Only Admin.Rollback returns it.
var ErrRollbackRefused = errors.New("the node cannot roll back")

// Rollback makes the node reboot into the version before its last upgrade. It returns when the node has
// accepted the order. If there is no such version, the error is an ErrRollbackRefused.
//
// Deprecated: It checks neither etcd nor Kubernetes. A person should decide, and run `talosctl rollback`.
func (a Admin) Rollback(ctx context.Context, host string) error {
	return a.change(ctx, host, func(ctx context.Context, c *session) error {
		err := c.Rollback(ctx)
		switch s := status.Convert(err); {
		case err == nil:
			return nil
		case ctx.Err() == nil && (s.Code() == codes.Unknown || s.Code() == codes.FailedPrecondition):
			// Talos checks its boot entries before it answers, and reboots afterwards.
			return fmt.Errorf("rolling back %s: the node returned: %s: %w", host, s.Message(), ErrRollbackRefused)
		}
		return changeError(ctx, "the rollback", host, err)
	})
}

// Services returns the node's services.
//
// Deprecated: Use Inspect, which reports etcd and every service that has crashed.
func (a Admin) Services(ctx context.Context, host string) ([]Service, error) {
	var services []Service
	err := a.call(ctx, host, func(ctx context.Context, c *session) (err error) {
		if services, _, err = listServices(ctx, c); err != nil {
			return callError(ctx, "listing the services", host, err)
		}
		return nil
	})
	return services, err
}

// UpgradeResult is what a node reported about its upgrade. It is also useful after an error.
//
// Deprecated: Use the error of Admin.Upgrade, and UpgradeRequest.Line.
type UpgradeResult struct {
	// API is the call that was made, and Reason says why.
	API    UpgradeAPI
	Reason string
	// Exited and ExitCode are the result of the installer (Lifecycle only).
	Exited   bool
	ExitCode int32
	// Lines are the last lines of the installer, without secrets from the machine config.
	Lines []string
	// Ack and ActorID are the node's answer (Legacy only). Its events have the same ActorID.
	Ack, ActorID string
}

// defaultUpgradeTimeout is for the pull and the installer together.
const defaultUpgradeTimeout = 15 * time.Minute

// UpgradeWithResult is like Upgrade, and also returns what the node reported. If the request names no API, it
// chooses one that the node has and that keeps its kernel arguments. A Timeout of 0 means 15 min.
//
// Deprecated: Use Upgrade with the API from upgrade.ChooseAPI.
func (a Admin) UpgradeWithResult(ctx context.Context, host string, request UpgradeRequest) (UpgradeResult, error) {
	if request.Timeout <= 0 {
		request.Timeout = defaultUpgradeTimeout
	}
	var result UpgradeResult
	err := a.changeWithin(ctx, request.Timeout, host, func(ctx context.Context, c *session) (err error) {
		chosen := request.API == ""
		if result.API, result.Reason, err = request.chooseAPI(ctx, c, host); err != nil {
			return err
		}
		request.API = result.API
		err = request.send(ctx, c, host, &result)
		if chosen && request.API == Lifecycle && errors.Is(err, ErrNotSupported) {
			request.API, result.API, result.Reason = Legacy, Legacy, "the node does not support the lifecycle API"
			return request.send(ctx, c, host, &result)
		}
		return err
	})
	return result, err
}

func (r UpgradeRequest) chooseAPI(ctx context.Context, c *session, host string) (api UpgradeAPI, reason string, err error) {
	switch {
	case r.API != "":
		return r.API, "it was requested", nil
	case r.legacyOptions() || r.Mode != RebootDefault:
		return Legacy, "the lifecycle API cannot do what was requested", nil
	}
	switch details, err := readDetails(ctx, c, host); {
	case errors.Is(err, ErrNotAuthorized):
		return Legacy, "this talosconfig cannot read whether the lifecycle API would drop kernel arguments", nil
	case err != nil:
		return "", "", err
	case len(details.DroppedArgs()) > 0:
		return Legacy, "the lifecycle API would drop machine.install.extraKernelArgs (siderolabs/talos#13967)", nil
	}
	return Lifecycle, "it is the lifecycle API", nil
}

// Capabilities describe what a Talos version offers in maintenance mode without a client certificate, and
// other differences between versions.
//
// Deprecated: Make the call, and look for ErrNotSupported. An alpha may lack what its version promises.
type Capabilities struct {
	// Minor is the 13 in 1.13.
	Minor int
	// VersionCall means that MachineService.Version works in maintenance mode.
	VersionCall bool
	// VersionResource means that the resource Versions.runtime.talos.dev exists in maintenance mode.
	VersionResource bool
	// CmdlineResource means that the resource KernelCmdlines.runtime.talos.dev exists.
	CmdlineResource bool
	// DiskTransport means that the resource Disks.block.talos.dev is complete.
	DiskTransport bool
	// RebootMode means that apply-config accepts the mode REBOOT in maintenance mode.
	RebootMode bool
	// BusyError means that a second machine config is refused while the first one is being applied.
	BusyError bool
	// Lifecycle means that the LifecycleService installs and upgrades.
	Lifecycle bool
	// Tested means that these values were observed on running nodes. Others come from source code and
	// documentation.
	Tested bool
}

// CapabilitiesOf returns the capabilities of a version such as "v1.14.1" or "1.14.0-rc.1". It returns an
// error for versions outside of 1.9 to 1.14.
//
// Deprecated: See Capabilities.
func CapabilitiesOf(version string) (Capabilities, error) {
	rest, ok := strings.CutPrefix(strings.TrimPrefix(version, "v"), "1.")
	digits, _, dotted := strings.Cut(rest, ".")
	minor, err := strconv.Atoi(digits)
	switch {
	case !ok || !dotted || err != nil:
		return Capabilities{}, fmt.Errorf("%q is not a valid Talos version; use the form v1.14.1", version)
	case minor < 9 || minor > 14:
		return Capabilities{}, fmt.Errorf("the capabilities of Talos %s are not known, only those of 1.9 to 1.14", version)
	}
	return Capabilities{
		Minor: minor, VersionResource: minor >= 10, DiskTransport: minor >= 10, CmdlineResource: minor >= 11,
		RebootMode: minor <= 12, VersionCall: minor >= 13, BusyError: minor >= 13, Lifecycle: minor >= 13,
		Tested: minor == 12 || minor == 13,
	}, nil
}
