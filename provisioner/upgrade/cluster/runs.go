package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/internal/rollout"
	"github.com/talos-provision/provision/provisioner/internal/restore"
	"github.com/talos-provision/provision/provisioner/store"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// runStore stores upgrades in the state.
type runStore struct{ u *Upgrade }

var _ upgrade.Store = runStore{}

// Lock claims the cluster. No other process can open a state file, because the kernel locks it until this process ends.
func (s runStore) Lock(ctx context.Context, cluster, _ string) (func(context.Context) error, error) {
	if err := restore.Refuse(s.u.State, cluster); err != nil {
		return nil, fmt.Errorf("%w: %w", upgrade.ErrLocked, err)
	}
	return s.u.live.Claim(ctx, s.u.kind().Noun+" of "+cluster)
}

func (s runStore) Run(_ context.Context, cluster string) (run upgrade.Run, found bool, err error) {
	found, err = s.u.State.UpgradeRun(cluster, &run)
	return run, found, err
}

func (s runStore) SaveRun(_ context.Context, run upgrade.Run) error {
	return s.u.State.SaveUpgradeRun(run.Cluster, run)
}

func (s runStore) Records(_ context.Context, cluster, run string) ([]upgrade.Record, error) {
	var records []upgrade.Record
	err := s.u.State.UpgradeRecords(cluster, func(raw []byte) error {
		var r upgrade.Record
		if err := json.Unmarshal(raw, &r); err != nil {
			return err
		}
		if r.Run == run {
			records = append(records, r)
		}
		return nil
	})
	return records, err
}

func (s runStore) Tell(_ context.Context, event store.Event) error { return s.u.State.Tell(event) }

func (s runStore) Record(_ context.Context, record upgrade.Record, event store.Event) error {
	if s.u.kind().Version == rollout.TalosVersion && record.State == upgrade.Upgraded {
		if err := s.u.State.SetTalosVersion(record.Cluster, record.Node, record.Target.String()); err != nil {
			return err
		}
		if err := s.u.effects.upgraded(record.Host); err != nil {
			return err
		}
	}
	return s.u.State.RecordUpgrade(record.Cluster, record.Node, record, event)
}

// installMark begins the name of the mark with the last order to install at an address. The address outlasts a rename.
const installMark = "installer at "

// InstallOrders returns what NoteInstallOrder has stored, by host.
func (s runStore) InstallOrders(context.Context) (map[string]string, error) {
	marks, err := s.u.State.Marks()
	notes := map[string]string{}
	for name, note := range marks {
		if host, is := strings.CutPrefix(name, installMark); is {
			notes[host] = note
		}
	}
	return notes, err
}

// NoteInstallOrder replaces the note of a host.
func (s runStore) NoteInstallOrder(_ context.Context, host, note string) error {
	return s.u.State.SetMarks(map[string]string{installMark + host: note})
}
