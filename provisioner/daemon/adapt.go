package daemon

import (
	"context"
	"errors"

	"github.com/talos-provision/provision/internal/util/adapt"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
	"github.com/talos-provision/provision/provisioner/web"
)

// wholeHost has every call that the daemon makes to its Host. host.Host has them all.
type wholeHost struct {
	Host
	backupHost
	restoreHost
	wipeHost
	configReader
	// Each of these is nil for a Host that lacks it, and its feature is then off.
	files   fileVerifier
	commits commitPlanner
	leases  leaseHost
	probes  probeHost
}

func adaptHost(h Host) wholeHost {
	return wholeHost{
		Host:         h,
		backupHost:   adapt.Or[backupHost](h, absent{}),
		restoreHost:  adapt.Or[restoreHost](h, absent{}),
		wipeHost:     adapt.Or[wipeHost](h, absent{}),
		configReader: adapt.Or[configReader](h, absent{}),
		files:        adapt.Or[fileVerifier](h, nil),
		commits:      adapt.Or[commitPlanner](h, nil),
		leases:       adapt.Or[leaseHost](h, nil),
		probes:       adapt.Or[probeHost](h, nil),
	}
}

// wholeUpgrade has every call that the daemon makes to an Upgrade. cluster.Upgrade has them all.
type wholeUpgrade struct {
	Upgrade
	comparer
	unmanagedFinder
	follower
	approvalKeeper
	hookEnder
	// withdrawer is nil for an Upgrade that lacks it, after which nothing is cleaned up.
	withdrawer withdrawer
}

// newUpgrade asks the host for an upgrade.
func (ro *rolloutRunner) newUpgrade(ctx context.Context, l *leading, r web.UpgradeRequest, g source.Generation) (wholeUpgrade, error) {
	u, err := ro.host.Upgrade(ctx, r, g, l.controller, ro.events.published)
	return wholeUpgrade{
		Upgrade:         u,
		comparer:        adapt.Or[comparer](u, planComparer{u}),
		unmanagedFinder: adapt.Or[unmanagedFinder](u, absent{}),
		follower:        adapt.Or[follower](u, absent{}),
		approvalKeeper:  adapt.Or[approvalKeeper](u, absent{}),
		hookEnder:       adapt.Or[hookEnder](u, absent{}),
		withdrawer:      adapt.Or[withdrawer](u, nil),
	}, err
}

// planComparer takes the plan of an upgrade for its comparison.
type planComparer struct{ Upgrade }

func (c planComparer) Compare(ctx context.Context) (upgrade.Plan, error) { return c.Plan(ctx) }

// absent stands in for the methods that another program's Host or Upgrade lacks.
type absent struct{}

func (absent) Follow(func() source.Generation, bool)                    {}
func (absent) KeepApproval()                                            {}
func (absent) EndRemovalHooks(context.Context) error                    { return nil }
func (absent) Unmanaged(context.Context) ([]web.UnmanagedMember, error) { return nil, nil }
func (absent) BackupConfig() cluster.BackupConfig                       { return cluster.BackupConfig{} }
func (absent) Backups(context.Context, string, source.Generation) (*cluster.Backups, error) {
	return nil, web.NotFound("this daemon keeps no etcd backups")
}
func (absent) Restore(context.Context, web.RestoreRequest, string, source.Generation, func(store.Event)) (*cluster.Restore, error) {
	return nil, web.Unavailable(errors.New("this daemon cannot restore etcd"), "")
}
func (absent) Wipe(context.Context, web.WipeRequest, source.Generation, func(store.Event)) (*cluster.Wipe, error) {
	return nil, web.Unavailable(errors.New("this daemon cannot wipe disks"), "")
}
func (absent) Fingerprint(source.Generation, inventory.Node) (string, error) {
	return "", errors.ErrUnsupported
}
func (absent) AskedValues(source.Generation, inventory.Node, []string) ([]string, error) {
	return nil, errors.ErrUnsupported
}
