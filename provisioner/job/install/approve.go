package install

import (
	"bytes"
	"cmp"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// approve stores what a run may do, before it touches a machine (I18). nodes are those of plan.included.
func (c *Controller) approve(r *run, plan Plan, nodes []*node) error {
	r.Approved = new(plan.approval(r.Approved, func(i int, _ PlanNode) machines.Found { return nodes[i].machine }))
	_, _, err := c.env.opts.Store.BeginRun(r.Run)
	return err
}

// approval returns what a run of the plan may do. earlier is that of the unfinished run, or nil. machineOf gets each of
// the included nodes with its index.
func (p Plan) approval(earlier *approval.Plan, machineOf func(int, PlanNode) machines.Found) approval.Plan {
	before, request := *cmp.Or(earlier, &approval.Plan{}), p.request
	request.NoDrain = request.NoDrain || p.givesUpCluster()
	approved := approval.Plan{Accepted: request.accepted(), Granted: p.granted, Etcd: p.approvedEtcd(), Bootstrap: p.steps.approved()}
	approved.Degraded = before.Degraded
	if request.AcceptDegradedStorage {
		approved.Degraded = p.degraded
	}
	// The inventory approves an automatic run each time.
	limited := request.Continued && !request.Automatic && earlier != nil
	if limited {
		approved.Accepted, approved.Granted, approved.Bootstrap = before.Accepted, before.Granted, before.Bootstrap
		approved.Degraded = before.Degraded
	}
	others := slices.Clone(before.Machines)
	for i, n := range p.included() {
		machine := machineOf(i, n)
		entry, found := before.Find(n.Node, idOf(machine))
		if found {
			others = slices.DeleteFunc(others, func(m approval.Machine) bool { return m.Node == entry.Node && m.ID == entry.ID })
		}
		switch {
		case !limited && n.failure == nil:
			entry = n.approved(entry, found)
		case !found:
			continue
		}
		entry.Node, entry.ID = n.Node, machine.ID
		approved.Machines = append(approved.Machines, entry)
	}
	approved.Machines = append(approved.Machines, others...)
	return approved
}

// idOf returns the ID of a machine, unless it was drawn just now.
func idOf(machine machines.Found) string {
	if machine.New {
		return ""
	}
	return machine.ID
}

// accepted returns the risks that the flags of a request accept.
func (r Request) accepted() (risks []approval.Risk) {
	if r.AcceptDataLoss {
		risks = append(risks, approval.DataLoss)
	}
	if r.OutsideWindow {
		risks = append(risks, approval.OutsideWindow)
	}
	if r.NoDrain {
		risks = append(risks, approval.NoDrain)
	}
	if r.EvictBarePods {
		risks = append(risks, approval.EvictBarePods)
	}
	return risks
}

// approved returns what confirming the plan allows for the node. before is its entry in the unfinished run, if found.
func (p PlanNode) approved(before approval.Machine, found bool) approval.Machine {
	m := approval.Machine{Changes: []approval.Change{approval.Install}, Losses: preflight.ForApproval(p.losses)}
	if p.Reinstall {
		m.Changes = append(m.Changes, approval.Reinstall)
	}
	if p.DataWipe != nil {
		m.Changes, m.Losses = append(m.Changes, approval.WipeData), append(m.Losses, consentTo(p.DataWipe).Losses()...)
	}
	switch {
	case p.Action == api.ActionResume && found:
		m.Losses = append(m.Losses, before.Losses...)
	case !p.disksRead && (!p.Manual || p.Reinstall):
		// Not without a BMC: such a machine may boot from the network by accident, long after the plan.
		m.Losses = append(m.Losses, approval.Loss{Unread: true})
	}
	return m
}

func (r *run) approval() approval.Plan {
	if r.Approved == nil {
		return approval.Plan{}
	}
	return *r.Approved
}

// refusal returns the reason against a step, or nil. now is what the cluster's guards say.
func (pm *permits) refusal(action preflight.Action, losses []preflight.Loss, now approval.Now) *approval.Refusal {
	n := pm.node

	if n.bootedOver {
		return nil // a step of a rollout, which has its own plan
	}
	next := approval.Step{Node: n.Name, ID: n.machine.ID, Changes: []approval.Change{approval.Install}, Losses: preflight.ForApproval(losses)}
	if action&(preflight.Reinstall|preflight.Wipe) != 0 {
		next.Changes = []approval.Change{approval.Reinstall}
		next.Risks = Request{
			AcceptDataLoss: n.run.AcceptDataLoss && n.controlPlane && !n.foundEmpty, OutsideWindow: n.run.outsideWindow && now.Closed != "",
		}.accepted()
	}
	if action == preflight.WipeData {
		next.Changes, next.Losses = []approval.Change{approval.WipeData}, consentTo(n.snapshot().DataWipe).Losses()
		for i := range next.Losses {
			next.Losses[i].Survivor = true
		}
	}
	// A hold replaces the record of a reinstallation, and only ToldToWipe outlives that.
	if r := n.snapshot(); action == preflight.Configure && (n.reinstall || r.Reinstall || !r.ToldToWipe.IsZero()) {
		for i, l := range losses {
			next.Losses[i].Survivor = slices.ContainsFunc(l.Volumes, func(v talos.Volume) bool { return v.Kind != talos.SystemVolume })
		}
	}
	now.Withdrawn = pm.withdrawn()
	return approval.Authorize(n.run.approval(), next, now)
}

// authorize returns the failure that holds the node, unless a step lies within the approved plan and passes the guards.
func (pm *permits) authorize(action preflight.Action, losses []preflight.Loss, v verdict) error {
	n := pm.node

	refusal := pm.refusal(action, losses, v.Now)
	switch {
	case refusal == nil:
		return nil
	case guardHints[refusal.Code] != "":
		return v.failure(refusal)
	}
	f := held(api.CauseHeld, "%w", refusal)
	if _, listed := n.run.approval().Find(n.Name, n.machine.ID); listed && refusal.Code == approval.CodeUnapproved && len(losses) > 0 {
		f.Cause = api.CauseVolumes
	}
	command := advice.Install.Of(n.Cluster, n.Name).String()
	if n.reinstall {
		command = cmp.Or(n.commandWithData(), reinstallCommand(n.Node, Request{}))
		f.repeatsDataWipe = true
	}
	f.Hint = "review and confirm a new plan with `" + command + "`"
	return f
}

// withdrawn says why the newest inventory no longer asks for the node's installation, or returns "". Work that has
// begun goes on, because the machine would stay off, or empty.
func (pm *permits) withdrawn() string {
	n := pm.node

	if n.begun || n.env.current().installs(n.Node) {
		return ""
	}
	return "it no longer has install: true in the inventory"
}

// declaredVolumes returns the names of the user and raw volumes in a valid machine config.
func declaredVolumes(config []byte) (names []string) {
	decoder := yaml.NewDecoder(bytes.NewReader(config))
	for {
		var document struct{ Kind, Name string }
		if decoder.Decode(&document) != nil {
			return names
		}
		if document.Kind == "UserVolumeConfig" || document.Kind == "RawVolumeConfig" {
			names = append(names, document.Name)
		}
	}
}
