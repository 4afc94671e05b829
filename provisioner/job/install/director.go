package install

import (
	"context"
	"fmt"
	"strings"
	"sync"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// director answers the boot services, and passes what they see on to the nodes.
type director struct {
	env    *environment
	proofs *outletProofs

	mu sync.Mutex
	// boots are the last noted boots, by cluster/name.
	boots map[string]notedBoot
}

// Direct decides what a machine gets that asks for a boot script (I3). It gets an install script
// only if its facts match one armed node and no other. If the node will be armed soon, the machine
// waits for a limited time. Otherwise it boots its own disk.
func (c *Controller) Direct(_ context.Context, r httpboot.Request) httpboot.Answer {
	answer := c.director.direct(r)
	c.env.opts.Log.Info("a machine requested a boot script", "node", answer.Node, "boots", answer.Kind.String(), "reason", answer.Reason,
		"source", r.Source, "serial", r.Facts.Serial, "boardSerial", r.Facts.BoardSerial, "uuid", r.Facts.UUID, "macs", r.Facts.MACs)
	return answer
}

// direct finds the node of the machine that asks.
func (d *director) direct(r httpboot.Request) httpboot.Answer {
	verdict := d.env.fleet.Match(r.Facts)
	switch verdict.Outcome {
	case identity.Match:
	case identity.Conflict:
		if !r.Head {
			d.noteConflict(verdict)
			d.proofs.noteRequestByMAC(r.Facts.MACs)
		}
		return local("", verdict.Reason)
	case identity.Nobody:
		return local("", verdict.Reason)
	}
	if !r.Head {
		d.proofs.noteRequest(verdict.Name)
	}
	n := d.env.active.lookup(verdict.Name)
	if n == nil && d.interrupted(verdict.Name, r) {
		return httpboot.Answer{Kind: httpboot.Wait, Node: verdict.Name, Reason: "the run that booted it was interrupted, and may continue soon"}
	}
	if n == nil {
		answer := local(verdict.Name, "no run is working on it")
		inventoried, _ := d.env.fleet.Node(verdict.Name)
		answer.LocalBoot = inventoried.LocalBoot
		return answer
	}
	answer := n.direct(r)
	answer.LocalBoot = n.LocalBoot
	return answer
}

// interruptedWaits is how many times in a row a machine is told to wait for an interrupted run.
// This takes two minutes. By then, a daemon has restarted and has planned the run again.
const interruptedWaits = 24

// interrupted reports whether an interrupted run was booting the node, and nobody stopped that run.
// If the machine booted its own disk now, it would need another power cycle. It gets no install
// script before the run continues (I3).
func (d *director) interrupted(id string, r httpboot.Request) bool {
	if d.env.opts.Store == nil || r.Waits >= interruptedWaits {
		return false
	}
	cluster, name, _ := strings.Cut(id, "/")
	record, found, err := d.env.opts.Store.Node(cluster, name)
	booting := lifecycle.State(record.State).InFlight() || lifecycle.State(record.State) == lifecycle.Armed && step(record.Step) == stepPoweringOn || awaitsCaller(record)
	if err != nil || !found || !booting || leavesNetwork(record) {
		return false
	}
	run, unfinished, err := d.env.opts.Store.UnfinishedRun(cluster, d.env.opts.Site)
	return err == nil && unfinished && !run.Stopped && run.ID == record.Run
}

// local lets a machine boot its own disk.
func local(node, reason string) httpboot.Answer {
	return httpboot.Answer{Kind: httpboot.LocalBoot, Node: node, Reason: reason}
}

// direct decides what the machine of a node gets during a run.
func (n *node) direct(r httpboot.Request) httpboot.Answer {
	id, record := n.ID(), n.snapshot()
	switch {
	case leavesNetwork(record):
		return local(id, "its disk may hold an installation")
	case n.armed() && n.manual && stages[n.trace.observed().stage].rank >= stages[stageInitramfs].rank:
		return local(id, "its install script was already served") // without a BMC, the network may come first at every boot
	case n.armed():
	case awaitsCaller(record):
		n.trace.noteCaller(r)
		return httpboot.Answer{Kind: httpboot.Wait, Node: id, Reason: "it is being checked again before it gets its install script"}
	case settled(lifecycle.State(record.State)):
		if !r.Head {
			n.trace.noteReturn(lifecycle.State(record.State), r.Source)
		}
		return local(id, "it is "+record.State)
	default:
		return httpboot.Answer{Kind: httpboot.Wait, Node: id, Reason: "it is being prepared: " + record.State}
	}
	if r.Arch != n.Arch {
		reason := fmt.Sprintf("its architecture is %q and the inventory says %q", r.Arch, n.Arch)
		if !r.Head {
			n.trace.refuse(reason)
		}
		return local(id, reason)
	}
	if s := n.env.opts.Store; s != nil {
		// Another controller may have the node by now, if this one was paused or lost its connection.
		if err := s.MayWork(id); err != nil {
			return httpboot.Answer{Kind: httpboot.Wait, Node: id, Reason: err.Error()}
		}
	}
	args, err := n.argsFor(r)
	if err != nil {
		n.trace.refuse(err.Error())
		return local(id, err.Error())
	}
	install := httpboot.Answer{
		Kind: httpboot.Install, Node: id, Schematic: n.bootSchematic(), Version: n.TalosVersion, Args: n.installArgs(args), SecureBoot: n.SecureBoot,
		ConfigToken: n.trace.currentToken(), Reason: "it is armed: " + record.State,
	}
	stage := stageOf(r)
	switch n.wipeForRequest(r.Head) {
	case wipeAsked:
		stage, install = stageBinary, httpboot.Answer{Kind: httpboot.Wait, Node: id, Reason: "its system disk is about to be wiped"}
	case wipeAllowed: // only the next boot installs, and needs the config
		install.Args, install.ConfigToken, install.Reason = args+" "+wipeArg, "", "wiping its system disk, then rebooting"
	case wipeIdle, wipeLoaded:
	}
	if !r.Head { // a HEAD request is no boot
		n.env.active.noteAddress(r.Source, n)
		n.trace.noteStage(stage, r.Source)
	}
	return install
}

// armed reports whether the node was, or may have been, powered on to boot from the network. The
// machine can be faster than the answer of its BMC.
func (n *node) armed() bool {
	record := n.snapshot()
	return lifecycle.State(record.State).InFlight() || (lifecycle.State(record.State) == lifecycle.Armed && step(record.Step) == stepPoweringOn)
}

// noteConflict notes for all armed nodes of a conflict why a machine got no install script. It may
// be theirs.
func (d *director) noteConflict(verdict identity.Verdict) {
	for _, name := range verdict.Names {
		if n := d.env.active.lookup(name); n != nil && (n.armed() || awaitsCaller(n.snapshot())) {
			n.trace.refuse(verdict.Reason)
		}
	}
}
