package rollout

import (
	"slices"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// adoptOptions applies the options of this process to the tasks that an earlier one has planned and begun. It returns an
// error if an option cannot take effect. It stores nothing.
func (r *Runner) adoptOptions(s Survey, begun []*node) error {
	var found []finding.Finding
	for _, n := range begun {
		switch record := &n.record; {
		case r.o.NoDrain && record.Cordoned:
			found = append(found, finding.Find(finding.CodeNeedsUncordon, record.Node, "this rollout has cordoned it, and cannot uncordon it with --no-drain"))
		case r.o.NoDrain:
			record.KubernetesName = ""
		}
		if i := slices.IndexFunc(s.Machines, func(m Machine) bool { return m.Name == n.record.Node }); i >= 0 && n.willInstall() {
			found = append(found, n.adoptInstallOptions(s.Machines[i])...)
		}
	}
	if len(found) > 0 {
		return Parked(r.o.Cluster, found)
	}
	return nil
}

// willInstall reports whether the task resumes before its installation of Talos. One that was ordered must be followed up
// with the API that ordered it.
func (n *node) willInstall() bool {
	r := n.record
	if r.State == lifecycle.Failed {
		if r.State, r.Step = r.FailedIn, r.FailedStep; remedies[r.Verdict].resume == lifecycle.Drained {
			r.State, r.Step, r.NetBooted = lifecycle.Drained, "", false
		}
	}
	return n.r.o.Software.kind().Version == kinds.TalosVersion && !r.applied()
}

// adoptInstallOptions applies --api and --method with the checks that a plan makes for them.
func (n *node) adoptInstallOptions(m Machine) (found []finding.Finding) {
	p, planned := planner{Options: n.r.o}, PlanNode{Version: n.record.From, Stops: []release.Version{n.record.Target}}
	if m.Running.Reached { // after a failed network boot, only another one brings it back
		found = checkNetBoot(p, m, &planned)
	}
	if p.API == "" || p.API == n.record.API {
		return found
	}
	found = append(found, blocking(checkAPI(p, m, &planned), finding.ScopeNode)...)
	if n.record.API = planned.API; planned.API == talos.Lifecycle && (!m.Running.Reached || m.DetailsErr != nil) {
		found = append(found, finding.Find(finding.CodeDetailsUnknown, m.Name, "it does not report its kernel arguments, which --api %s might drop", talos.Lifecycle))
	}
	return found
}

// change returns what carries out the task of the node.
func (n *node) change() ManifestStep {
	if n.r.o.SkipManifests && n.record.Component == ComponentManifests {
		return skippedManifests{}
	}
	return n.r.kind
}
