package probe

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
)

// findQuorum only calls it lost if every control plane is down, or has said that it knows no leader (I14).
func (c *cluster) findQuorum() api.Quorum {
	planes := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return !n.ControlPlane || !n.health.Member || n.Known.Stale != nil })

	switch {
	case slices.ContainsFunc(planes, (*node).hasLeader):
		return api.QuorumHeld
	case len(planes) == 0, slices.ContainsFunc(planes, func(n *node) bool { return !n.health.Status.Failing() }):
		return api.QuorumUnknown
	}

	return api.QuorumLost
}

// noteLostEtcd keeps an interrupted rollout from hiding a control plane that waits for an etcd which no other one has.
// Such a rollout cannot be resumed.
func (c *cluster) noteLostEtcd() {
	if slices.ContainsFunc(c.nodes, (*node).hasLeader) {
		return
	}

	for _, n := range c.nodes {
		if n.interrupted && n.isInRollout() && n.Answers() && n.Running.Etcd.Waiting {
			n.InJob = false
		}
	}
}

// presumeMembers is for an empty state. A control plane that is still being installed shows that its cluster is new.
func (c *cluster) presumeMembers() {
	waitsForOthers := func(n *node) bool { return n.ControlPlane && n.Answers() && n.Known.Installing == nil && !n.InJob }
	lacksQuorum := !c.Listed && slices.ContainsFunc(c.nodes, waitsForOthers) && !slices.ContainsFunc(c.nodes, (*node).hasLeader)

	for _, n := range c.nodes {
		n.presumed = lacksQuorum && n.ControlPlane && n.silent()
	}
}

func (n *node) hasLeader() bool { return n.cluster.HasLeader(&n.Member) }

// reportEtcd lets the state know of the etcd of a cluster that no job has worked on (I22).
func (p *Prober) reportEtcd() error {
	for _, c := range p.clusters {
		if p.SawEtcd == nil || c.sawEtcd || !slices.ContainsFunc(c.nodes, (*node).hasLeader) {
			continue
		}
		if err := p.SawEtcd(c.Name); err != nil {
			return err
		}
		c.sawEtcd = true
	}
	return nil
}
