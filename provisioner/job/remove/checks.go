package remove

import (
	"cmp"
	"context"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
)

// These codes only appear in a removal.
const (
	CodeAlive      finding.Code = "alive" // the request says that the node is dead, but it is not
	CodeUnfinished finding.Code = finding.CodeUnfinished
	CodeWindow     finding.Code = "window-closed"
	CodeBMC        finding.Code = "bmc-silent"
)

func finishRolloutHint(s advice.Subject) string {
	resume := advice.Resume.Of(s.Cluster)
	return resume.Inline() + " continues it, or ends it if the inventory no longer asks for it; " + resume.With("--exclude", s.Node).Inline() + " goes on without this node"
}

func reinstallInsteadHint(s advice.Subject) string {
	reinstall := advice.Install.Of(s.Cluster, s.Node).With("--reinstall", s.Node, "--until", "maintenance")
	return "omit --to-maintenance, or wipe its whole system disk with " + reinstall.Inline()
}

// removalChecks are the reasons not to remove a node that lie in its cluster. The preflight has those that lie in its
// machine. Each function returns what it found, or nothing.
var removalChecks = []struct {
	code   finding.Code
	blocks finding.Scope
	hint   advice.Hint
	found  func(r *Removal, s situation) string
}{
	{CodeUnfinished, finding.ScopeRun, finishRolloutHint, func(_ *Removal, s situation) string {
		return withPrefix("a rollout of the cluster is unfinished: ", s.unfinished)
	}},
	{CodeAlive, finding.ScopeRun, advice.Text("omit --dead: a node that is alive leaves the cluster by itself"), func(r *Removal, s situation) string {
		if !r.Dead || s.begun || s.System != observation.Silent || s.object == nil || !s.object.Ready {
			return ""
		}
		return "the node is unreachable, but not dead: Kubernetes receives heartbeats from its kubelet, and reports it as Ready"
	}},
	{finding.CodeKubernetesAPI, finding.ScopeRun, advice.Text("check the Kubernetes endpoint and the route to it"), func(_ *Removal, s situation) string {
		return withPrefix("the Kubernetes API does not respond: ", fault.Text(s.kubernetesErr))
	}},
	{finding.CodeServesAPI, finding.ScopeRun, advice.Text("first change the cluster endpoint to another address (cluster.controlPlane.endpoint)"), func(r *Removal, s situation) string {
		if r.options.APIHost == "" || r.options.APIHost != s.Address() || s.object == nil {
			return ""
		}
		return "provision reaches the Kubernetes API at its address, " + r.options.APIHost
	}},
	{codeNoMaintenance, finding.ScopeRun, reinstallInsteadHint, func(_ *Removal, s situation) string {
		return s.next.obstacle
	}},
	{codeStaticAddress, finding.ScopeRun, advice.Text("use --accept-dhcp if a DHCP server responds on one of its untagged links"), func(r *Removal, s situation) string {
		return losesAddress(s, !r.AcceptDHCP)
	}},
	{codeStaticAddress, finding.ScopeNote, advice.Text("provision looks for it at this address, at its ip, and in the leases of the built-in DHCP server"), func(r *Removal, s situation) string {
		return losesAddress(s, r.AcceptDHCP)
	}},
	{CodeBMC, finding.ScopeNote, advice.Text("make sure that the machine is off afterwards; to use its BMC, restore its file first"), func(r *Removal, s situation) string {
		if s.container() || r.node.File != "" {
			return ""
		}
		return "it has no file in the inventory, so its BMC is not used, and bmc.neverOff does not apply"
	}},
	{CodeBMC, finding.ScopeNote, advice.Text("make sure that the machine is off and stays off"), func(r *Removal, s situation) string {
		if s.container() || r.ToMaintenance || r.node.File == "" {
			return ""
		}
		return withPrefix("provision cannot verify that the machine is off: ", fault.Text(s.BMCErr))
	}},
}

// findings returns the reasons not to remove the node, including those why etcd cannot lose a member now (I13).
func (r *Removal) findings(s situation) []finding.Finding {
	found := []finding.Finding{}
	_, refusals := preflight.Check(s.Machine, r.action(), r.consent(s, s.disks.all))
	for _, refusal := range refusals {
		if refusal.Code == preflight.CodeEtcd && len(s.Etcd.Findings) > 0 {
			for _, f := range s.Etcd.Findings { // each has a code and a remedy of its own
				converted := finding.Find(finding.Code(f.Code), f.Node, "%s", f.Text)
				converted.Hint = cmp.Or(f.Hint, converted.Hint)
				found = append(found, converted.About(r.node.Cluster, ""))
			}
			continue
		}
		found = append(found, r.preflightFindings(refusal)...)
	}
	return append(found, slices.Concat(r.clusterFindings(s), r.diskNotes(s), r.strandedNotes(s))...)
}

// clusterFindings returns those that lie in the cluster, and not in the machine or in etcd.
func (r *Removal) clusterFindings(s situation) (found []finding.Finding) {
	subject := advice.Subject{Cluster: r.node.Cluster, Node: r.node.Name}
	for _, check := range removalChecks {
		if text := check.found(r, s); text != "" {
			found = append(found, finding.Finding{Code: check.code, Blocks: check.blocks, Node: r.node.Name, Text: text, Hint: check.hint.For(subject)})
		}
	}
	if s.drains() {
		for _, f := range rollout.DrainFindings(r.node.Name, s.budgets, s.unevictable) {
			if f.Blocks == finding.ScopeNode {
				f.Blocks = finding.ScopeRun // there is no other node to go on with
			}
			found = append(found, f)
		}
	}
	return found
}

// withPrefix puts a prefix before a text, unless the text is empty.
func withPrefix(prefix, text string) string {
	if text == "" {
		return ""
	}
	return prefix + text
}

// storageFindings shows what the loop will ask before it drains the node.
func (r *Removal) storageFindings(ctx context.Context, s situation) []finding.Finding {
	if s.object == nil {
		return nil
	}

	storage := guard.NewStorage(r.options.Kubernetes, r.options.Custom.ListChecks())
	now := storage.Read(ctx)

	var accepted map[string]int
	if r.u.Request.AcceptDegradedStorage {
		accepted = now.Extents()
	}

	// A removal that has cordoned the node may have caused the faults.
	return guard.StorageFindings(storage.Judge(ctx, now, accepted, []string{s.object.Name}), s.object.Ours)
}

// snapshotFindings is checkSnapshotStorage for the removal of a living node.
func (r *Removal) snapshotFindings(ctx context.Context, s situation) []finding.Finding {
	switch {
	case r.options.Snapshots == nil || s.Running.Role != rollout.ControlPlane && s.Etcd.Member != observation.Yes:
		return nil
	case r.NoSnapshot:
		return []finding.Finding{finding.Find(finding.CodeNoSnapshot, r.node.Name, "accepted risk (--no-snapshot): it is removed without an etcd snapshot")}
	}
	waived := r.RemovalRequest
	waived.NoSnapshot = true
	return r.u.StorageFindings(ctx, r.options, api.RemovalCommand(waived))
}
