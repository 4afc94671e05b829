package rollout

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Action is what a run will do with a node.
type Action string

// The actions.
const (
	ActionUpgrade Action = "upgrade"
	ActionResume  Action = "resume"  // an unfinished run has begun with it, so it comes first
	ActionDone    Action = "done"    // it runs the target already
	ActionHold    Action = "hold"    // its findings forbid the upgrade
	ActionExclude Action = "exclude" // the user excluded it
)

// PlanNode is what a run will do with one node, and why.
type PlanNode struct {
	Node    string          `json:"node"`
	Host    string          `json:"host"`
	Role    string          `json:"role"`
	Action  Action          `json:"action"`
	Version release.Version `json:"version"`
	// Stops are the versions that it will run one after the other. The last one is the target.
	Stops []release.Version `json:"stops"`
	// Components are the parts of Kubernetes that change, if Kubernetes is upgraded. In a change of configs, the node
	// that applies the manifests has that one.
	Components []string `json:"components,omitempty"`
	// Keys describe how its machine config differs, and Config is the digest of the new one, if configs are changed.
	Keys   []string `json:"keys,omitempty"`
	Config string   `json:"config,omitempty"`
	// Values are those of Drift.
	Values string `json:"-"`
	// Pending are the keys that it has already, but that have had no effect yet.
	Pending []compare.Pending `json:"pending,omitempty"`
	// Schematic is the one that runs. TargetSchematic is the one that will run.
	Schematic       string `json:"schematic"`
	TargetSchematic string `json:"targetSchematic"`
	// SchematicChange says how they differ, if they do.
	SchematicChange *schematic.Diff `json:"schematicChange,omitempty"`
	SecureBoot      bool            `json:"secureBoot"`
	// Image is the installer of the first stop.
	Image     string           `json:"image"`
	API       talos.UpgradeAPI `json:"api"`
	APIReason string           `json:"apiReason"`
	// Position is its place in the order, and Batch the number of its batch. Both begin at 1. 0 means none.
	Position int `json:"position"`
	Batch    int `json:"batch"`
	// Leader is true if its etcd member is the leader.
	Leader bool `json:"leader"`
	// Container is true if it runs in a container, and cannot reboot.
	Container bool              `json:"container,omitempty"`
	Findings  []finding.Finding `json:"findings"`

	machine Machine
}

// next returns the first stop. A node that only gets another config stays at its version.
func (n PlanNode) next() release.Version {
	if len(n.Stops) == 0 {
		return n.Version
	}
	return n.Stops[0]
}

// SchematicUnknown reports whether the node is compared while it boots. Talos lists its extensions some time after its API answers.
func (n PlanNode) SchematicUnknown() bool {
	seen := n.machine.Running
	return seen.Reached && seen.Stage != "running" && n.Schematic == "" && n.TargetSchematic != ""
}

// Plan is what a run will do. Its JSON is stable.
type Plan struct {
	Cluster string `json:"cluster"`
	// Software is what will be upgraded. Empty means Talos.
	Software Software        `json:"software,omitempty"`
	Target   release.Version `json:"target"`
	// Stops are the versions that the cluster will run one after the other.
	Stops []release.Version `json:"stops"`
	// Continues names the unfinished run, if there is one.
	Continues string `json:"continues,omitempty"`
	// Replaces names the unfinished upgrade that is given up first, because this one brings back a node that it has lost.
	Replaces string `json:"replaces,omitempty"`
	// Opens is when the next maintenance window opens. It is zero if one is open. No node begins before.
	Opens time.Time `json:"opens,omitzero"`
	// Withdrawn says why the inventory no longer asks for the unfinished run. To continue it then ends it.
	Withdrawn string `json:"withdrawn,omitempty"`
	// Owed are the hooks of the unfinished run whose step "after" must still run.
	Owed []BegunHook `json:"owed,omitempty"`
	// Reboots is the number of reboots. EstimatedMinutes is how long they take if each needs five minutes.
	Reboots          int `json:"reboots,omitempty"`
	EstimatedMinutes int `json:"estimatedMinutes,omitempty"`
	// Deletes are the only objects in Kubernetes that a change of configs may delete, by their keys in Talos' inventory.
	Deletes []string `json:"deletes,omitempty"`
	// Snapshot is the folder that gets a snapshot of etcd before the first control plane changes. It is empty if none is taken.
	Snapshot string `json:"snapshot,omitempty"`
	// Rotation is the pass that a change of configs carries out, if the secrets bundle is in a rotation.
	Rotation *RotationPass `json:"rotation,omitempty"`
	Nodes    []PlanNode    `json:"nodes"`
	// Findings concern the cluster. Each node has its own.
	Findings []finding.Finding `json:"findings"`

	canaries []string
	batches  [][]string // on the way to the first stop
	survey   Survey
	tasks    []Task
}

// All returns the findings of the cluster and of each node.
func (p Plan) All() []finding.Finding {
	found := slices.Clone(p.Findings)
	for _, n := range p.Nodes {
		found = append(found, n.Findings...)
	}
	return found
}

// Blocked returns the findings that forbid the whole run.
func (p Plan) Blocked() []finding.Finding { return blocking(p.All(), finding.ScopeRun) }

// Differing names the nodes that are known to run something else than the plan asks for.
func (p Plan) Differing() []string {
	var names []string
	for _, n := range p.Nodes {
		newer := slices.ContainsFunc(n.Findings, func(f finding.Finding) bool { return f.Code == finding.CodeKubernetesDowngrade })
		differs := n.Version != p.Target || newer || n.runsFromNetwork() || n.TargetSchematic != "" && n.TargetSchematic != n.Schematic && !n.SchematicUnknown()
		if p.Software.kind().Configures {
			differs = len(n.Keys) > 0
		} else if p.Software == SoftwareDefrag {
			differs = p.survey.needsDefrag(n.Node)
		}
		if n.Action != ActionExclude && n.Version != (release.Version{}) && differs {
			names = append(names, n.Node)
		}
	}
	return names
}

// ValuesOf returns what the plan gives a node that the node did not have. known is false if it was not compared.
func (p Plan) ValuesOf(n PlanNode) (values []string, known bool) {
	switch kind := p.Software.kind(); {
	case n.Action == ActionExclude:
		return nil, false
	case kind.Configures:
		values = strings.Fields(n.Values)
	case kind.Versioned() && n.Version != (release.Version{}):
		if n.Version != p.Target || len(n.Components) > 0 || n.runsFromNetwork() {
			values = append(values, kinds.VersionValue(p.Target.String()))
		}
		if n.TargetSchematic != "" && n.TargetSchematic != n.Schematic {
			values = append(values, kinds.SchematicValue(n.TargetSchematic))
		}
	}
	if len(values) == 0 { // it has them from this run, or does not answer
		values = strings.Fields(n.machine.Last.Values)
	}
	return values, len(values) > 0 || n.Action == ActionDone
}

// Has says whether an action is planned for any node.
func (p Plan) Has(action Action) bool { return len(p.with(action)) > 0 }

// with returns the nodes for which an action is planned.
func (p Plan) with(action Action) []PlanNode {
	var nodes []PlanNode
	for _, n := range p.Nodes {
		if n.Action == action {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func (p Plan) node(name string) (PlanNode, bool) {
	i := p.indexOf(name)
	if i < 0 {
		return PlanNode{}, false
	}
	return p.Nodes[i], true
}

// indexOf copies no node, unlike slices.IndexFunc. Each has kilobytes, and a plan looks for all of them.
func (p Plan) indexOf(name string) int {
	for i := range p.Nodes {
		if p.Nodes[i].Node == name {
			return i
		}
	}
	return -1
}

// planner makes a plan from a survey, without any input or output.
type planner struct {
	Options
	Survey
	// builtIn is true if Releases is the list in this program.
	builtIn bool
}

// MakePlan returns what a run would do with a surveyed cluster.
func MakePlan(o Options, s Survey) Plan {
	return planner{Options: o.orDefaults(), Survey: s}.plan()
}

func (p planner) plan() Plan {
	if p.builtIn = len(p.Releases) == 0; p.builtIn {
		p.Releases = listKnownReleases()
	}
	plan := Plan{Cluster: p.Cluster, Software: p.Software, Target: p.Target, Nodes: make([]PlanNode, 0, len(p.Machines)), Findings: []finding.Finding{}, survey: p.Survey}
	for _, m := range p.Machines {
		n := p.planNode(m)
		if len(n.Stops) > len(plan.Stops) && n.Action != ActionExclude && p.Software.kind().Versioned() {
			plan.Stops = n.Stops
		}
		plan.Nodes = append(plan.Nodes, n)
	}
	plan.Findings = append(plan.Findings, p.clusterFindings(plan)...)
	p.allowRepairs(&plan)
	p.schedule(&plan)
	return plan
}

// planNode decides on one node.
func (p planner) planNode(m Machine) PlanNode {
	n := PlanNode{
		Node: m.Name, Host: m.Host, Role: m.Running.Role, Schematic: m.Running.Schematic, SecureBoot: m.SecureBoot,
		Container: m.Running.Container, TargetSchematic: m.Schematic, Leader: p.Etcd.Leader() == m.Name,
		Stops: []release.Version{}, Findings: []finding.Finding{}, machine: m,
	}
	if n.TargetSchematic == "" && m.InFlight { // it may have booted a wrong one
		n.TargetSchematic = m.Last.Schematic
	}
	if n.TargetSchematic == "" {
		n.TargetSchematic = m.Running.Schematic
	}
	if m.Running.Reached && n.TargetSchematic != n.Schematic && !n.SchematicUnknown() && p.Software.kind().Version == kinds.TalosVersion {
		n.SchematicChange = m.schematicChange(n.TargetSchematic)
	}
	n.Version, _ = m.version()
	n.Keys, n.Config, n.Pending, n.Values = m.Drift.Keys, m.Drift.Digest, m.Drift.Pending, m.Drift.Values
	switch {
	case p.Excludes(m):
		n.Action = ActionExclude
		return n
	case m.InFlight:
		n.Action, n.Findings = ActionResume, append(n.Findings, p.resumeFindings(m)...)
		if m.Held != "" {
			f := m.HeldFinding()
			f.Blocks = finding.ScopeRun // it would come first, but must not be touched
			n.Findings = append(n.Findings, f)
		}
		return n
	case m.Held != "": // no other finding matters: the holder may have switched the machine off
		n.Action, n.Findings = ActionHold, append(n.Findings, m.HeldFinding())
		return n
	}
	n.Action = ActionUpgrade
	for _, check := range p.selectChecks(m) {
		n.Findings = append(n.Findings, check(p, m, &n)...)
	}
	switch {
	case m.Running.Container && len(n.Stops) > 0:
		n.Findings = append(blocking(n.Findings, finding.ScopeRun), p.containerFinding(m)) // the others are about a reboot that will not come
	case len(blocking(n.Findings, finding.ScopeNode)) > 0:
		n.Action = ActionHold
	case len(n.Stops) == 0 && len(n.Keys) == 0 && len(n.Components) == 0 && !slices.ContainsFunc(n.Findings, mayHideDrift):
		n.Action = ActionDone
	}
	return n
}

// mayHideDrift reports whether a finding leaves open that the node runs what is asked for. A node that is only not
// ready has been compared. It still blocks the run.
func mayHideDrift(f finding.Finding) bool {
	return f.Blocks == finding.ScopeRun && !slices.Contains([]finding.Code{
		finding.CodeNotRunning, finding.CodeNotReady, finding.CodeNotRegistered, finding.CodeFailing, finding.CodeRetrying, finding.CodeDiagnostic,
	}, f.Code)
}

// minutesPerReboot is what an estimate assumes for a drain, a reboot and the gates of one node.
const minutesPerReboot = 5

// schedule puts the nodes into order, and estimates the time. All nodes reach a stop before any continues to the next
// one, so the order is that on the way to the first stop.
func (p planner) schedule(plan *Plan) {
	inWaves := plan.inWaves()
	plan.canaries = p.chooseCanaries(*plan)
	byStop := map[release.Version][]Turn{}
	for _, n := range plan.with(ActionUpgrade) {
		stops := n.Stops
		if plan.Reboots += len(stops); len(stops) == 0 && len(n.Keys)+len(n.Components) > 0 {
			stops = []release.Version{n.Version}
		}
		chassis := n.machine.Chassis
		if inWaves {
			chassis = ""
		}
		for _, stop := range stops {
			byStop[p.stage(stop)] = append(byStop[p.stage(stop)], Turn{
				Node: n.Node, ControlPlane: n.Role == ControlPlane, Leader: n.Leader, ServesAPI: n.machine.ServesAPI, HoldsVIP: n.machine.holdsVIP,
				Chassis: chassis, Label: n.machine.Labels[p.OrderLabel],
			})
		}
	}
	for i, stop := range slices.SortedFunc(maps.Keys(byStop), release.Version.Compare) {
		batches := order(byStop[stop], p.leadingRole(byStop[stop], plan.leadingNodes(plan.canaries)), p.batchSize(*plan))
		if i == 0 {
			plan.SetBatches(putRepairsFirst(batches, plan.repaired()))
		}
		for _, batch := range batches {
			plan.EstimatedMinutes += plan.minutesOf(batch)
		}
	}
}

// leadingNodes names those that go first, one at a time. A node that an earlier rollout has left cordoned comes before the
// others, because it is out of service already, and no second control plane or node of its chassis may join it.
func (p Plan) leadingNodes(canaries []string) []string {
	var cordoned []string
	for _, n := range p.with(ActionUpgrade) {
		if n.isLeftCordoned() {
			cordoned = append(cordoned, n.Node)
		}
	}
	at := slices.IndexFunc(canaries, func(name string) bool {
		n, _ := p.node(name)
		return n.Role == ControlPlane
	})
	if at < 0 {
		at = len(canaries)
	}
	return slices.Concat(p.repaired(), canaries[:at], cordoned, canaries[at:])
}

func (n PlanNode) isLeftCordoned() bool {
	k := n.machine.Kubernetes
	return k != nil && k.Ours && k.Unschedulable
}

// minutesOf estimates a batch. A trial takes a minute.
func (p *Plan) minutesOf(batch []string) (minutes int) {
	for _, name := range batch {
		n, _ := p.node(name)
		own := min(len(n.Stops), 1) * minutesPerReboot
		if n.machine.Drift.Live {
			own++
		}
		minutes = max(minutes, own)
	}
	return minutes
}

// stage is the same for the stops that nodes reach together. A reboot has one stage, whatever versions the nodes run.
func (o Options) stage(stop release.Version) release.Version {
	if !o.Software.kind().Versioned() {
		return release.Version{}
	}
	return stop
}

// Workers returns the number of workers.
func (p Plan) Workers() int {
	count := 0
	for _, n := range p.Nodes {
		if n.Role == Worker {
			count++
		}
	}
	return count
}

// SetBatches writes the batches of Order into the plan.
func (p *Plan) SetBatches(batches [][]string) {
	p.batches = batches
	position := 0
	for b, batch := range batches {
		for _, name := range batch {
			position++
			i := p.indexOf(name)
			p.Nodes[i].Position, p.Nodes[i].Batch = position, b+1
		}
	}
}
