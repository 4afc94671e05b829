package diagnosis

import "github.com/talos-provision/provision/provisioner/api"

// This file has the conditions under which a command accepts a node. Each follows the guards of that command, so that no
// step is offered that would be refused (I24).

// canSpare reports whether etcd keeps a healthy majority without a node that is down.
func (e examination) canSpare(n Node) bool {
	if !n.ControlPlane {
		return true
	}

	return e.Quorum == api.QuorumHeld && e.planes.all > 1 && e.planes.healthy == e.planes.all-1
}

// acceptsRemoval is for a node that is down. A removal needs the Kubernetes API, and leaves no etcd of one member.
func (e examination) acceptsRemoval(n Node) bool {
	servesAPI := e.Quorum == api.QuorumHeld && e.planes.healthy > 0
	leavesTwoMembers := !n.ControlPlane || e.planes.all > 2

	return servesAPI && leavesTwoMembers && e.canSpare(n) && !e.Restoring
}

// acceptsDeadRemoval is for `remove --dead`.
func (e examination) acceptsDeadRemoval(n Node) bool {
	return n.Reach == Silent && !n.Heartbeat && n.Swapped == "" && e.acceptsRemoval(n)
}

// canBoot reports whether a job can boot the node from the network.
func (n Node) canBoot() bool { return n.Install && n.BMC != "" }

// acceptsReinstall is for `install --reinstall` on a node that does not work.
func (e examination) acceptsReinstall(n Node) bool {
	return n.canBoot() && e.canSpare(n) && e.Quorum != api.QuorumLost && !e.Restoring
}

// acceptsNetworkBoot is for the `upgrade --method pxe` that brings the previous Talos back.
func (e examination) acceptsNetworkBoot(n Node) bool {
	isOn := n.Power == On || n.Reach == Maintenance
	hasNoSystem := n.Reach == Maintenance || !n.Heartbeat
	isOnlyControlPlane := n.ControlPlane && e.planes.all == 1

	return n.Fallback != "" && isOn && hasNoSystem && n.canBoot() && !n.NoNetworkBoot && (e.canSpare(n) || isOnlyControlPlane)
}

// acceptsPowerCycle is false for a node whose pods may still run.
func (n Node) acceptsPowerCycle() bool { return n.Power == On && !n.Heartbeat }
