package components

import (
	"context"
	"slices"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// plan is what a run will do, with the tasks of the first component that any node needs.
type plan struct {
	rollout.Plan
	tasks []rollout.Task
}

// plan makes a plan from a survey, without any input or output.
func (r *Runner) plan(s survey) plan {
	stops := r.stops(s)
	p := plan{Plan: rollout.Plan{
		Cluster: r.o.Cluster, Software: r.o.Software, Target: r.o.Target, Stops: stops, Findings: r.clusterFindings(s, stops),
	}}
	stop := r.o.Target
	if len(stops) > 0 {
		stop = stops[0]
	}
	reached, known := s.oldest(controlPlaneComponents...)
	controlPlanesAreDone := known && reached.Compare(r.o.Target) >= 0
	for _, m := range s.machines {
		n := r.planNode(s, m, stop, stops)
		if m.InFlight {
			n.Action = rollout.ActionResume
			p.Nodes = append(p.Nodes, n)
			continue
		}
		found := r.holdStraggler(m, controlPlanesAreDone)
		if len(found) == 0 {
			found = append(r.nodeFindings(m, stops), vipFindings(s, m, stop)...)
		}
		n.Findings = append(n.Findings, found...)
		if slices.ContainsFunc(n.Findings, func(f finding.Finding) bool { return f.Blocks == finding.ScopeNode }) {
			n.Action = rollout.ActionHold
		}
		p.Nodes = append(p.Nodes, n)
	}
	for _, m := range s.excluded {
		n := r.planNode(s, m, stop, stops)
		n.Action = rollout.ActionExclude
		if m.Held != "" && !r.o.Excludes(m.Machine) {
			held := m.HeldFinding()
			if m.InFlight {
				held.Blocks = finding.ScopeRun // it would come first, but must not be touched
			}
			n.Action, n.Findings = rollout.ActionHold, append(n.Findings, held)
		}
		p.Nodes = append(p.Nodes, n)
	}
	r.schedule(&p, s, stop)
	return p
}

// planNode makes the plan of one node, without its findings.
func (r *Runner) planNode(s survey, m machine, stop release.Version, stops []release.Version) rollout.PlanNode {
	n := rollout.PlanNode{
		Node: m.Name, Host: m.Host, Role: m.Running.Role, Action: rollout.ActionDone, Schematic: m.Running.Schematic,
		Leader: s.Etcd.Leader() == m.Name, Stops: []release.Version{}, Findings: []finding.Finding{},
	}
	n.Version, _ = m.oldest()
	for _, c := range allComponents {
		if m.lags(c, stop) {
			n.Action, n.Components = rollout.ActionUpgrade, append(n.Components, string(c))
		}
	}
	if n.Action == rollout.ActionUpgrade {
		for _, v := range stops {
			if n.Version.Compare(v) < 0 {
				n.Stops = append(n.Stops, v)
			}
		}
	}
	return n
}

// schedule puts the nodes into order: the control planes one at a time, then the workers, as many at a time as may be
// unavailable. The first turn upgrades the first component that any node still needs.
func (r *Runner) schedule(p *plan, s survey, stop release.Version) {
	var controlPlanes, workers []rollout.Turn
	for _, n := range p.Nodes {
		if n.Action != rollout.ActionUpgrade {
			continue
		}
		m := s.machine(n.Node)
		t := rollout.Turn{Node: n.Node, Chassis: m.Chassis, Label: m.Labels[r.o.OrderLabel]}
		if n.Role == rollout.ControlPlane {
			t.ControlPlane, t.ServesAPI = true, m.holdsVIP // the holder goes last, so that the VIP moves only once
			controlPlanes = append(controlPlanes, t)
			continue
		}
		workers = append(workers, t)
	}
	batches := slices.Concat(rollout.Order(controlPlanes, r.o.Canary, 1), rollout.Order(workers, r.o.Canary, r.o.MaxUnavailable.Of(p.Workers())))
	p.SetBatches(batches)
	applies := ""
	if r.o.Manifests != ManifestsSkip {
		applies = manifestNode(p.Plan)
	}
	for _, c := range allComponents {
		for _, name := range slices.Concat(batches...) {
			m := s.machine(name)
			if m.lags(c, stop) {
				// All that follows the API server is one task. The control plane that applies the manifests goes on.
				p.tasks = append(p.tasks, r.task(m, c, stop, c == talos.APIServer || name == applies))
			}
		}
		if len(p.tasks) > 0 {
			p.tasks[0].Pulls = r.pulls(s, p.Stops)
			return
		}
	}
	if applies != "" {
		if m := s.machine(applies); m.Last.Component != string(bootstrapManifests) || m.Last.State != lifecycle.Upgraded {
			p.tasks = []rollout.Task{r.task(m, bootstrapManifests, r.o.Target, false)}
		}
	}
}

// task returns the turn of one component on one node.
func (r *Runner) task(m machine, c talos.Component, stop release.Version, more bool) rollout.Task {
	record := r.NewRecord(m.Machine)
	record.From, _ = m.oldest()
	if m.Last.State == lifecycle.Gated && m.Last.Target == stop { // it is between two of its turns
		record.From, record.State, record.Since = m.Last.From, m.Last.State, m.Last.Since
	}
	record.Target, record.Disruption, record.Component, record.More, record.Message = stop, rollout.DisruptionNone, string(c), more, string(c)
	return rollout.Task{Record: record, Group: r.GroupOf(m.Machine, string(c)+" "+stop.String()), Chassis: m.Chassis}
}

// pulls returns the images of all stops. If one does not exist, the run ends before a node is touched.
func (r *Runner) pulls(s survey, stops []release.Version) []rollout.Pull {
	var pulls []rollout.Pull
	for _, m := range s.machines {
		for _, c := range allComponents {
			_, has := m.specs[c]
			if !has || c == talos.Proxy { // the proxy runs on every node, and the pods of its DaemonSet pull the image
				continue
			}
			for _, stop := range stops {
				pulls = append(pulls, rollout.Pull{
					Node: m.Name, Host: m.Host, Image: m.imageFor(c, stop),
					By: func(ctx context.Context, host, image string, progress func(string)) error {
						return r.o.Nodes.PullComponent(ctx, host, c, image, progress)
					},
				})
			}
		}
	}
	return pulls
}

// manifestNode names the control plane that updates the bootstrap manifests in the last turn.
func manifestNode(p rollout.Plan) string {
	for _, n := range p.Nodes {
		if n.Role == rollout.ControlPlane && n.Action != rollout.ActionExclude && n.Action != rollout.ActionHold {
			return n.Node
		}
	}
	return ""
}
