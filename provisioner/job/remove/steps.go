package remove

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// removalStep is one step of a removal. It does no harm to repeat it (I8).
type removalStep struct {
	what string
	// do is nil for the drain, which belongs to the loop.
	do func(ctx context.Context, s situation) error
}

// steps returns the steps that are left.
func (r *Removal) steps(s situation) []removalStep {
	name := r.node.Name
	if s.object != nil {
		name = s.object.Name
	}
	by := "another control plane"
	if s.Etcd.By != nil {
		by = s.Etcd.By.Node.Name
	}
	losses := preflight.Losses(s.Machine, preflight.Remove)
	disks := make([]string, 0, len(losses))
	for _, loss := range losses {
		disks = append(disks, loss.Disk)
	}
	off, end := "power off the machine through its BMC", " and power it off"
	if r.node.BMC.NeverOff {
		off, end = "keep it powered on, because of bmc.neverOff: make sure that it runs no workloads", " and reboot it"
	}
	fences, wipesDisks := !s.alive() && !r.ToMaintenance, s.alive() && !r.ToMaintenance
	wiped := s.wiped() || r.ToMaintenance
	var steps []removalStep
	for _, step := range []struct {
		due bool
		removalStep
	}{
		{s.drains(), removalStep{"cordon and drain " + name, nil}},
		{true, removalStep{"hold its machine, so that no other job touches it", r.hold}},
		{len(s.disks.before.Disks) > 0, r.wipeStep(s.disks.before)},
		// This comes before the pods start on other nodes, because a machine that seems dead may still write to their volumes.
		{fences && !s.Manual(), removalStep{off, r.switchOff}},
		{fences && s.Manual(), removalStep{"skip the power-off, because it has no BMC: make sure that the machine is off", r.switchOff}},
		{len(s.vips) > 0 || s.vipErr != nil, removalStep{s.vipStep(), r.moveVIP}},
		{s.Etcd.Member == observation.Yes, removalStep{"remove it from etcd, through " + by, r.leaveEtcd}},
		{wipesDisks && s.Running.Container, removalStep{"let Talos stop the container, which wipes nothing: delete it and its volumes yourself", r.reset}},
		{wipesDisks && !s.Running.Container, removalStep{"let Talos wipe " + cmp.Or(strings.Join(disks, " and "), "its system disk") + end + s.disks.resetClause(), r.reset}},
		{r.ToMaintenance && s.alive(), removalStep{s.resetStep() + s.disks.resetClause(), r.resetVolumes}},
		{r.ToMaintenance, removalStep{"wait until it responds in maintenance mode", r.awaitMaintenance}},
		{s.object != nil, removalStep{"delete the Node object " + name, r.deleteNode}},
		{len(s.disks.after.Disks) > 0, r.wipeStep(s.disks.after)},
		{r.ToMaintenance, removalStep{"record that it has no machine config", r.forget}},
		{wiped && !r.ToMaintenance, removalStep{"record that nothing is installed on it", r.forget}},
		{!wiped && s.container(), removalStep{"record that it has left the cluster", r.forget}},
		{!wiped && !s.container(), removalStep{"record that its disk was not wiped, so that only --reinstall installs it again", r.forget}},
	} {
		if step.due {
			steps = append(steps, step.removalStep)
		}
	}
	return steps
}

func (r *Removal) hold(_ context.Context, s situation) error {
	known, err := machines.Load(r.live.State)
	if err != nil {
		return err
	}
	machine := known.Find(r.node, s.Facts)
	if machine.Hold != nil && !machine.Hold.Removed { // somebody has held it since the plan
		return live.Refused(machine.Hold.Text(r.node.Cluster, r.node.Name))
	}
	if s.BMCErr == nil { // with only the serial of its chassis, the hold would cover the other boards too
		machine.Facts = s.Facts
		if err := r.live.State.SaveMachines(machine.Machine); err != nil {
			return err
		}
	}
	if r.ToMaintenance {
		return machines.Reset(r.live.State, r.node, r.by, time.Now())
	}
	return machines.Remove(r.live.State, r.node, r.by, time.Now())
}

// leaveEtcd checks once more that etcd can lose the member, right before the removal (I13).
func (r *Removal) leaveEtcd(ctx context.Context, s situation) error {
	permit, err := r.permit(ctx, s, nil, preflight.DataWipe{})
	if err != nil {
		return err
	}
	_, err = permit.LeaveEtcd(ctx, func(m *observation.Machine) preflight.EtcdRemover { return r.live.Talos(m.Node) })
	return err
}

// reset makes the node wipe itself, and waits until the machine is off. If the machine hangs during the shutdown, its
// BMC switches it off, but only if the machine no longer works as a node.
func (r *Removal) reset(ctx context.Context, s situation) error {
	admin := r.live.Talos(r.node)
	if err := r.orderReset(ctx, s, func(permit preflight.Permit) error { return permit.Reset(ctx, admin) }); err != nil {
		return err
	}
	late := r.live.Await(ctx, r.u.Config.RebootTimeout, func(ctx context.Context) (string, error) {
		if s.BMCErr == nil && !r.node.BMC.NeverOff {
			state, err := r.u.PowerState(ctx, r.node)
			if err == nil && state == string(bmc.Off) {
				return "", nil
			}
			return "its power is " + state, err
		}
		// A machine that reboots may come up in maintenance.
		if state := admin.Inspect(ctx, s.Host).State; state != talos.Unreachable && (state != talos.Maintenance || !r.node.BMC.NeverOff) {
			return "its Talos API still responds", nil
		}
		return "", nil
	})
	if late == nil || ctx.Err() != nil {
		return late
	}
	if admin.Inspect(ctx, s.Host).State == talos.Configured {
		return fmt.Errorf("it accepted the request, but is still running: %w; check its console, and run this again", late)
	}
	s.begun = true
	return r.switchOff(ctx, s)
}

// switchOff is for a machine that does not switch itself off.
func (r *Removal) switchOff(ctx context.Context, s situation) error {
	if r.node.BMC.NeverOff {
		return r.tell("it has bmc.neverOff and stays on: make sure that the machine runs no workloads")
	}
	if s.BMCErr != nil {
		return r.tell("no usable BMC: make sure that the machine is off and stays off")
	}
	check := func(ctx context.Context, identify observation.Identify) (preflight.Permit, error) {
		return r.permit(ctx, s, identify, preflight.DataWipe{})
	}
	cut := func(session *power.Session, permit preflight.Permit) error { return session.PowerOff(ctx, permit) }

	err := r.u.ChangePower(ctx, r.node, check, cut)

	running, isUpdate := errors.AsType[*power.UpdateError](err)
	if !isUpdate {
		return err
	}

	if err := r.tell("waiting: " + running.Error()); err != nil {
		return err
	}
	if err := r.live.BMCs().AwaitUpdate(ctx, r.node, running, r.u.Config.RebootTimeout); err != nil {
		return err
	}

	return r.u.ChangePower(ctx, r.node, check, cut)
}

func (r *Removal) deleteNode(ctx context.Context, s situation) error {
	if r.u.API == nil {
		return errors.New("cannot reach the Kubernetes API")
	}
	return r.live.Await(ctx, r.u.Config.GateTimeout, func(ctx context.Context) (string, error) {
		return "", r.u.API.DeleteNode(ctx, s.object.Name)
	})
}

func (r *Removal) forget(_ context.Context, s situation) error {
	event := r.event(lifecycle.Pending, kinds.RemovedBy+r.by)
	wiped := s.wiped() || r.ToMaintenance
	if err := machines.Removed(r.live.State, r.node, event, wiped); err != nil {
		return err
	}
	if err := r.forgetUnlisted(event, wiped); err != nil {
		return err
	}
	r.live.Publish(event)
	return nil
}
