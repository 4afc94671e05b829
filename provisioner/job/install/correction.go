package install

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// correction is a changed machine config for a node that has never been Ready. Without changes, it is only a reboot.
type correction struct {
	config  machineconfig.Config
	changes string
	reboots bool
	drift   compare.Node
}

// judgeCorrections compares the config of each node that the run would only wait for with that of the inventory.
func (pl *planner) judgeCorrections(ctx context.Context, plan *Plan, known *machines.Known) {
	clusterIsNew := sync.OnceValue(func() bool { return pl.hasNeverWorked(ctx, plan.Cluster, known) })
	cut := sync.OnceValue(func() unbooted { return pl.env.findUnbooted(ctx, plan.Cluster) })
	var comparing errgroup.Group
	comparing.SetLimit(fitParallel)
	for i, p := range plan.Nodes {
		mayHaveConfig := step(p.record.Step) == stepApplying && p.Power == string(bmc.Off)
		resumesWaiting := p.Action == api.ActionResume && (mayHaveConfig || lifecycle.State(p.record.State).Rank() >= lifecycle.Configured.Rank())
		waits := p.Action == api.ActionFollow || resumesWaiting
		responds := p.configured != nil && p.configured.System == observation.Configured
		switch {
		case !waits, !p.Until.NeedsAccess(), p.config.Data() == nil:
		case !responds:
			plan.Nodes[i] = judgeAwaited(p, known.Find(p.node, p.Facts), cut)
		default:
			comparing.Go(func() error {
				plan.Nodes[i] = pl.judgeCorrection(ctx, p, clusterIsNew)
				return nil
			})
		}
	}
	_ = comparing.Wait() // a failure is in the plan of its node
}

// judgeAwaited completes the plan of a node that has its config, and is silent.
func judgeAwaited(p PlanNode, machine machines.Found, cut func() unbooted) PlanNode {
	if p.Power == string(bmc.Off) {
		p.Warnings = append(p.Warnings, "it is powered off: "+advisePowerOn(p.node, cut()))
	}
	if installingOn(machine) != nil && !p.config.ControlPlane() {
		p.comparesLater = true
		p.Reason += "; once it responds, it gets any change of its machine config"
	}
	return p
}

// compareLate finds the correction of a worker that was silent during the plan, as it is until its control planes work.
func (db *diskBoot) compareLate(ctx context.Context) error {
	n := db.node

	m, err := n.observe(ctx, observation.Target{})
	if err != nil || m.System != observation.Configured {
		return err
	}
	db.comparesLater = false
	known, err := machines.Load(n.env.opts.Store)
	if err != nil {
		return &lifecycle.StoreError{Err: err}
	}
	p := PlanNode{Cluster: n.Cluster, Node: n.Name, TalosVersion: n.TalosVersion, node: n.Node, host: m.Host, config: n.config, configured: m}
	p = (&planner{n.env}).judgeCorrection(ctx, p, func() bool { return false })
	plan := Plan{Cluster: n.Cluster, Nodes: []PlanNode{p}}
	(&planner{n.env}).judgeJoining(ctx, &plan, known)
	p = plan.Nodes[0]
	if p.failure != nil {
		return p.failure
	}
	db.correction = p.correction
	n.amend(func(r *store.Node) { r.Warnings = slices.Concat(r.Warnings, p.Warnings) })
	return nil
}

func (pl *planner) judgeCorrection(ctx context.Context, p PlanNode, clusterIsNew func() bool) PlanNode {
	admin := pl.env.adminOf(p.node)
	m := p.configured
	if !runsFromDisk(m.Running) {
		p.Warnings = append(p.Warnings, warnOfFailedInstaller(ctx, admin, m.Host, p.node)...)
	}
	isNew := isNeverReady(ctx, admin, m)
	if isNew && mayHaveFile(ctx, admin, m.Host, etcdData) {
		isNew = clusterIsNew()
	}
	found, err := compare.OfNode(ctx, admin, m.Host, p.node, p.config)
	switch {
	case err != nil && isNew:
		p.Warnings = append(p.Warnings, fmt.Sprintf("it keeps its machine config, which cannot be compared with the inventory: %v", err))
	case err != nil:
	case isNew:
		return pl.planCorrection(ctx, p, found)
	case len(found.Keys) > 0:
		p.Warnings = append(p.Warnings, fmt.Sprintf("it may have been in service, so only %s sends its changed machine config", advice.ConfigApply.Of(p.Cluster, p.Node).Inline()))
	}
	return p
}

func (pl *planner) planCorrection(ctx context.Context, p PlanNode, found compare.Node) PlanNode {
	if obstacle := findCorrectionObstacle(p, found); obstacle != "" {
		f := held(api.CauseMachineConfig, "it has never been Ready, and its changed machine config needs a new installation: %s", obstacle)
		f.Hint = "undo that change, or run `" + reinstallCommand(p.node, Request{}) + "`"
		return p.refuse(f)
	}
	changes := compare.Describe(found.Keys)
	changesImages := !maps.Equal(found.Active.Images(), p.config.Images())
	if changesImages {
		changes = append(changes, "the images of Kubernetes changed")
	}
	stall := p.configured.Running.Stall
	if len(changes) == 0 {
		return planRetry(p)
	}
	links, err := pl.readLinks(ctx, p.configured)
	if err != nil {
		return p.refuse(failed(api.CauseTalos, "read the links of the machine at %s: %w", p.host, err))
	}
	bootMAC := cmp.Or(found.Active.CardMAC(), p.configured.Record.BootMAC)
	fit, err := pl.env.fitConfig(ctx, p.node, p.config, seenNICs{p.host, bootMAC, links})
	if err != nil {
		return p.refuse(&Failure{Cause: api.CauseMachineConfig, Err: err, Hint: cardsHint})
	}
	p.Warnings = append(p.Warnings, fit.warnings...)
	p.correction = &correction{config: fit.config, changes: strings.Join(changes, ", "), reboots: found.NeedsReboot(), drift: found}
	if stall.HasCause() { // Talos reads its mirrors and volumes anew at a boot
		p.correction.reboots = true
	}
	if found.RestartsAPI || changesImages { // a kubelet that has never reached the API server can keep the old static pods for minutes
		p.correction.reboots = runsFromDisk(p.configured.Running)
	}
	p.state = lifecycle.Configured // no control plane bootstraps meanwhile
	p.Reason = "has never been Ready, and gets its changed machine config: " + p.correction.changes
	if p.correction.reboots {
		p.Reason += "; it reboots for that"
	}
	return p
}

// planRetry reboots a node whose service has given up its image, because Talos would only try again after 70 minutes.
func planRetry(p PlanNode) PlanNode {
	pull := p.configured.Running.Stall.Pull
	if !pull.GaveUp {
		return p
	}

	p.correction = &correction{config: p.config, reboots: true}
	p.state = lifecycle.Configured
	p.Reason = "has never been Ready, and reboots to pull " + pull.Image + " again"

	return p
}

func runsFromDisk(r talos.Running) bool { return r.SystemDisk != "" && r.Install.Done() }

// findCorrectionObstacle says why a node cannot take a changed config, or returns "".
func findCorrectionObstacle(p PlanNode, found compare.Node) string {
	running := p.configured.Running
	has := found.Active.Install()
	wants := p.config.Install()
	keepsDisk := has.Disk == wants.Disk && has.Match == wants.Match && maps.Equal(has.Selector, wants.Selector)
	switch {
	case found.Refusal != "":
		return found.Refusal
	case found.NewHost != "":
		return "its address changes to " + found.NewHost
	case running.Kubernetes.Registered && len(found.Breaks()) > 0:
		return "it has joined Kubernetes, which depends on the old value (" + strings.Join(found.Breaks(), ", ") + ")"
	case runsFromDisk(running):
		return ""
	case !keepsDisk: // only maintenance mode has the checks before a disk is written
		return "its install disk changes"
	case has.Image != wants.Image:
		return "its installer image changes"
	case found.NeedsReboot():
		return "it needs a reboot, and still runs from memory"
	}
	return ""
}

// sendCorrection sends the config of the plan. After an interruption, the next plan finds what is left to do (I8).
func (db *diskBoot) sendCorrection(ctx context.Context, host string, running talos.Running) error {
	n := db.node

	planned := db.correction
	db.correction = nil
	if mayHaveWorked(ctx, n.admin, host, running) {
		f := held(api.CauseConfigured, "it may have become Ready since the plan, so it has not got its changed machine config")
		f.Hint = "send that with " + advice.ConfigApply.Of(n.Cluster).Inline()
		return f
	}
	if err := db.permits.permitChange(ctx); err != nil {
		return err
	}
	if planned.changes == "" {
		return db.rebootNewNode(ctx, host, running, "rebooting it, so that Talos pulls its images again")
	}
	if err := db.notePending(planned.drift, running); err != nil {
		return storeError(err)
	}
	mode := talos.ApplyNow
	if planned.reboots {
		mode = talos.ApplyStaged
	}
	err := n.admin.Reconfigure(ctx, host, planned.config.Data(), mode, 0)
	if err != nil {
		return refusedConfig(ctx, "send its changed machine config", err)
	}
	message := "accepted its changed machine config: " + planned.changes
	if planned.reboots {
		return db.rebootNewNode(ctx, host, running, message+"; rebooting it")
	}
	return n.tell(message)
}
