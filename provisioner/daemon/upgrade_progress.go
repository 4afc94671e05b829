package daemon

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// storedRollout is what the state has of a rollout. It is zero if the rollout has touched no node, or is not the cluster's newest.
type storedRollout struct {
	run     rollout.Run
	records map[string]rollout.Record
}

func readRollout(state *store.Store, cluster, id string) (storedRollout, error) {
	s := storedRollout{records: map[string]rollout.Record{}}
	if found, err := state.UpgradeRun(cluster, &s.run); err != nil || !found {
		return storedRollout{}, err
	}
	if other := s.run.Other; other != nil && other.Run.ID == id {
		s.run = other.Run
		for _, r := range other.Records {
			s.records[r.Node] = r
		}
		return s, nil
	}
	if s.run.ID != id {
		return storedRollout{}, nil
	}
	err := state.UpgradeRecords(cluster, func(raw []byte) error {
		var r rollout.Record
		err := json.Unmarshal(raw, &r)
		if r.Run == id {
			s.records[r.Node] = r
		}
		return err
	})
	return s, err
}

// orPlanned adds the plan of a job while the state has none: before the first node, and in a rollout of an earlier release.
func (s storedRollout) orPlanned(plan rollout.Plan) storedRollout {
	if s.run.Remaining == nil {
		s.run.Remaining, s.run.Software, s.run.Target = new(plan.Remaining()), plan.Software, plan.Target
	}
	return s
}

// progress is the only count of a rollout's nodes. They are those with a record, and those that its plan has left.
func (s storedRollout) progress(active bool) (p api.RolloutProgress) {
	left := cmp.Or(s.run.Remaining, &api.Remaining{})
	if completed := !s.run.Finished.IsZero() && s.run.Stopped == ""; completed {
		left = &api.Remaining{}
	} else if active {
		p.MinutesLeft = left.MinutesLeft(time.Now())
	}
	uncounted := maps.Clone(s.records)
	for _, n := range left.Nodes {
		s.count(&p, n)
		delete(uncounted, n.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(uncounted)) {
		s.count(&p, api.RemainingNode{Name: name, Role: uncounted[name].Role, Version: uncounted[name].From.String()})
	}
	return p
}

func (s storedRollout) count(p *api.RolloutProgress, n api.RemainingNode) {
	r, begun := s.records[n.Name]
	waiting := api.UpgradeNode{Node: n.Name, Role: n.Role, State: string(lifecycle.Pending), From: n.Version, Target: s.run.Target.String(), Since: r.Since}
	switch p.Nodes++; {
	case r.State == lifecycle.Upgraded && kinds.Of(s.run.Software).Versioned() && r.Target.Compare(s.run.Target) < 0:
		waiting.From = r.Target.String() // it has only reached a stop
		p.Waiting = append(p.Waiting, waiting)
	case r.State == lifecycle.Upgraded:
		p.Done++
	case r.State == lifecycle.Held && r.Failure == "":
		p.Held++
	case !begun, r.State == lifecycle.Pending:
		waiting.Message = r.Message
		p.Waiting = append(p.Waiting, waiting)
	}
	if hasFailed(r) {
		p.Failed++
	}
}

func hasFailed(r rollout.Record) bool { return r.State == lifecycle.Failed || r.Failure != "" }

// summarize writes the counts into an entry of the history. A failure stays there if the rollout is withdrawn afterwards.
func (s storedRollout) summarize(past *store.Past) {
	p := s.progress(false)
	past.Nodes, past.Failed, past.Held = p.Nodes, p.Failed, p.Held
	for _, name := range slices.Sorted(maps.Keys(s.records)) {
		if r := s.records[name]; hasFailed(r) {
			past.Error = name + ": " + cmp.Or(r.Failure, r.Error)
			return
		}
	}
}
