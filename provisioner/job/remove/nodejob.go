package remove

import (
	"context"
	"errors"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/diskwipe"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// nodeJob is what a removal and a wipe share: an operator names one node, the rollout loop guards the work, and only the same
// command continues it.
type nodeJob struct {
	id   string
	live *live.Cluster
	// u supplies the guards of the rollout loop.
	u       *cluster.Upgrade
	node    inventory.Node
	options rollout.Options // without Kubernetes until reach has run
	// newest is nil unless a daemon follows the inventory.
	newest func() source.Generation
	// again is the command that continues it, and state that of its own events.
	again string
	state lifecycle.State
}

// RunID identifies the job in events.
func (j *nodeJob) RunID() string { return j.id }

// Follow makes the job ask newest for what is allowed, instead of the folder that it was made from.
func (j *nodeJob) Follow(newest func() source.Generation) {
	j.newest = newest
	j.live.Follow(newest)
}

// reach connects to the Kubernetes API once, and asks the BMCs for their machines.
func (j *nodeJob) reach(ctx context.Context) error {
	if j.options.Kubernetes != nil {
		return nil
	}
	if err := j.u.Identify(ctx); err != nil || j.options.NoDrain {
		return err
	}
	return j.u.ReachKubernetes(ctx, &j.options)
}

// roll lets the loop carry out a change.
func (j *nodeJob) roll(ctx context.Context, change rollout.Change, members func(context.Context) ([]rollout.Member, error)) (rollout.Result, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(j.u.Ctx, cancel)()
	if err := j.reach(ctx); err != nil { // one of the locks is in the Kubernetes API
		return rollout.Result{}, err
	}
	// A check may fail because of a hook that a killed job has left in force. The loop repeats a step that fails.
	if err := EndRemovalHooks(ctx, j.u); err != nil && !errors.Is(err, rollout.ErrHook) {
		return rollout.Result{}, err
	}
	o := j.options
	o.Change, o.RunID, o.Store, o.Members = change, j.id, newRemovalStore(j.u, j), members
	o.Publish = func(e store.Event) { j.live.Publish(j.own(e)) }
	run, found, err := o.Store.Run(ctx, o.Cluster)
	if err != nil {
		return rollout.Result{}, err
	}
	o.Continue = found && run.Finished.IsZero()
	runner, err := rollout.New(o)
	if err != nil {
		return rollout.Result{}, err
	}
	return runner.Run(ctx)
}

// own gives an event of the loop the ID and the remedy of this job.
func (j *nodeJob) own(e store.Event) store.Event {
	if e.Run = j.id; e.Hint != "" {
		e.Hint = "when that is fixed, run `" + j.again + "` again"
	}
	return e
}

// event returns an event about the node.
func (j *nodeJob) event(state lifecycle.State, message string) store.Event {
	return store.Event{Time: time.Now().UTC(), Run: j.id, Cluster: j.node.Cluster, Node: j.node.Name, State: string(state), Message: message}
}

// tell stores an event about the next step, and then publishes it.
func (j *nodeJob) tell(message string) error { return j.live.Announce(j.event(j.state, message)) }

// guardFindings shows in the plan what the loop will ask: the windows, and the user's checks. The checks are
// left to the loop while an interrupted job has hooks in force.
func (j *nodeJob) guardFindings(ctx context.Context) ([]finding.Finding, error) {
	var found []finding.Finding
	if open, opens := j.options.Windows.At(time.Now()); !open && !j.options.OutsideWindow {
		found = append(found, finding.Finding{
			Code: CodeWindow, Blocks: finding.ScopeRun, Text: "no maintenance window is open: the next one opens at " + opens.Format(time.RFC3339),
			Hint: "--outside-window starts immediately",
		})
	}
	if _, owes, err := newRemovalStore(j.u, nil).Run(ctx, j.node.Cluster); err != nil || owes {
		return found, err
	}
	for _, c := range j.options.Custom.Look(ctx, []string{j.node.Name}) {
		found = append(found, c.Finding())
	}
	return found, nil
}

// preflightFindings converts refusals.
func (j *nodeJob) preflightFindings(refusals ...preflight.Refusal) (found []finding.Finding) {
	for _, r := range refusals {
		found = append(found, finding.Finding{Code: finding.Code(r.Code), Blocks: finding.ScopeRun, Node: j.node.Name, Text: r.Text, Hint: r.Hint})
	}
	return found
}

// diskClient returns the client for the disks of an observed machine, or nil.
func (j *nodeJob) diskClient(m *observation.Machine) (client preflight.DiskClient) {
	switch {
	case m.System == observation.Configured:
		client = j.live.Talos(j.node)
	case m.System == observation.Maintenance && j.live.Clients.Disks != nil:
		client = preflight.InMaintenance(j.live.Clients.Disks, func(o talos.Observation) error { return j.live.ConfirmMachine(j.node, o.Facts) })
	}
	return client
}

// readDisks adds the usage of its disks to an observed machine.
func (j *nodeJob) readDisks(ctx context.Context, m *observation.Machine) {
	if client := j.diskClient(m); client != nil {
		m.Usage, m.UsageErr = client.DiskUsage(ctx, m.Host)
	}
}

// permitStep runs the preflight again, right before a step (I15). identify may be nil if the step does not use the BMC.
func (j *nodeJob) permitStep(ctx context.Context, host string, identify observation.Identify, action preflight.Action, consent preflight.Consent) (preflight.Permit, error) {
	m, err := j.live.Observe(ctx, observation.Target{Node: j.node, BMC: identify, NoBMC: true, Hosts: []string{host}, Loss: true})
	if err != nil {
		return preflight.Permit{}, err
	}
	if consent.Data.Method != "" {
		j.readDisks(ctx, m)
	}
	if m.System != observation.Silent {
		j.u.ReadClaims(ctx, m)
	}
	permit, refusals := preflight.Check(m, action, consent)
	if refusals != nil {
		return permit, refusals[0]
	}
	return permit, nil
}

func (j *nodeJob) diskJob() diskwipe.Job {
	return diskwipe.Job{State: j.live.State, Run: j.id, Tell: j.tell}
}

// wipeInPlace wipes the data disks of a consent while the machine runs.
func (j *nodeJob) wipeInPlace(ctx context.Context, host string, consent preflight.Consent) error {
	permit, err := j.permitStep(ctx, host, nil, preflight.WipeData, consent)
	if err != nil {
		return err
	}
	return j.diskJob().InPlace(ctx, permit, j.diskClient(permit.Machine()))
}

// wipeInReset orders the reset of a permit that has data disks.
func (j *nodeJob) wipeInReset(ctx context.Context, permit preflight.Permit) error {
	return j.diskJob().InReset(ctx, permit, j.live.Talos(j.node))
}
