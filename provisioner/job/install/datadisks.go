package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/diskwipe"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Data disks are wiped in maintenance, where no pod and no volume uses them. The node's record has them from the plan until they
// are wiped, and loses them before a machine config is sent. So a run that continues may repeat the wipe, but never on the disks of
// the new installation (I8, I15).

// readUsage sets either Usage or UsageErr.
func (env *environment) readUsage(ctx context.Context, m *observation.Machine) {
	if m.System == observation.Silent || m.System == observation.Unproven {
		m.UsageErr = errNoTalosAccess
		return
	}
	read := env.opts.Prober.DiskUsage
	if m.System != observation.Maintenance {
		read = env.adminOf(m.Node).DiskUsage
	}
	if usage, err := read(ctx, m.Host); err != nil {
		m.UsageErr = err
	} else {
		m.Usage = append([]talos.DiskUsage{}, usage...)
	}
}

// consentTo returns a stored wipe, which may be nil, as the preflight takes it.
func consentTo(w *store.DataWipe) preflight.DataWipe {
	if w == nil {
		return preflight.DataWipe{}
	}
	return preflight.DataWipe{Method: talos.WipeMethod(w.Method), Disks: w.Disks, Skipped: w.Skipped}
}

// wipesData reports whether a node is in maintenance, and has data disks left to wipe.
func wipesData(r store.Node) bool {
	return lifecycle.State(r.State) == lifecycle.Maintenance && r.DataWipe != nil
}

// beforeConfig reports whether an interrupted run has left a node with work to do before its machine config.
func beforeConfig(r store.Node) bool {
	return lifecycle.State(r.State).Rank() < lifecycle.Maintenance.Rank() || wipesData(r)
}

// wipeData is the step of Maintenance that wipes the data disks. Only the client's own limit applies, which follows their size.
// The node enters Maintenance again, because the checks before its machine config may be hours old by then.
func (dp *diskPreparation) wipeData(ctx context.Context) (transition, error) {
	n := dp.node

	m, err := dp.checkVolumes(ctx)
	if err != nil {
		return transition{}, err
	}
	if n.env.readUsage(ctx, m); ctx.Err() != nil {
		return transition{}, ctx.Err()
	}
	permit, err := dp.permits.decide(ctx, m, preflight.WipeData)
	if err != nil {
		return transition{}, err
	}
	job := diskwipe.Job{State: n.env.opts.Store, Run: n.run.ID, Tell: n.tell}
	if err := job.ReportSkipped(n.Node, permit.DataWipe().Skipped); err != nil {
		return transition{}, err
	}
	err = job.InPlace(ctx, permit, preflight.InMaintenance(n.env.opts.Prober, n.checkMachine))
	switch _, refused := errors.AsType[preflight.Refusal](err); {
	case err == nil:
		disks, _ := n.env.opts.Prober.Disks(ctx, n.host()) // without them, the record keeps the old ones
		n.noteHardware(talos.Observation{Disks: disks})
		return transition{State: lifecycle.Maintenance, Message: "is in maintenance mode, and " + diskwipe.Scope(permit.DataWipe()) + " wiped", Change: func(r *store.Node) { r.DataWipe = nil }}, nil
	case ctx.Err() != nil:
		return transition{}, ctx.Err()
	case refused, lifecycle.IsStoreError(err):
		return transition{}, err
	}
	without := reinstallCommand(n.Node, Request{Until: api.Goal(n.run.Until), WipeVolumes: n.run.WipeVolumes})
	hint := cmp.Or(diskwipe.AdviseWithout(err, without), "check the server console, and wait for a wipe that Talos is still doing")
	return transition{}, &Failure{Cause: api.CauseVolumes, Err: fmt.Errorf("wipe its data disks: %w", err), Hint: hint}
}

// commandWithData returns the command that repeats the node's reinstallation with the wipe of its data disks, or "" if it has none left.
func (n *node) commandWithData() string {
	w := consentTo(n.snapshot().DataWipe)
	if w.Method == "" {
		return ""
	}
	return reinstallCommand(n.Node, Request{Until: api.Goal(n.run.Until), WipeVolumes: n.run.WipeVolumes, WipeDataDisks: w.Method})
}

// withDataHint adds that command to a failure, because a retry without the flag would keep the disks (I21).
func (n *node) withDataHint(f *Failure) *Failure {
	command := n.commandWithData()
	if command == "" || f.repeatsDataWipe {
		return f
	}
	told := *f
	told.Hint = strings.TrimPrefix(f.adviceFor(n.Cluster, n.Name)+"; its data disks still need their wipe: "+command, "; ")
	return &told
}
