package rollout

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Drift is how the machine config of a node differs from the wanted one. It contains no value of either (I9).
type Drift struct {
	// Keys describe the differences for people.
	Keys []string
	// NotCompared names the documents and keys of a newer Talos, which the node keeps.
	NotCompared []string
	// Live is true if some of them need no reboot, and Reboot if some do.
	Live, Reboot bool
	// ResetsMTU is true if a link must first get its default MTU, because Talos would keep one that the config no longer states.
	ResetsMTU bool
	// NodeChange has its labels and taints. MayBreakScheduling is true if a person accepts that they leave workloads without a node.
	NodeChange         workloads.MarksChange
	MayBreakScheduling bool
	// RestrictsPort reports whether the new firewall keeps a port for some subnets. It may be nil.
	RestrictsPort func(port int) bool `json:"-"`
	// RestartsAPI is true if they replace the pod of the API server.
	RestartsAPI bool
	// Quick is true if they restart nothing and leave the network alone. RaisesEtcdQuota is true if they give etcd more room.
	Quick, RaisesEtcdQuota bool
	// Observers has the paths of the keys by what verifies their effect.
	Observers map[compare.Observer][]string
	// Digest names the wanted config.
	Digest string
	// Values has the fingerprints of what the change sets and removes, separated by spaces.
	Values string
	// Versions are the tags of the images of Kubernetes and etcd that the node would start, and RunningVersions those of its config.
	Versions, RunningVersions map[talos.Component]string
	// NewHost is where the node will answer, if that changes.
	NewHost string
	// Breaks names what the change breaks in the cluster. Accepted are those of them that a person has accepted.
	Breaks, Accepted []string
	// Findings say why the node must not get the config, or why it could not be compared.
	Findings []finding.Finding
	// Pending are the keys that it has, but that have had no effect yet. Manifests is true if the run must apply them because of it.
	Pending   []compare.Pending
	Manifests bool
	// ManifestsUnconfirmed is true if a manifest step has begun to apply them, and has failed or was interrupted.
	ManifestsUnconfirmed bool
	// Holdings returns what it has of the cluster's secrets. It is nil if the node was not compared. NewHoldings are nil unless the
	// config changes them, and BesidesSecrets is true if it changes anything else.
	Holdings       func() (rotation.Holdings, error)
	NewHoldings    rotation.Holdings
	BesidesSecrets bool
}

// Configs compares and changes the machine configs of running nodes.
type Configs interface {
	// Drift is empty for a node that has no config in the inventory.
	Drift(ctx context.Context, node, host, talosVersion string) Drift
	// Send sends the config that a record names. With ApplyTry it sends the changes that need no reboot, unless they are
	// active. With ApplyNow it stores the active config, unless the node has gone back. With ApplyStaged it sends all.
	Send(ctx context.Context, r Record, mode talos.ApplyMode, undoAfter time.Duration) error
	// Move makes the clients ask a node at another address.
	Move(node, host string)
	// Remember is called before a trial, and returns the digest of the active config.
	Remember(ctx context.Context, r Record) (string, error)
	// Restore returns nil when the node runs that config again. The timer is then stopped.
	Restore(ctx context.Context, r Record, host string) error
	// ListKeptKeys returns the keys of a trial that only a reboot takes back.
	ListKeptKeys(node string) []string
}

// ComponentMTU is the component of the task that sets an MTU back before it leaves the machine config.
const ComponentMTU = "MTU"

// The components of a change of the config, in their order. What can undo itself is tried first, so that a mistake in
// the network never waits in a staged config.
const (
	componentLive   = "settings"
	componentStaged = "staged settings"
)

// configChange gives each node the machine config that the inventory has for it.
type configChange struct {
	r *Runner
	// proven has the changes that nodes have kept. Others may then get them side by side.
	proven *survivors
}

var configChecks = []nodeCheck{checkPresence, checkDrift, checkNotCompared, checkNewImages, noteUnbooted, checkKubernetesNode, checkConvergence, checkEndpoint, checkRepair}

// checkDrift gives a node that needs a reboot one stop, at the version that it runs.
func checkDrift(p planner, m Machine, n *PlanNode) []finding.Finding {
	if n.TargetSchematic = m.Running.Schematic; m.Drift.Reboot {
		n.Stops = append(n.Stops, n.Version)
	}
	if m.Drift.NewHost == "" {
		return m.Drift.Findings
	}
	if i := slices.IndexFunc(p.Machines, func(o Machine) bool { return o.Host == m.Drift.NewHost }); i >= 0 {
		return append(slices.Clone(m.Drift.Findings),
			finding.Find(finding.CodeAddressTaken, m.Name, "its new address %s belongs to %s", m.Drift.NewHost, p.Machines[i].Name))
	}
	return m.Drift.Findings
}

func (k configChange) Plan(ctx context.Context, s Survey) (Plan, []Task, error) {
	var group errgroup.Group
	group.SetLimit(k.r.o.Parallel)
	for i := range s.Machines {
		if m := &s.Machines[i]; m.Running.Reached && !k.r.o.Excludes(*m) {
			group.Go(func() error {
				m.Drift = k.r.o.Configs.Drift(ctx, m.Name, m.Host, m.Running.Version)
				return nil
			})
		}
	}
	_ = group.Wait() // the functions return no error
	trust := k.checkTrust(ctx, &s)
	stranded := k.checkScheduling(ctx, s)
	k.r.findVIP(ctx, s)
	k.r.findRepairs(ctx, s)
	plan := MakePlan(k.r.o, s)
	if !slices.ContainsFunc(plan.with(ActionUpgrade), func(n PlanNode) bool { return n.Role == ControlPlane && len(n.Stops) > 0 }) {
		plan.Findings = withoutTwoMembers(plan.Findings)
	}
	plan.Findings = slices.Concat(plan.Findings, trust, stranded, breakingFindings(plan), k.observerFindings(plan))
	tasks := k.r.rebootTasks(plan, func(p PlanNode, r *Record) {
		d := p.machine.Drift
		r.API, r.Config, r.NewHost, r.Keys, r.Component = talos.Lifecycle, d.Digest, d.NewHost, d.Keys, componentStaged
		if r.Message = strings.Join(d.Keys, ", "); d.Live || !d.Reboot {
			r.Disruption, r.Component, r.More = DisruptionTrial, componentLive, d.Reboot
		}
		if d.ResetsMTU {
			r.resetMTUFirst()
		}
		if r.Disruption == DisruptionTrial {
			r.inheritTrial(k.r.lastRecord(p.machine))
		}
	})
	inWaves, workers := plan.inWaves(), plan.Workers()
	for i, t := range tasks {
		kept := k.proven.add(changeOf(t.Record), 0)
		tasks[i].proven = kept > 0 && t.Record.NewHost == ""
		switch {
		case !tasks[i].proven:
			tasks[i].Group = ""
		case inWaves && t.Group != "":
			tasks[i].Group, tasks[i].wave = t.Group+" "+changeOf(t.Record), k.r.o.waveSize(kept, workers)
			tasks[i].Chassis = "" // a wave takes no node down
		}
	}
	tasks, err := k.withRotation(&plan, k.withManifests(&plan, tasks))
	return plan, tasks, cmp.Or(ctx.Err(), err)
}

// resetMTUFirst leaves the other changes of the node to a further task.
func (r *Record) resetMTUFirst() {
	r.Disruption = DisruptionTrial
	r.Component = ComponentMTU
	r.More = true
	r.NewHost = ""
}

// stepOf returns nil for a task that changes the config of its node.
func (k configChange) stepOf(r Record) ManifestStep {
	switch r.Component {
	case ComponentManifests:
		return k.manifests()
	case componentWorkloads, componentRotation:
		return rotationStep{k.r.o.Rotation}
	}
	return nil
}

func changeOf(r Record) string { return r.Role + " " + r.Component + " " + strings.Join(r.Keys, ", ") }

// Apply tries the config, or stages it for the reboot that follows.
func (k configChange) Apply(ctx context.Context, w *Work) error {
	if step := k.stepOf(w.Record()); step != nil {
		return step.Apply(ctx, w)
	}
	mode, verdict := talos.ApplyStaged, VerdictConfig
	if w.Record().Disruption == DisruptionTrial {
		mode, verdict = talos.ApplyTry, VerdictUndone
	}
	switch err := k.r.o.Configs.Send(ctx, w.Record(), mode, w.tryTimeout()); {
	case err == nil, mode == talos.ApplyTry && errors.Is(err, talos.ErrOutcomeUnknown): // a new network may have cut the answer off
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	default:
		return Failure(verdict, "send its machine config: %w", err)
	}
}

// Verify makes a tried config permanent, or looks whether the node has booted the staged one.
func (k configChange) Verify(ctx context.Context, w *Work) error {
	r := w.Record()
	if step := k.stepOf(r); step != nil {
		return step.Verify(ctx, w)
	}
	if r.Disruption == DisruptionTrial {
		if err := k.r.o.Configs.Send(ctx, r, talos.ApplyNow, 0); err != nil {
			return err
		}
	} else if d := k.r.o.Configs.Drift(ctx, r.Node, r.Host, r.Target.String()); d.Digest == r.Config && (d.Reboot || len(d.Findings) > 0) {
		return Failure(VerdictConfig, "it has rebooted, but is not known to run the new config: %s%s", strings.Join(d.Keys, ", "), textOf(d.Findings))
	}
	k.proven.add(changeOf(r), 1)
	return nil
}
