package rollout

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// findRepairs marks the nodes whose turn is a repair (I24). The rule is the same for configs and for versions of Talos: the
// turn replaces a change that was never confirmed, or a person asks for it on one ailing node.
func (r *Runner) findRepairs(ctx context.Context, s Survey) {
	var differing []*Machine
	for i := range s.Machines {
		m := &s.Machines[i]
		if r.differs(*m) && m.Held == "" {
			differing = append(differing, m)
		}

		m.repairsQuorum = m.InFlight && r.continuesQuorumRepair(*m) // in try mode, it does not differ
	}
	for _, m := range differing {
		if !r.mayRepair(*m) {
			continue
		}
		m.relieves = s.Etcd.NoSpace() && m.Running.Role == ControlPlane && m.Drift.RaisesEtcdQuota && !m.InFlight
		m.repairsQuorum = r.isQuorumRepair(s, *m)
		undoesHarm := r.curesPreemptedTurn(s, *m) || r.replacesUnconfirmed(ctx, s, *m) || r.beginsApprovedRepair(s, *m)
		if m.relieves || m.repairsQuorum || undoesHarm || len(differing) == 1 && r.isRequestedRepair(s, *m) {
			m.repair, m.InFlight = true, false
		}
	}
}

// isQuorumRepair reports whether a person sends a control plane a config without a reboot, because etcd has no leader. It stays
// one when the first repair has brought a leader back, because the others may still be cut off from each other.
func (r *Runner) isQuorumRepair(s Survey, m Machine) bool {
	if r.o.Automatic || r.o.Rotation != nil || !m.mayRepairQuorum() {
		return false
	}

	return s.lacksLeader() || r.hasApproved(m.Name, m.Running.Facts.UUID, approval.QuorumRepair) || r.continuesQuorumRepair(m)
}

// continuesQuorumRepair reports whether an interrupted run was to send a node this very config while etcd had no leader.
func (r *Runner) continuesQuorumRepair(m Machine) bool {
	return m.Last.State != lifecycle.Upgraded && r.continues(m, approval.QuorumRepair)
}

// beginsApprovedRepair is for a run that was interrupted before the node had a record in it. The records that made the turn
// a repair belong to an earlier run, which a continued one no longer reads (I8).
func (r *Runner) beginsApprovedRepair(s Survey, m Machine) bool {
	return m.Last.Node == "" && (s.ails(m) || m.unconverged()) && r.continues(m, approval.Repair)
}

// continues reports whether the interrupted run has an approval for a kind of change towards this very config.
func (r *Runner) continues(m Machine, change approval.Change) bool {
	if r.continued == nil {
		return false
	}

	entry, _ := r.continued.Find(m.Name, m.Running.Facts.UUID)
	isSameConfig := entry.Target == targetOf(r.o.Software.kind(), m.Drift.Digest, "")

	return isSameConfig && slices.Contains(entry.Changes, change)
}

func (m Machine) mayRepairQuorum() bool {
	return m.Running.Role == ControlPlane && !m.Installing && !m.Drift.Reboot && (m.Drift.Live || m.Drift.ResetsMTU)
}

// lacksLeader reports whether etcd runs somewhere, and no control plane knows a leader. If all of them only fail to tell, a
// Kubernetes API that works shows that there is one (I14).
func (s Survey) lacksLeader() bool {
	isTold := false

	for _, status := range s.Etcd.Status {
		if status.Leader != 0 {
			return false
		}

		isTold = isTold || status.Err == nil
	}

	runsEtcd := slices.ContainsFunc(s.Machines, func(m Machine) bool { return m.Running.Etcd.State == "Running" })

	return isTold || (runsEtcd && s.KubernetesErr != nil)
}

// differs reports whether the rollout has a new turn for a node. An upgrade continues a turn that it has begun.
func (r *Runner) differs(m Machine) bool {
	if r.o.Software.kind().Configures {
		return len(m.Drift.Keys) > 0
	}
	other := !sameVersion(m.Running.Version, r.o.Target) || m.Schematic != "" && m.Schematic != m.Running.Schematic
	return other && m.Running.Reached && !m.InFlight && !r.o.Excludes(m)
}

// replacesUnconfirmed reports whether a node runs the change of a turn that has not ended well, and now gets another one. The
// way back always counts. Any other change only does if there is a sign of harm, because it takes a working node down.
func (r *Runner) replacesUnconfirmed(ctx context.Context, s Survey, m Machine) bool {
	last := r.lastRecord(m)
	switch {
	case last.Repair && last.State != lifecycle.Upgraded && !m.InFlight, m.correctsManifests():
		return true
	case r.isPreempted(last), !last.isUnconfirmed(m.Running), last.Config != "" && last.Config == m.Drift.Digest:
		return false
	case last.Repair, s.ails(m), m.unconverged(), last.failedAfterUncordon():
		return true
	case last.Config != "":
		return last.State == lifecycle.Failed || r.isReverted(ctx, last)
	}
	return last.State == lifecycle.Failed && last.Cordoned || r.o.Target.Compare(last.From) <= 0
}

// isUnconfirmed reports whether a node runs the change of a turn that has failed or was interrupted.
func (r Record) isUnconfirmed(seen talos.Running) bool {
	if r.Config == "" {
		return r.BootID != "" && r.State != lifecycle.Upgraded && r.runsTarget(seen)
	}
	mayStillReboot := r.State != lifecycle.Failed && r.Disruption == DisruptionReboot && !booted(r, seen)
	return r.mayRunConfig() && !mayStillReboot
}

// correctsManifests is true for every control plane, because they all had the config before its manifests could fail.
func (m Machine) correctsManifests() bool {
	d := m.Drift
	return d.ManifestsUnconfirmed && len(d.Observers[compare.ObserveManifests]) > 0 && !d.Reboot && !m.InFlight
}

// isRequestedRepair is for the only node that a rollout changes. Without a record, only a person can know the cure. A node
// must be named to get another Talos, or to reboot while it is at work with a failing controller.
func (r *Runner) isRequestedRepair(s Survey, m Machine) bool {
	if r.o.Automatic || m.InFlight {
		return false
	}
	selected := slices.DeleteFunc(slices.Clone(s.Machines), r.o.Excludes)
	isNeverReady := m.Installing && !m.Running.Kubernetes.Ready // `install` also reboots it if that is needed
	if !r.o.Software.kind().Configures || isNeverReady {
		return len(selected) == 1 && s.ails(m)
	}
	return s.ails(m) || len(selected) == 1 && len(s.Machines) > 1 && !m.Drift.Live && m.unconverged()
}

// ails reports whether a node that answers is not at work.
func (s Survey) ails(m Machine) bool {
	return m.Running.Reached && (verdict.Unready(m.Running) != "" || m.Kubernetes != nil && !m.Kubernetes.Ready || s.Etcd.Status[m.Name].Err != nil)
}

// unconverged reports whether Talos has not carried out the node's config.
func (m Machine) unconverged() bool {
	return len(verdict.Unconverged(advice.Subject{Node: m.Name}, m.blameRollout())) > 0
}

// mayRunConfig reports whether a turn that has not ended well may have left its config on the node.
func (r Record) mayRunConfig() bool {
	if r.Config == "" || !r.touched() {
		return false
	}
	if r.State == lifecycle.Failed {
		r.State, r.Step = r.FailedIn, r.FailedStep
	}
	return r.applied() || r.State == lifecycle.Uncordoned || r.Verdict == VerdictStranded
}

// runsTarget reports whether a node has booted the Talos of its turn.
func (r Record) runsTarget(seen talos.Running) bool {
	return booted(r, seen) && sameVersion(seen.Version, r.Target) && seen.Schematic == r.Schematic
}

// recall reads the records of the last rollout, if that has ended and may have left a node for this one to repair.
func (r *Runner) recall(ctx context.Context, last Run) (err error) {
	if r.former = nil; last.Software == r.o.Software && !last.Finished.IsZero() {
		r.former, err = r.o.Store.Records(ctx, r.o.Cluster, last.ID)
	}
	return err
}

// mayRepair reports whether the run has not begun, or its approved plan has the repair of a node (I18).
func (r *Runner) mayRepair(m Machine) bool {
	return r.currentRun().Approved == nil || r.hasApproved(m.Name, m.Running.Facts.UUID, approval.Repair)
}

func (r *Runner) hasApproved(node, uuid string, change approval.Change) bool {
	approved := r.currentRun().Approved
	if approved == nil {
		return false
	}

	entry, _ := approved.Find(node, uuid)

	return slices.Contains(entry.Changes, change)
}

// lastRecord returns the record of a node in this run, or else in the one that recall has read.
func (r *Runner) lastRecord(m Machine) Record {
	former, found := findRecord(r.former, m)
	if found && m.Last.Node == "" && sameUUID(former.UUID, m.Running.Facts.UUID) {
		return former
	}
	return m.Last
}
