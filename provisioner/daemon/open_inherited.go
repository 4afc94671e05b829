package daemon

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// This file reads the unfinished jobs of earlier releases, which stored no list. Such a release dropped a job when another one
// followed, or when its suspension was lifted, and that job must not come back.

// earlierState is what an earlier release has stored about the newest job of a cluster.
type earlierState struct {
	record record.Cluster
	newest store.Past
	// suspended means that its stop or its failure still suspends the cluster, and frozen that an operator or a state restore has done so since.
	suspended, frozen bool
}

// readInherited leaves out a rollout and a restore that have begun, which their engines have.
func (oj *openJobs) readInherited(cluster string, c record.Cluster, rollout rollout.Run) ([]record.OpenJob, error) {
	history, err := oj.opts.Store.History(cluster)
	if err != nil {
		return nil, err
	}
	s := earlierState{record: c}
	if len(history) > 0 {
		s.newest = history[0]
	}
	if s.newest.Outcome == store.PastDone {
		return nil, nil
	}
	suspensions, err := oj.opts.Store.Suspensions()
	if err != nil {
		return nil, err
	}
	for _, one := range suspensions {
		s.frozen = s.frozen || one.Cause == store.SuspendedByRestore
		if one.Cluster == cluster && !one.Since.Before(s.newest.Started) {
			s.suspended = s.suspended || one.Cause == store.SuspendedByStop || one.Cause == store.SuspendedByFailure
			s.frozen = s.frozen || one.Cause == store.SuspendedByRequest
		}
	}
	entry, found := s.findRolloutOrWipe(cluster, rollout)
	if !found {
		entry, found, err = oj.readInheritedInstall(cluster, s)
	}
	if !found || err != nil {
		return nil, err
	}
	entry.Site = oj.opts.Site
	entry.Overtaken = entry.Overtaken || s.frozen
	return []record.OpenJob{entry}, nil
}

func (s earlierState) findRolloutOrWipe(cluster string, begun rollout.Run) (entry record.OpenJob, found bool) {
	kind, job, started := kinds.Of(s.newest.Kind), s.record.Job, s.record.Started
	entry = record.OpenJob{Run: s.newest.ID, Kind: kind.Name}
	switch {
	case kind.OneNode && job != nil && job.Run == entry.Run:
		entry.Nodes = s.newest.Target
		entry.Targets = []record.Target{{Node: entry.Nodes, Machine: job.Machine}}
		entry.Request = job.Request
		entry.Command = job.Command
		return entry, true
	case kind.Removes && s.suspended && s.newest.Target != "":
		entry.Nodes = s.newest.Target
		entry.Command = api.RemovalCommand(api.RemovalRequest{Cluster: cluster, Node: entry.Nodes})
		entry.Overtaken = true // its flags are unknown
		return entry, true
	case started == nil, started.Run != entry.Run, started.Automatic, begun.ID == entry.Run:
		return entry, false
	}
	var request api.UpgradeRequest
	entry.Request = started.Request
	if json.Unmarshal(entry.Request, &request) != nil {
		return entry, false
	}
	request.Cluster = cluster
	entry.Command = api.RolloutCommand(kind, request)
	return entry, s.newest.Outcome == store.PastStopped && s.suspended
}

func (oj *openJobs) readInheritedInstall(cluster string, s earlierState) (entry record.OpenJob, found bool, err error) {
	run, isUnfinished, err := oj.opts.Store.UnfinishedRun(cluster, oj.opts.Site)
	isNewest := s.newest.ID == run.ID || s.newest.ID == ""
	wasGivenUp := run.Stopped && !s.suspended
	if err != nil || !isUnfinished || !isNewest || wasGivenUp || run.Automatic {
		return entry, false, err
	}
	request := api.RunRequest{Until: run.Until, MaxFailures: run.MaxFailures, AllAtOnce: run.AllAtOnce}
	if job := s.record.Job; job != nil && job.Run == run.ID {
		if err := json.Unmarshal(job.Request, &request); err != nil {
			return entry, false, err
		}
	}
	names := make([]string, 0, len(run.Nodes))
	for _, id := range run.Nodes {
		names = append(names, strings.TrimPrefix(id, cluster+"/"))
	}
	entry = record.OpenJob{Run: run.ID, Kind: record.KindInstall, Nodes: wording.FoldNames(names)}
	if request.Reinstall != "" {
		if entry.Targets, err = oj.findApprovedTargets(run); err != nil {
			return entry, false, err
		}
	}
	entry.Request, err = json.Marshal(request)
	return entry, true, err
}

// findApprovedTargets returns the machines that a run may wipe. The names in its request may belong to other machines by now (I11).
func (oj *openJobs) findApprovedTargets(run store.Run) (targets []record.Target, err error) {
	stored, err := oj.opts.Store.Machines()
	if err != nil || run.Approved == nil {
		return nil, err
	}
	for _, approved := range run.Approved.Machines {
		i := slices.IndexFunc(stored, func(m store.Machine) bool { return m.ID == approved.ID })
		if i < 0 || !slices.Contains(approved.Changes, approval.Reinstall) {
			continue
		}
		ordered := stored[i]
		ordered.Seen = time.Time{} // the run has written the machine's record before its approval
		machine, err := json.Marshal(ordered)
		if err != nil {
			return nil, err
		}
		targets = append(targets, record.Target{Node: approved.Node, Machine: machine})
	}
	return targets, nil
}
