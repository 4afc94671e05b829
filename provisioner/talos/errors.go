package talos

import "errors"

// Kinds of errors, for errors.Is.
var (
	// ErrConfigRefused: the node's validator refused the config. Nothing was changed.
	ErrConfigRefused = errors.New("the node rejects the machine config")
	// ErrApplyInProgress: the node is applying another config (Talos 1.13 and later).
	ErrApplyInProgress = errors.New("another machine config is being applied")
	// ErrNotInMaintenance: the node requires a client certificate, so it has a config (I2).
	ErrNotInMaintenance = errors.New("the node is not in maintenance mode")
	// ErrNotConfirmed: the machine that answers is not the expected one (I5). Nothing was sent to
	// it.
	ErrNotConfirmed = errors.New("the identity of the responding machine is not confirmed")
	// ErrOutcomeUnknown: the connection ended between the request and its answer. The node may have
	// executed the request, so check it before you try again.
	ErrOutcomeUnknown = errors.New("the response was lost, so the node may have acted")
	// ErrInMaintenance: the node is in maintenance mode, and not a member of a cluster.
	ErrInMaintenance = errors.New("the node is in maintenance mode")
	// ErrWrongPKI: the node belongs to another cluster than the talosconfig.
	ErrWrongPKI = errors.New("the node and the talosconfig belong to different clusters")
	// ErrNotAuthorized: the talosconfig's role does not allow the call.
	ErrNotAuthorized = errors.New("the talosconfig's role does not allow this")
	// ErrNotSupported: the node's version is too old, or it is not a control plane.
	ErrNotSupported = errors.New("the node does not support this")
	// ErrAlreadyBootstrapped: etcd has data or members. Another bootstrap would destroy them (I6).
	ErrAlreadyBootstrapped = errors.New("etcd is already bootstrapped")
	// ErrNotControlPlane: the node is a worker, and has no etcd.
	ErrNotControlPlane = errors.New("the node is not a control plane")
	// ErrUnhealthy: the cluster is not as it should be.
	ErrUnhealthy = errors.New("the cluster is not healthy")
	// ErrImageNotFound: the registry does not have the image. Its tag or schematic does not exist.
	ErrImageNotFound = errors.New("the registry does not have this image")
	// ErrUpgradeInProgress: the node is already installing or upgrading.
	ErrUpgradeInProgress = errors.New("another installation or upgrade is in progress")
	// ErrNotInstalled: Talos runs from memory, so there is no installation to upgrade.
	ErrNotInstalled = errors.New("the node is not installed")
	// ErrInstallerFailed: the installer returned no exit code, or one that is not 0. The node was
	// not rebooted, and runs the same version as before.
	ErrInstallerFailed = errors.New("the installer failed")
	// ErrEtcdRefuses: the node's own check of etcd does not allow a reboot now. Nothing was
	// changed.
	ErrEtcdRefuses = errors.New("etcd cannot lose this node now")
	// ErrNotWaiting: etcd of the node does not wait for its bootstrap yet. Try again soon.
	ErrNotWaiting = errors.New("etcd is not ready for bootstrap yet")
)
