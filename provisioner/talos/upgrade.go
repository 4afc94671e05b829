package talos

import (
	"context"
	"time"
)

// UpgradeAPI is the API call that upgrades a node.
type UpgradeAPI string

// The calls.
const (
	// Lifecycle is LifecycleService.Upgrade of Talos 1.13 and later. It only writes the boot
	// assets, while the node continues to run. It checks neither etcd nor Kubernetes, and the node
	// must be rebooted afterwards.
	Lifecycle UpgradeAPI = "lifecycle"
	// Legacy is MachineService.Upgrade. The node accepts the order, drains itself, installs and
	// reboots. It is deprecated since Talos 1.13.
	Legacy UpgradeAPI = "legacy"
)

// UpgradeRequest describes an upgrade of a node.
type UpgradeRequest struct {
	// Image is the installer image, such as
	// "factory.talos.dev/metal-installer/<schematic>:v1.14.1".
	Image string
	// API is the call to use.
	API UpgradeAPI
	// Stage runs the installer during the next boot (Legacy only). The node still reboots at once
	// (siderolabs/talos#6150).
	Stage bool
	// Mode is how the node reboots (Legacy only).
	Mode RebootMode
	// Line is called with each line of the installer (Lifecycle only). It may be nil.
	Line func(string)
	// Check is called right before the order, over the same connection, with what the node reports
	// after its last installer has ended. Its error is returned, and no order is given. It may be nil.
	Check func(Running, Details) error
	// Timeout limits the whole call, with the pull and the installer. It also ends the wait on a
	// connection that a reboot has left half open (siderolabs/talos#14242).
	Timeout time.Duration
}

// Upgrade upgrades a node with one call. With Lifecycle, it returns when the installer has ended.
// If there is no exit code, or if it is not 0, the error is an ErrInstallerFailed. With Legacy, it
// returns when the node has accepted the order. Only after its reboot does the node show whether it
// runs the new version: see Running.
//
// In addition to those of Admin, the errors are ErrImageNotFound, ErrUpgradeInProgress,
// ErrNotInstalled, ErrEtcdRefuses, and ErrNotSupported if the node does not have the requested
// call. After these errors, the node runs the same version as before. After an ErrOutcomeUnknown,
// the upgrade may have started, so check the node before you try again: a second installer deletes
// the version that runs. See UpgradeRequest.Check.
func (a Admin) Upgrade(ctx context.Context, host string, request UpgradeRequest) error {
	return a.changeWithin(ctx, request.Timeout, host, func(ctx context.Context, c *session) error {
		if request.API == Legacy {
			return upgradeLegacy(ctx, c, host, request)
		}

		return upgradeLifecycle(ctx, c, host, request)
	})
}

// check calls Check. It looks at the lock first, because an installer that ends later changes what is
// read afterwards.
func (r UpgradeRequest) check(ctx context.Context, c *session, host string) error {
	if r.Check == nil {
		return nil
	}
	if err := requireNoInstaller(ctx, c, host); err != nil {
		return err
	}
	seen := Running{Host: host, State: Configured}
	if seen.Err = seen.read(ctx, c); !seen.Reached {
		return seen.Err
	}
	details, err := readDetails(ctx, c, host)
	if err != nil {
		return err
	}
	return r.Check(seen, details)
}
