// Package rolloutapi has the calls that the rollout loop makes beyond the released interfaces of package upgrade.
package rolloutapi

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/internal/cluster/record"
	"github.com/talos-provision/provision/internal/util/adapt"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Talos completes upgrade.Talos.
type Talos struct {
	CauseReader
	ComponentReader
	ConfigReader
	EffectsReader
	EtcdKeeper
	ManifestReader
	NetworkProber
	SandboxReader
	UpgradeFollower
	VIPReader
}

// Kubernetes completes upgrade.Kubernetes.
type Kubernetes struct {
	KubeletProber
	MirrorReader
	PodProber
}

// AdaptTalos fills in the calls that a client lacks.
func AdaptTalos(client any) Talos {
	return Talos{
		CauseReader:     adapt.Or[CauseReader](client, absent{}),
		ComponentReader: adapt.Or[ComponentReader](client, absent{}),
		ConfigReader:    adapt.Or[ConfigReader](client, absent{}),
		EffectsReader:   adapt.Or[EffectsReader](client, absent{}),
		EtcdKeeper:      adapt.Or[EtcdKeeper](client, absent{}),
		ManifestReader:  adapt.Or[ManifestReader](client, absent{}),
		NetworkProber:   adapt.Or[NetworkProber](client, absent{}),
		SandboxReader:   adapt.Or[SandboxReader](client, absent{}),
		UpgradeFollower: adapt.Or[UpgradeFollower](client, absent{}),
		VIPReader:       adapt.Or[VIPReader](client, absent{}),
	}
}

// AdaptKubernetes fills in the calls that a client lacks. The client may be nil.
func AdaptKubernetes(client any) Kubernetes {
	return Kubernetes{
		KubeletProber: adapt.Or[KubeletProber](client, absent{}),
		MirrorReader:  adapt.Or[MirrorReader](client, absent{}),
		PodProber:     adapt.Or[PodProber](client, absent{}),
	}
}

// AdaptStore returns a log that keeps nothing if the store has none.
func AdaptStore(store any) OrderLog { return adapt.Or[OrderLog](store, absent{}) }

// ConfigReader is a Talos that knows the machine configs of a node. Package cluster has one.
type ConfigReader interface {
	// BootConfig returns the config that the node stores for its next boot.
	BootConfig(ctx context.Context, host string) (machineconfig.Config, error)
	// WantedConfig returns the node in the inventory, and its config there. That is empty if it is unknown.
	WantedConfig(host string) (inventory.Node, machineconfig.Config)
	// InventoryFolder returns the name of the folder in which the paths of findings begin.
	InventoryFolder() string
}

// VIPReader is a Talos that knows where the VIP is.
type VIPReader interface {
	HoldsVIP(ctx context.Context, host string) (bool, error)
}

// EtcdKeeper is a Talos that can maintain etcd.
type EtcdKeeper interface {
	EtcdDefragment(ctx context.Context, host string) error
	EtcdDisarm(ctx context.Context, host string) error
}

// ManifestReader is a Talos that lists the objects of a control plane's manifests.
type ManifestReader interface {
	Manifests(ctx context.Context, host string) ([]map[string]any, error)
}

// NetworkProber is a Talos that can make a node use its registries and its resolver.
type NetworkProber interface {
	ProbeRegistries(ctx context.Context, host string, timeout time.Duration) (map[string]error, error)
	ProbeResolver(ctx context.Context, host string, timeout time.Duration) error
}

// KubeletProber is a Kubernetes whose API server can call a kubelet, as it does for `kubectl logs`.
type KubeletProber interface {
	ProbeKubelet(ctx context.Context, node string) error
}

// EffectsReader is a Talos that reports what a node has made of its config.
type EffectsReader interface {
	Effects(ctx context.Context, host string) (talos.Effects, error)
}

// MirrorReader is a Kubernetes that says why each mirror pod of a node is not ready, by the "namespace/name" of its static pod.
type MirrorReader interface {
	MirrorPods(ctx context.Context, node string) (map[string]string, error)
}

// OrderLog is a Store that remembers the last order to install for each host. Unlike a Record, a note outlasts its run.
type OrderLog interface {
	// InstallOrders returns the notes by host.
	InstallOrders(ctx context.Context) (map[string]record.InstallOrder, error)
	NoteInstallOrder(ctx context.Context, order record.InstallOrder) error
}

// BootLog is a Store that remembers the last boot of each node. It outlasts a run, and follows the machine.
type BootLog interface {
	FindBoot(ctx context.Context, node string) (record.LastBoot, error)
	NoteBoot(ctx context.Context, node string, boot record.LastBoot) error
}

// AdaptBootLog returns a log that knows no boot if the store has none.
func AdaptBootLog(store any) BootLog { return adapt.Or[BootLog](store, absent{}) }

// NetBootChecker is a BMC that knows whether a node could be recovered from the network.
type NetBootChecker interface {
	CanBootOver(node string) bool
}

// AdaptNetBootChecker trusts a BMC that does not know.
func AdaptNetBootChecker(bmc any) NetBootChecker { return adapt.Or[NetBootChecker](bmc, absent{}) }

// ComponentReader is a Talos that tells which images of Kubernetes a node runs.
type ComponentReader interface {
	Components(ctx context.Context, host string) (map[talos.Component]talos.ComponentSpec, error)
}

// absent stands in for the methods that another program's client lacks. A rollout does without its probes.
type absent struct{}

func (absent) HoldsVIP(context.Context, string) (bool, error)                { return false, nil }
func (absent) Effects(context.Context, string) (talos.Effects, error)        { return talos.Effects{}, nil }
func (absent) MirrorPods(context.Context, string) (map[string]string, error) { return nil, nil }
func (absent) NoteInstallOrder(context.Context, record.InstallOrder) error   { return nil }
func (absent) FindBoot(context.Context, string) (record.LastBoot, error) {
	return record.LastBoot{}, nil
}
func (absent) NoteBoot(context.Context, string, record.LastBoot) error { return nil }
func (absent) CanBootOver(string) bool                                 { return true }
func (absent) InventoryFolder() string                                 { return "" }
func (absent) EtcdDefragment(context.Context, string) error            { return errors.ErrUnsupported }
func (absent) EtcdDisarm(context.Context, string) error                { return errors.ErrUnsupported }
func (absent) ProbeKubelet(context.Context, string) error              { return errors.ErrUnsupported }
func (absent) ProbeResolver(context.Context, string, time.Duration) error {
	return errors.ErrUnsupported
}
func (absent) ProbeRegistries(context.Context, string, time.Duration) (map[string]error, error) {
	return nil, errors.ErrUnsupported
}
func (absent) InstallOrders(context.Context) (map[string]record.InstallOrder, error) { return nil, nil }
func (absent) Components(context.Context, string) (map[talos.Component]talos.ComponentSpec, error) {
	return nil, errors.ErrUnsupported
}
func (absent) Manifests(context.Context, string) ([]map[string]any, error) {
	return nil, errors.ErrUnsupported
}
func (absent) BootConfig(context.Context, string) (machineconfig.Config, error) {
	return machineconfig.Config{}, errors.ErrUnsupported
}
func (absent) WantedConfig(string) (inventory.Node, machineconfig.Config) {
	return inventory.Node{}, machineconfig.Config{}
}
