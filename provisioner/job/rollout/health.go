package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Package verdict says what is wrong with a cluster (I23). This file decides what that prevents.

// observation returns what package verdict judges.
func (s Survey) observation() verdict.Observation {
	o := verdict.Observation{Time: time.Now(), Etcd: s.Etcd, Nodes: make([]verdict.Node, 0, len(s.Machines))}
	for _, m := range s.Machines {
		o.Nodes = append(o.Nodes, m.observed())
	}
	return o
}

func (m Machine) observed() verdict.Node {
	n := verdict.Node{Name: m.Name, ControlPlane: m.Running.Role == ControlPlane, Installed: m.Installed, Fallback: m.FallbackHint, Talos: m.Running, Boot: m.Boot}
	n.Talos.Host, n.Object = m.Host, verdict.ObjectOf(m.Kubernetes)
	return n
}

func (m Machine) subjectIn(cluster string) advice.Subject {
	return advice.Subject{Cluster: cluster, Node: m.Name, Host: m.Host}
}

// fromVerdict gives findings their scope. A rollout has remedies of its own for some, such as --exclude.
func fromVerdict(found ...verdict.Finding) (all []finding.Finding) {
	for _, f := range found {
		code := finding.Code(f.Code)
		if f.Code == verdict.NoAccess || f.Code == verdict.Incomplete {
			code = finding.CodeUnreachable
		}
		converted := finding.Find(code, f.Node, "%s", f.Text)
		converted.Hint = cmp.Or(f.Hint, converted.Hint)
		all = append(all, converted)
	}
	return all
}

// healthFindings returns what concerns the whole cluster: etcd and its CAs.
func (p planner) healthFindings() (found []finding.Finding) {
	o := p.observation()
	o.Cluster = p.Cluster
	if len(p.controlPlanes()) > 0 {
		found = p.findEtcdProblems(p.Cluster, p.MaxRaftLag)
	}
	for i, f := range found {
		if f.Code == finding.CodeEtcdAlarm && p.Etcd.NoSpace() {
			found[i].Hint = o.NoSpaceHint()
		}
	}
	return append(found, fromVerdict(slices.DeleteFunc(o.Warnings(), func(f verdict.Finding) bool { return f.Subject == talos.ClientCertificate })...)...)
}

// checkConvergence finds what Talos has not carried out on a node. Its old kubelet or static pods only last until it boots, so
// it is neither rebooted nor upgraded. A config that needs no reboot may be the cure, and has try mode.
func checkConvergence(p planner, m Machine, n *PlanNode) []finding.Finding {
	kind := p.Software.kind()
	disrupts := len(n.Stops) > 0 && !m.Drift.Live
	found := verdict.Convergence(m.subjectIn(p.Cluster), m.blameRollout())
	all := fromVerdict(found...)
	for i, f := range found {
		all[i] = all[i].About(p.Cluster, m.Host)
		switch {
		case f.Status == verdict.Healthy, p.NoHealth, m.repair, p.NoDrain && f.Code == verdict.Diagnostic:
			all[i].Blocks = finding.ScopeNote
		case m.isNewAilment(f.Subject), f.Code == verdict.Diagnostic && !kind.Configures: // the next node would get the same
			all[i].Blocks = finding.ScopeRun
		case !disrupts:
			all[i].Blocks = finding.ScopeNote
		case f.Code == verdict.Retrying, kind.Version == kinds.KubernetesVersion: // all nodes move together
			all[i].Blocks = finding.ScopeRun
		case kind.Configures && len(p.Machines) > 1:
			all[i].Hint += repairAlone(p.Cluster, m)
		}
	}
	if disrupts && m.Running.Reached && m.Running.Err != nil && !m.repair && !p.NoHealth { // I14
		all = append(all, finding.Find(finding.CodeNotRunning, m.Name, "%v", m.Running.Err))
	}
	return all
}

// isNewAilment reports whether a node has had its turn in this rollout, and lacked an ailment before.
func (m Machine) isNewAilment(name string) bool {
	return m.Last.Node != "" && m.Last.State != lifecycle.Held && m.Last.State != lifecycle.Pending && !slices.Contains(m.Last.Inherited, name)
}

// blameRollout returns the node without the excuse of a survived boot for the failures that this rollout has brought.
func (m Machine) blameRollout() talos.Running {
	seen := m.Running
	seen.Failures = slices.Clone(seen.Failures)
	for i, f := range seen.Failures {
		seen.Failures[i].SinceBoot = f.SinceBoot && !m.isNewAilment(f.Source)
	}
	return seen
}

// ailments names the diagnostics of a node, and the controllers that have failed more than once for a reason of their own.
func ailments(seen talos.Running) (names []string) {
	for _, f := range seen.Failures {
		if f.BootTask || f.SinceBoot || f.Attempts > 1 && !f.Transient {
			names = append(names, f.Source)
		}
	}
	for _, d := range seen.Diagnostics {
		names = append(names, d.ID)
	}
	return names
}
