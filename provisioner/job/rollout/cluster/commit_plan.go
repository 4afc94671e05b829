package cluster

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// PlanCommit compares the cluster of o.Request with an untrusted commit. The nodes are found and asked by the inventory of o
// alone, and the commit only says what they are compared with. So it cannot choose an address, a credential or a check.
func PlanCommit(ctx context.Context, o Options, commit source.Proposal) (api.CommitPlan, error) {
	name := o.Request.Cluster
	result := api.CommitPlan{Cluster: name, Commit: commit.Hash}
	inUse, proposed := nodesByName(o.Tree, name), nodesByName(commit.Tree, name)
	if len(inUse)+len(proposed) == 0 {
		return result, api.NotFound("neither the commit nor the inventory in use has a cluster %s", name)
	}
	if commit.Behind {
		result.Unknown = append(result.Unknown, "the branch lacks the commit in use, so this plan also undoes what was merged since: rebase it")
	}
	configs := machineconfig.Source{Inventory: o.Inventory, Registry: o.Config.Registry}
	p := &proposal{nodes: proposed, configs: compare.Propose(configs, slices.Collect(maps.Values(inUse)), commit.Root, commit.Folder)}
	running := map[string]bool{}
	for _, o.Request = range p.requests(name, inUse) {
		plan, err := p.compare(ctx, o)
		if err != nil {
			kind, _ := o.Request.Kind()
			o.Log.WarnContext(ctx, "cannot compare the nodes with an unmerged commit", "commit", commit.Hash, "error", err)
			result.Unknown = append(result.Unknown, kinds.Of(kind).Heading+": the comparison failed, and the daemon's log says why")
			continue
		}
		for _, n := range plan.Nodes {
			running[n.Node] = running[n.Node] || n.Version != (release.Version{})
		}
		plan = withoutForeignText(plan)
		result.Unknown = append(result.Unknown, Uncompared(plan)...)
		if len(plan.Differing()) > 0 {
			result.Rollouts = append(result.Rollouts, Summary(plan))
		}
	}
	known, err := machines.Load(o.State)
	if err != nil {
		return result, err
	}
	addNodeFiles(&result, inUse, proposed, func(n inventory.Node) bool {
		return running[n.Name] || known.Find(n, identity.Facts{}).Installed() != ""
	})
	result.Unknown = slices.Compact(slices.Sorted(slices.Values(result.Unknown)))
	return result, ctx.Err()
}

func nodesByName(tree *inventory.Tree, cluster string) map[string]inventory.Node {
	nodes := map[string]inventory.Node{}
	for _, n := range tree.Nodes {
		if n.Cluster == cluster {
			nodes[n.Name] = n
		}
	}
	return nodes
}

// requests returns the rollouts of the commit, for the nodes that the inventory in use has too.
func (p *proposal) requests(cluster string, inUse map[string]inventory.Node) []api.UpgradeRequest {
	var kept inventory.Tree
	var names []string
	for _, name := range slices.Sorted(maps.Keys(inUse)) {
		if n, stays := p.nodes[name]; stays {
			n.Upgrade = inUse[name].Upgrade
			kept.Nodes, names = append(kept.Nodes, n), append(names, name)
		}
	}
	requests := Requests(&kept, cluster)
	for i, r := range requests {
		if r.Nodes == "" && len(names) < len(inUse) {
			requests[i].Nodes = strings.Join(names, ",")
		}
	}
	return requests
}

func (p *proposal) compare(ctx context.Context, o Options) (rollout.Plan, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	u, err := New(ctx, o)
	if err != nil {
		return rollout.Plan{}, err
	}
	u.proposal = p
	return u.Compare(ctx)
}

// unplanned are the values of a node that a commit could use to reach a server or to run a program, so they have no part in its plan.
var unplanned = []struct {
	name string
	of   func(inventory.Node) any
}{
	{"bmc", func(n inventory.Node) any { return n.BMC }},
	{"power", func(n inventory.Node) any { return n.Power }},
	{"bootstrap", func(n inventory.Node) any { return n.Bootstrap }},
	{"installerRegistry", func(n inventory.Node) any { return n.InstallerRegistry }},
	{"ip", func(n inventory.Node) any { return n.IP }},
	{"secureBoot", func(n inventory.Node) any { return n.SecureBoot }},
	{"talosconfig", func(n inventory.Node) any { return n.Talosconfig }},
	{"the machine's identity", func(n inventory.Node) any { return n.Facts() }},
	{"upgrade", func(n inventory.Node) any { return n.Upgrade }},
}

// addNodeFiles adds what follows from the node files alone.
func addNodeFiles(result *api.CommitPlan, inUse, proposed map[string]inventory.Node, installed func(inventory.Node) bool) {
	notes := map[string][]string{}
	note := func(name, text string) { notes[text] = append(notes[text], name) }
	for _, name := range slices.Sorted(maps.Keys(proposed)) {
		n := proposed[name]
		before, listed := inUse[name]
		switch {
		case n.Install && !installed(n):
			result.Install = append(result.Install, name)
		case !listed:
			note(name, "it is new in this commit, so it was not contacted")
		default:
			for _, value := range unplanned {
				if !reflect.DeepEqual(value.of(before), value.of(n)) {
					note(name, "the commit changes "+value.name+", and the plan still uses the old value")
				}
			}
		}
	}
	for text, names := range notes {
		result.Unknown = append(result.Unknown, shorten(names)+": "+text)
	}
	for _, name := range slices.Sorted(maps.Keys(inUse)) {
		if _, stays := proposed[name]; !stays {
			result.Deleted = append(result.Deleted, name)
		}
	}
}

// withoutForeignText copies the parts of a plan that may be shown for an untrusted commit. A node, a check or a library may
// quote anything, so findings keep only their codes.
func withoutForeignText(plan rollout.Plan) rollout.Plan {
	codesOf := func(found []finding.Finding) []finding.Finding {
		codes := make([]finding.Finding, 0, len(found))
		for _, f := range found {
			plain := finding.Find(f.Code, f.Node, "%s", f.Code)
			if f.Code == finding.CodeConfigUnknown {
				plain.Text = f.Text // it is from proposedConfigs
			}
			plain.Blocks = f.Blocks
			codes = append(codes, plain.About(plan.Cluster, ""))
		}
		return codes
	}
	public := rollout.Plan{
		Cluster: plan.Cluster, Software: plan.Software, Target: plan.Target, Opens: plan.Opens,
		Reboots: plan.Reboots, EstimatedMinutes: plan.EstimatedMinutes,
		Findings: slices.DeleteFunc(codesOf(plan.Findings), func(f finding.Finding) bool {
			return f.Blocks == finding.ScopeNote && f.Code != finding.CodeCheckFailed
		}),
	}
	for _, n := range plan.Nodes {
		node := rollout.PlanNode{
			Node: n.Node, Action: n.Action, Version: n.Version, Stops: n.Stops, Keys: n.Keys,
			Schematic: n.Schematic, TargetSchematic: n.TargetSchematic, Findings: codesOf(n.Findings),
		}
		if n.SchematicChange != nil {
			node.SchematicChange = withoutKernelArgs(*n.SchematicChange)
		}
		public.Nodes = append(public.Nodes, node)
	}
	return public
}

// withoutKernelArgs only says that they change, because those of a running node may have a token.
func withoutKernelArgs(d schematic.Diff) *schematic.Diff {
	public := &schematic.Diff{
		AddedExtensions: d.AddedExtensions, RemovedExtensions: d.RemovedExtensions, Other: slices.Clone(d.Other),
		RunningUnknown: d.RunningUnknown, TargetUnknown: d.TargetUnknown,
	}
	if len(d.AddedKernelArgs)+len(d.RemovedKernelArgs) > 0 {
		public.Other = append(public.Other, "extraKernelArgs")
	}
	return public
}
