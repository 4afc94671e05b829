package dashboard

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// sighting is a value that was true at a time. No page asks a machine, so the newest one counts.
type sighting struct {
	Value string
	Time  time.Time
}

func (s *sighting) see(value string, at time.Time) {
	if value != "" && (s.Value == "" || !at.Before(s.Time)) {
		*s = sighting{value, at}
	}
}

// machine is what jobs, comparisons and probes last saw of a node's machine.
type machine struct{ Power, role, talos, kubernetes sighting }

// seeMachines fills in the machine and the rollout of each node.
func (s *snapshot) seeMachines() {
	for i := range s.nodes {
		n := &s.nodes[i]
		r := n.record() // its Since may be that of a later rollout
		n.Power.see(strings.ToLower(r.Power), r.PowerSeen)
		n.role.see(r.Role, r.PowerSeen)
		n.talos.see(r.TalosVersion, r.PowerSeen)
	}
	for i := range s.upgrades {
		u := &s.upgrades[i]
		for _, told := range u.Nodes {
			if n := s.node(u.Cluster, told.Node); n != nil {
				n.seeRollout(u, told)
			}
		}
	}
	for _, c := range s.comparisons {
		for _, told := range c.Running {
			if n := s.node(c.Cluster, told.Node); n != nil {
				n.Power.see("on", c.Time)
				n.role.see(told.Role, c.Time)
				n.talos.see(told.TalosVersion, c.Time)
				n.kubernetes.see(told.KubernetesVersion, c.Time)
			}
		}
	}
}

func (n *nodeRow) seeRollout(u *api.UpgradeInfo, told api.UpgradeNode) {
	if n.record().Run == u.ID {
		n.Rollout = u
	}
	n.role.see(told.Role, told.Since)
	software := kinds.ByVersion(kinds.Of(u.Software), &n.talos, &n.kubernetes)
	switch {
	case software == nil: // it changes no version
	case told.State == string(lifecycle.Upgraded):
		software.see(told.Target, told.Since)
		n.Power.see("on", told.Since)
	default:
		software.see(told.From, u.Started)
	}
}

// node returns the row of a node, or nil.
func (s *snapshot) node(cluster, name string) *nodeRow {
	if i, found := slices.BinarySearchFunc(s.nodes, nodeRow{Cluster: cluster, Node: name}, byName); found {
		return &s.nodes[i]
	}
	return nil
}

// Role returns the role that the node was seen with, or else that of its label.
func (n nodeRow) Role() string { return cmp.Or(n.role.Value, n.listed().Labels["role"]) }

// Model returns the model that the BMC reported.
func (n nodeRow) Model() string { return n.record().Model }

// version is the version of a software on a node. Wanted is empty unless the inventory asks for another one.
type version struct{ Name, Runs, Wanted string }

// Versions returns the version of Talos, and that of Kubernetes once the node has told it.
func (n nodeRow) Versions() (all []version) {
	add := func(name, runs, wanted string) {
		if strings.TrimPrefix(wanted, "v") == strings.TrimPrefix(runs, "v") {
			wanted = ""
		}
		all = append(all, version{name, runs, wanted})
	}
	if wanted := n.listed().TalosVersion; n.talos.Value != "" || wanted != "" {
		add("Talos", n.talos.Value, wanted)
	}
	if n.kubernetes.Value != "" {
		add("K8s", n.kubernetes.Value, n.listed().KubernetesVersion)
	}
	return all
}

// toInstall reports whether the node is marked for installation, and no run has taken it to its goal.
func (n nodeRow) toInstall() bool {
	r := n.record()
	switch state := lifecycle.State(r.State); {
	case !n.listed().Install || n.Rollout != nil:
		return false
	case n.Record == nil:
		return n.talos.Value == "" && !n.Health.Member // otherwise it was adopted
	case state.GivenUp():
		return r.Cause != "" && r.Cause != string(api.CauseConfigured)
	default:
		return state.Standing() != lifecycle.Done && !install.Ended(*r, api.Goal(r.Goal))
	}
}
