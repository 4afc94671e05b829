package rollout

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// defragmentation rewrites the database of each etcd member. A member serves nothing meanwhile, so they go one at a time.
type defragmentation struct{ r *Runner }

const componentEtcd = "etcd"

var defragChecks = []nodeCheck{checkPresence, checkDefragmented, checkRepair}

// checkDefragmented gives a task to a control plane that this run has not defragmented yet.
func checkDefragmented(p planner, m Machine, n *PlanNode) []finding.Finding {
	if n.TargetSchematic = m.Running.Schematic; !m.Running.Reached || m.Last.State == lifecycle.Upgraded {
		return nil
	}
	n.Components = []string{componentEtcd}
	f := finding.Find(finding.CodeEtcdSize, m.Name, "its etcd database has %s", p.database(m.Name))
	if f.Hint = ""; len(p.Etcd.Members) <= 2 {
		f.Text += "; the Kubernetes API stalls while it is defragmented, because etcd needs this member for its quorum"
	}
	return []finding.Finding{f}
}

func (s Survey) database(node string) verdict.Database {
	all := s.observation().Databases()
	if i := slices.IndexFunc(all, func(d verdict.Database) bool { return d.Node == node }); i >= 0 {
		return all[i]
	}
	return verdict.Database{}
}

// needsDefrag reports whether the daemon should defragment a node's member.
func (s Survey) needsDefrag(node string) bool {
	return s.database(node).Fragmented() || s.Etcd.NoSpace()
}

// Plan leaves the workers out: they have no part in it, and a dead one must not keep etcd full.
func (k defragmentation) Plan(_ context.Context, s Survey) (Plan, []Task, error) {
	s.unfiltered = s.Machines
	s.Machines, s.Strangers = slices.DeleteFunc(slices.Clone(s.Machines), func(m Machine) bool { return m.Running.Role != ControlPlane }), nil
	for i := range s.Machines {
		m := &s.Machines[i]
		m.relieves = s.Etcd.NoSpace() && m.Running.Reached && m.Last.State != lifecycle.Upgraded && !m.InFlight
		m.repair = m.relieves
	}
	plan := MakePlan(k.r.o, s)
	plan.Findings = slices.DeleteFunc(withoutTwoMembers(plan.Findings), func(f finding.Finding) bool { return f.Code == finding.CodeEtcdSize })
	switch all := s.observation().Databases(); {
	case len(s.Machines) == 0:
		plan.Findings = append(plan.Findings, finding.Find(finding.CodeEtcdUnreachable, "", "no control plane responds"))
	case s.Etcd.NoSpace() && slices.ContainsFunc(all, verdict.Database.Full):
		plan.Findings = append(plan.Findings,
			finding.Find(finding.CodeEtcdFull, "", "etcd has raised NOSPACE with %s", all[slices.IndexFunc(all, verdict.Database.Full)]))
	}
	return plan, k.r.rebootTasks(plan, func(p PlanNode, r *Record) {
		r.Disruption, r.Component, r.Message = DisruptionNone, componentEtcd, "a defragmentation of "+s.database(p.Node).String()
	}), nil
}

// Apply may be repeated, because a second defragmentation only takes time.
func (k defragmentation) Apply(ctx context.Context, w *Work) error {
	if err := k.r.o.Talos.EtcdDefragment(ctx, w.Record().Host); err != nil {
		return cmp.Or(ctx.Err(), Failure(VerdictDefrag, "%w", err))
	}
	return nil
}

// Verify waits until the member serves again.
func (k defragmentation) Verify(ctx context.Context, w *Work) error {
	var status talos.MemberStatus
	err := guard.Retry(ctx, time.Now().Add(k.r.o.Timeouts.Verify), k.r.o.Timeouts.Poll, func() (err error) {
		if status, err = k.r.o.Talos.EtcdStatus(ctx, w.Record().Host); err == nil && status.Leader == 0 {
			err = errors.New("its etcd has no leader")
		}
		return err
	})
	if err != nil {
		return cmp.Or(ctx.Err(), Failure(VerdictDefrag, "%w", err))
	}
	return w.Step(ctx, "its etcd database has "+verdict.Database{Size: status.DBSize, InUse: status.DBInUse}.String())
}

// disarm ends NOSPACE if every member has room, and reports whether etcd is still full. It leaves CORRUPT alone.
func (n *node) disarm(ctx context.Context) (full bool, _ error) {
	var disarmed bool
	err := guard.Retry(ctx, time.Now().Add(n.r.o.Timeouts.Gate), n.r.o.Timeouts.Poll, func() error {
		s, err := n.r.Survey(ctx)
		all := s.observation().Databases()
		switch err = cmp.Or(err, s.Etcd.Err); {
		case err != nil:
			return err
		case len(all) < len(s.Etcd.Members):
			return errors.New("a member does not report its size")
		}
		if full = s.Etcd.NoSpace(); !full || slices.ContainsFunc(all, func(d verdict.Database) bool { return !d.HasRoom() }) {
			return nil
		}
		full, disarmed = false, true
		return n.r.o.Talos.EtcdDisarm(ctx, n.record.Host)
	})
	switch {
	case err != nil:
		return false, cmp.Or(ctx.Err(), Failure(VerdictDefrag, "disarm NOSPACE: %w", err))
	case disarmed:
		return false, n.enterStep(ctx, step(n.record.Step), "every etcd member has room, so NOSPACE is disarmed", nil)
	}
	return full, nil
}
