package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// RunStore stores upgrades in the state.
type RunStore struct{ u *Upgrade }

// Runs returns the store of the rollouts of the cluster.
func (u *Upgrade) Runs() RunStore { return RunStore{u} }

var _ rollout.Store = RunStore{}

// Lock claims the cluster. No other process can open a state file, because the kernel locks it until this process ends.
func (s RunStore) Lock(ctx context.Context, cluster, _ string) (func(context.Context) error, error) {
	if err := clusters.RefuseDuringRestore(s.u.Live.Registry(), cluster); err != nil {
		return nil, fmt.Errorf("%w: %w", workloads.ErrLocked, err)
	}
	if _, err := s.u.Live.Registry().Update(cluster, func(*record.Cluster) {}); err != nil { // the rollout follows it through a rename
		return nil, err
	}
	release, err := s.u.Live.Claim(ctx, s.u.kind().Noun+" of "+cluster)
	s.u.claimed.Store(err == nil)
	return release, err
}

// storedName is the former name of a renamed cluster until Lock has moved its rollout, which a plan may not do.
func (s RunStore) storedName(cluster string) (string, error) {
	if s.u.claimed.Load() {
		return cluster, nil
	}
	return s.u.Live.Registry().StoredName(cluster)
}

// Run returns the stored run of a cluster, also if that was stored under an earlier name of the cluster.
func (s RunStore) Run(_ context.Context, cluster string) (run rollout.Run, found bool, err error) {
	stored, err := s.storedName(cluster)
	if err != nil || stored == "" {
		return run, false, err
	}
	if found, err = s.u.State.UpgradeRun(stored, &run); found {
		run.Cluster = cluster
	}
	return run, found, err
}

// SaveRun replaces the stored run of the run's cluster.
func (s RunStore) SaveRun(_ context.Context, run rollout.Run) error {
	return s.u.State.SaveUpgradeRun(run.Cluster, run)
}

// Records returns the records of the nodes that belong to one run.
func (s RunStore) Records(_ context.Context, cluster, run string) ([]rollout.Record, error) {
	stored, err := s.storedName(cluster)
	if err != nil || stored == "" {
		return nil, err
	}
	var records []rollout.Record
	err = s.u.State.UpgradeRecords(stored, func(raw []byte) error {
		var r rollout.Record
		if err := json.Unmarshal(raw, &r); err != nil {
			return err
		}
		if r.Cluster = cluster; r.Run == run {
			records = append(records, r)
		}
		return nil
	})
	return records, err
}

// Tell stores an event without changing a record.
func (s RunStore) Tell(_ context.Context, event store.Event) error { return s.u.State.Tell(event) }

// Record stores a node's record with its event. For a node that is done, it first notes what the rollout has changed.
func (s RunStore) Record(_ context.Context, record rollout.Record, event store.Event) error {
	if s.u.kind().Version == kinds.TalosVersion && record.State == lifecycle.Upgraded {
		if err := s.u.State.SetTalosVersion(record.Cluster, record.Node, record.Target.String()); err != nil {
			return err
		}
		if err := s.u.effects.upgraded(record.Host); err != nil {
			return err
		}
	}
	if record.State == lifecycle.Upgraded && record.KubernetesName != "" && !s.u.etcdNoted.Swap(true) {
		if _, err := s.u.Live.Registry().NoteEtcd(record.Cluster); err != nil {
			return err
		}
	}
	if s.u.PartOf != "" && record.State == lifecycle.Upgraded { // readers would label it as the end of the wipe
		event.State = string(lifecycle.Pending)
	}
	return s.u.State.RecordUpgrade(record.Cluster, record.Node, record, event)
}

// ReplaceRecords stores records without an event.
func (s RunStore) ReplaceRecords(_ context.Context, records []rollout.Record) error {
	for _, r := range records {
		if err := s.u.State.SaveUpgradeRecord(r.Cluster, r.Node, r); err != nil {
			return err
		}
	}
	return nil
}

// IsReinstalled reports whether the installation that configured a node began after a record was written. A new mainboard counts
// too, because the turn of the old one could never end.
func (s RunStore) IsReinstalled(_ context.Context, r rollout.Record) (bool, error) {
	installed, _, err := s.u.State.Node(r.Cluster, r.Node)
	second, _, _ := strings.Cut(lifecycle.NewRunID(r.Since), "-") // the ID of a job begins with its time
	return installed.Since.After(r.Since) && installed.ConfiguredBy > second || s.hasNewBoard(r), err
}

// hasNewBoard is only true if the inventory names the machine that runs at the node's address now (I5). At another
// address, it is another node that has got the name (I11).
func (s RunStore) hasNewBoard(r rollout.Record) bool {
	n, err := s.u.Live.Node(r.Node)
	if err != nil {
		return false
	}

	m := s.u.Live.Machine(n)
	if m == nil || !m.Running.Reached || m.Conflict != "" || m.Address() != r.Host {
		return false
	}

	was, is := identity.NormalizeUUID(r.UUID), identity.NormalizeUUID(m.Running.Facts.UUID)
	isOtherBoard := was != "" && is != "" && was != is

	return isOtherBoard && s.u.Live.ConfirmMachine(n, m.Running.Facts) == nil
}

// InstallOrders returns what NoteInstallOrder has stored, by host.
func (s RunStore) InstallOrders(context.Context) (map[string]record.InstallOrder, error) {
	orders, err := s.u.State.InstallOrders()
	byHost := make(map[string]record.InstallOrder, len(orders))
	for _, o := range orders {
		byHost[o.Host] = o
	}
	return byHost, err
}

// NoteInstallOrder replaces the order of a host.
func (s RunStore) NoteInstallOrder(_ context.Context, order record.InstallOrder) error {
	return s.u.State.SaveInstallOrder(order)
}
