package install

import (
	"cmp"
	"reflect"
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// node is what all phases of an installation share: the plan's decision, the stored record, and what has been established
// about the machine. One goroutine drives it, and only that one changes its record.
type node struct {
	inventory.Node

	env *environment
	run *run

	// args is the kernel command line of its install script.
	args string
	// haltingSchematic is the ID of the schematic with which its signed image halts at an installation, or is empty.
	haltingSchematic string
	// goal is where the run ends for the node. defaultGoal means that nobody named this goal.
	goal        api.Goal
	defaultGoal bool
	// config and admin are needed for every goal after maintenance.
	config machineconfig.Config
	admin  Admin
	// reinstall means that a configured Talos on the node may be wiped (I2).
	reinstall bool
	// manual means that the machine has no BMC, and hasOutlet that a power driver may switch it.
	manual, hasOutlet bool
	// foundEmpty means that the plan found the machine in maintenance.
	foundEmpty bool
	// beforeEtcd is as in the plan.
	beforeEtcd bool
	// plannedHost is where the plan found it, or looked for it.
	plannedHost string
	// bootedOver means that BootOver boots the node. Its installation stays, and it gets no config.
	bootedOver bool
	// resumed means that an earlier process worked on the node in this run.
	resumed bool
	// machine is what the state knew about the machine when the run began.
	machine machines.Found

	trace bootTrace

	mu     sync.Mutex
	record store.Node

	// No other goroutine uses the fields below.

	// machineRecord is what the state is to know about the machine. It has no ID if the run stores
	// nothing about it.
	machineRecord store.Machine
	machineStored bool // in this run
	// begun means that this run has switched the machine off.
	begun        bool
	controlPlane bool           // the machine is one, or may be
	volumes      []talos.Volume // on its disks, when it was last seen in maintenance
	// installing is stored with its machine, and may be nil.
	installing *record.Installing
	// boot is stored with its machine too.
	boot record.LastBoot
}

// newNode makes the node of a run from the plan's decision. It stores nothing.
func (env *environment) newNode(r *run, p PlanNode, known *machines.Known) (*node, error) {
	n := &node{
		Node: p.node, env: env, run: r, args: p.KernelArgs, goal: p.Until, defaultGoal: p.defaultGoal, config: p.config, admin: env.adminOf(p.node),
		manual: p.Manual, reinstall: p.Reinstall, controlPlane: p.role == observation.ControlPlane, foundEmpty: p.empty, plannedHost: p.host,
		machine: known.Find(p.node, p.Facts), trace: newBootTrace(), beforeEtcd: p.beforeEtcd, hasOutlet: p.outlet != nil,
	}
	n.installing = installingOn(n.machine)
	n.boot = n.machine.Boot
	n.haltingSchematic = env.findHaltingSchematic(p)
	if p.Action != api.ActionHold && p.Action != api.ActionFail { // nothing was learnt about nodes that are left alone
		n.machineRecord = n.machine.Adopt(p.Facts, time.Now())
	}
	if p.empty {
		n.volumes = p.volumes
	}
	n.renewToken()
	if p.Action == api.ActionResume {
		n.record, n.resumed = p.record, true
		n.record.DataWipe = p.DataWipe
		n.record.LastPowerOn, n.record.Since = past(p.record.LastPowerOn), past(p.record.Since)
		n.record.StageSince, n.record.ToldToWipe = past(p.record.StageSince), past(p.record.ToldToWipe)
		if n.State() != lifecycle.Armed {
			n.trace.seen.stage = bootStage(p.record.Step)
		}
		if p.Manual {
			env.fleet.Learn(n.ID(), p.record.Facts) // the machine that was admitted
		}
		n.begun = !p.record.MayBeInUse && (p.record.Attempts > 0 || n.findCycleStep() == stepOff)
		return n, nil
	}
	old, err := n.machine.Record(env.opts.Store)
	if err != nil {
		return nil, err
	}
	n.record = store.Node{
		Cluster: p.Cluster, Name: p.Node, Machine: n.machine.ID, Run: r.ID, State: string(lifecycle.Pending), Since: time.Now(),
		Facts: p.Facts, IdentifiedBy: p.IdentifiedBy, Vendor: p.Vendor, Model: p.Model,
		// The reboot interval and what is on the disk are kept over all runs and names. Attempts
		// are counted in one run (I7, I11).
		LastPowerOn: past(n.machine.PoweredOn()), ConfiguredBy: n.machine.Installed(), Address: old.Address,
		Power: old.Power, PowerSeen: old.PowerSeen,
		Reinstall: p.Reinstall, BootMAC: old.BootMAC, Hardware: cmp.Or(p.hardware, old.Hardware), MayBeInUse: p.unknown,
	}
	if found := (observation.Machine{System: observation.Maintenance, Volumes: n.volumes}); found.TalosDisk() != "" {
		n.record.OwnDisk = store.DiskUnconfigured
	}
	if p.Reinstall {
		n.record.FormerSystem, n.record.FormerVolumes, n.record.DataWipe = p.installation(), systemVolumes(p.volumes), p.DataWipe
		n.record.NoWipe = p.noWipe
	}
	continued, err := env.continues(r, n, old)
	if err != nil {
		return nil, err
	}
	if continued {
		n.continueRecord(old, p)
	}
	if p.Reinstall && p.installation() != "" {
		n.record.ToldToWipe = time.Time{} // an earlier order has not wiped it
	}
	return n, nil
}

// findCycleStep returns the step of the power cycle that the record is in, or stepNone.
func (n *node) findCycleStep() step {
	if record := n.snapshot(); lifecycle.State(record.State) == lifecycle.Armed {
		return step(record.Step)
	}

	return stepNone
}

// continueRecord keeps what the run has done to the node before it was interrupted.
func (n *node) continueRecord(old store.Node, p PlanNode) {
	n.record.Attempts = old.Attempts
	n.record.ToldToWipe = past(old.ToldToWipe)
	n.begun = old.Attempts > 0 && !old.MayBeInUse
	isWiped := old.Reinstall && lifecycle.State(old.State) == lifecycle.Maintenance && p.state == lifecycle.Maintenance
	if isWiped && !p.Reinstall { // without this, its wipe would still seem to be due when it is Ready
		n.record.Reinstall = true
		n.record.FormerSystem = old.FormerSystem
		n.record.FormerVolumes = old.FormerVolumes
	}
}

// continues reports whether a run continues what an old record describes. The record must be of
// this run. It can also be of an unfinished run over another cluster, if the machine's file was
// moved since.
func (env *environment) continues(r *run, n *node, old store.Node) (bool, error) {
	if former := n.machine.Cluster; old.Run != r.ID && former != n.Cluster {
		unfinished, err := env.unfinishedRun(former)
		return unfinished != "" && old.Run == unfinished, err
	}
	return old.Run == r.ID, nil
}

// storePlanned stores the plan's decision for the node, before any node is touched.
func (n *node) storePlanned(p PlanNode) error {
	n.notePlan(p)
	if n.machineRecord.ID != "" && p.Reinstall {
		if err := n.machine.AdoptStale(n.env.opts.Store); err != nil {
			return err
		}
	}
	switch p.Action {
	case api.ActionDone, api.ActionConfigure, api.ActionFollow:
		return n.update(func(r *store.Node) {
			r.State, r.Message = string(p.state), p.Reason
			r.Address, r.TalosVersion, r.TalosFacts = p.host, n.TalosVersion, p.talosFacts
			r.SeenInMaintenance = p.state == lifecycle.Maintenance
		})
	case api.ActionHold, api.ActionFail:
		return n.giveUp(p.failure) // it does not count for --max-failures, because the person who confirmed the plan saw it
	case api.ActionResume:
		if n.installing != nil && p.correction != nil {
			n.amend(func(r *store.Node) { r.Since = time.Now() })
			return n.saveTransition(transition{State: p.state, Message: p.Reason})
		}
		return n.commit(func(*store.Node) {}, "run resumed: ")
	case api.ActionInstall:
		// Another controller may have installed it since the plan was made, also under another name
		// (I11).
		if run := n.machine.Installed(); run != p.installedBy && !p.Reinstall {
			return n.giveUp(held(api.CauseConfigured, "run %s installed it after this run was planned", run))
		}
	case api.ActionSkip:
	}
	return n.saveTransition(transition{State: lifecycle.Pending, Message: p.Reason})
}

type transition = lifecycle.Transition[store.Node]

// State returns the present state.
func (n *node) State() lifecycle.State { return lifecycle.State(n.snapshot().State) }

// Ended reports whether the run has nothing more to do for the node.
func (n *node) Ended() bool { return Ended(n.snapshot(), n.goal) }

// done reports whether the node has reached its goal.
func (n *node) done() bool { return !n.State().GivenUp() && n.Ended() }

// Ended reports whether a run has nothing more to do for a node. It gave the node up, or the node
// has reached its goal, or the node waits for a network plug-in that a person must install.
func Ended(n store.Node, goal api.Goal) bool {
	state := lifecycle.State(n.State)
	return state.GivenUp() || goal.Reached(state) && !wipesData(n) || step(n.Step) == stepNoNetwork
}

// snapshot returns a copy of the record.
func (n *node) snapshot() store.Node {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.record
}

// saveTransition stores a transition, together with the changes that amend made since the last one.
func (n *node) saveTransition(t transition) error {
	return n.update(func(r *store.Node) {
		r.State, r.Step, r.Message = string(t.State), string(t.Step), t.Message
		if t.Change != nil {
			t.Change(r)
		}
	})
}

// tell stores an event with a message. The node stays in its state and step.
func (n *node) tell(message string) error {
	record := n.snapshot()
	return n.saveTransition(transition{State: lifecycle.State(record.State), Step: step(record.Step), Message: message})
}

// giveUp ends the run for the node in Failed or Held.
func (n *node) giveUp(f *Failure) error {
	n.amend(n.noteSource)
	return n.update(func(r *store.Node) {
		r.State, r.DataWipe = string(lifecycle.Failed), nil
		if step(r.Step) != stepBootstrapping { // other control planes must know that etcd may run there
			r.Step = ""
		}
		if f.Hold {
			r.State = string(lifecycle.Held)
		}
		r.Message, r.Cause, r.Error, r.Hint = string(f.Cause), string(f.Cause), f.reason(), f.adviceFor(n.Cluster, n.Name)
		r.InFirmware = f.inFirmware
	})
}

// update changes the record, stores it with an event, and publishes the event.
func (n *node) update(change func(*store.Node)) error { return n.commit(change, "") }

// commit is update with a prefix for the message of the event.
func (n *node) commit(change func(*store.Node), prefix string) error {
	before := n.snapshot()
	record := before
	record.Error, record.Hint, record.Cause, record.Progress = "", "", "", nil
	record.InFirmware = false
	record.BootMAC = n.bootMAC()
	change(&record)
	now := time.Now()
	if record.State != before.State {
		record.Since = now
	}
	switch state := lifecycle.State(record.State); {
	case state == lifecycle.Maintenance:
		record.ConfiguredBy = ""
		n.forgetBoot()
	case state.Rank() >= lifecycle.Configured.Rank() && record.ConfiguredBy == "":
		record.ConfiguredBy = record.Run
	}
	if err := n.endStale(record); err != nil {
		return &lifecycle.StoreError{Err: err}
	}
	event := store.Event{
		Time: now.UTC(), Run: record.Run, Cluster: record.Cluster, Node: record.Name,
		State: record.State, Previous: before.State, Message: prefix + record.Message, Error: record.Error, Hint: record.Hint, Cause: record.Cause,
		Progress: record.Progress, NeedsPerson: AsksPerson(record),
	}
	return lifecycle.Commit(event,
		func(e store.Event) error { return n.env.saveRecord(record, e, n.changedMachine(record)...) },
		func() {
			n.mu.Lock()
			defer n.mu.Unlock()
			n.record = record
		},
		n.env.publish)
}

// forgetBoot is for a machine whose installation is gone.
func (n *node) forgetBoot() { n.boot = record.LastBoot{} }

// changedMachine returns the machine to store together with a record. It returns nothing if the
// machine is stored already and has not changed.
func (n *node) changedMachine(r store.Node) []store.Machine {
	if n.machineRecord.ID == "" {
		return nil
	}
	next := n.machineRecord
	next.WasInstalled = next.WasInstalled || next.ConfiguredBy != ""
	next.ConfiguredBy, next.LastPowerOn = r.ConfiguredBy, r.LastPowerOn
	next.Installing = installingAt(n, r)
	next.Boot = n.boot
	if r.ToldToWipe.After(next.Wiped) {
		next.Wiped = r.ToldToWipe
	}
	// The order to wipe proves nothing. Without one, the old EPHEMERAL may be on a disk that is still there.
	if state := lifecycle.State(r.State); state == lifecycle.Maintenance && !r.ToldToWipe.IsZero() || step(r.Step) == stepApplying {
		next.Layout = record.Layout{}
	}
	switch state := lifecycle.State(r.State); {
	case state == lifecycle.Maintenance:
		next.Address, next.Role = "", ""
	case state.Rank() >= lifecycle.Configured.Rank() && n.goal.Installs():
		next.Address, next.Role = cmp.Or(n.IP, r.Address), cmp.Or(next.Role, n.config.MachineType())
	}
	if !reflect.DeepEqual(r.Facts, identity.Facts{}) {
		next.Facts = r.Facts
	}
	if n.machineStored && reflect.DeepEqual(next, n.machineRecord) {
		return nil
	}
	n.machineRecord, n.machineStored = next, true
	return []store.Machine{next}
}

// amend changes the record in memory. The next transition stores the change.
func (n *node) amend(change func(*store.Node)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change(&n.record)
}
