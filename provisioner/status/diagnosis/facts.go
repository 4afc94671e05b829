// Package diagnosis says why the machines of a cluster do not work, and what an operator does about that (I23, I24).
// It only computes. No guard may read a diagnosis, because its facts can be minutes old.
package diagnosis

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
)

// Facts are what is known about the members of a cluster. The zero value of each fact means that it is unknown.
type Facts struct {
	Cluster string
	Nodes   []Node
	Quorum  api.Quorum
	// HadEtcd means that the state has seen an etcd of the cluster.
	HadEtcd bool
	// NeedsBackupKey means that its snapshots are encrypted to backup.recipients.
	NeedsBackupKey bool
	// IsOfCommand means that no daemon runs.
	IsOfCommand bool
	// Restoring means that an etcd restore is unfinished, which decides about the control planes.
	Restoring bool
	// Waiting names the open job that cannot go on without the nodes that it Needs, such as "the upgrade to Talos v1.14.1".
	Waiting string
}

// Reach is what the last probe has found at the address of a node.
type Reach int

// The values of Reach.
const (
	// Unknown is also the value for a node that a running job is changing.
	Unknown Reach = iota
	Healthy
	// Unhealthy means that its Talos responds, and fails a health rule.
	Unhealthy
	Maintenance
	// Foreign means that a Talos of the cluster responds with the serials of another machine.
	Foreign
	Silent
	// Isolated means that no node of the whole site responds.
	Isolated
)

// Power is what a BMC has reported.
type Power int

// The values of Power.
const (
	PowerUnknown Power = iota
	On
	Off
)

// Job is what an open job has to do with a node.
type Job int

// The values of Job.
const (
	NoJob Job = iota
	// Needs means that the job cannot go on until the node works, and is not on hold.
	Needs
	// Owns means that the job has wiped the node or is removing it, so that only the job brings it further.
	Owns
)

// Node has the facts about a member.
type Node struct {
	Name  string
	Reach Reach
	Power Power
	// Detail is the error behind Reach, or the reason why Power is unknown.
	Detail string
	// Since is when it stopped working, and Seen when its BMC or the probe has last said so.
	Since, Seen time.Time
	// Hold is nil unless an operator holds it.
	Hold *Hold
	// StaleEtcd says which restore it has missed, or is "".
	StaleEtcd string
	Job       Job

	api.MachineFacts
}

// Hold keeps every job and every power command off a machine.
type Hold struct {
	By, Reason string
}

// Responds reports whether the node's own Talos has answered the last probe.
func (n Node) Responds() bool {
	return n.Reach == Healthy || n.Reach == Unhealthy || n.Reach == Maintenance
}

func (n Node) isSilent() bool { return n.Reach == Silent || n.Reach == Isolated }

func (n Node) isDown() bool {
	isAnotherNode := n.Reach == Foreign && !n.SameName

	return n.isSilent() || n.Reach == Maintenance || isAnotherNode
}

func (n Node) isMissingMember() bool { return n.ControlPlane && n.isDown() && n.StaleEtcd == "" }

// awaitsBootstrap reports whether the state has installed every control plane, and has never seen their etcd.
func (f Facts) awaitsBootstrap() bool {
	hasServed := func(n Node) bool { return n.ControlPlane && !n.NeverReady }

	isNew := f.countControlPlanes().all > 0 && !slices.ContainsFunc(f.Nodes, hasServed)

	return isNew && !f.HadEtcd && f.Quorum != api.QuorumHeld
}

// controlPlanes counts the members of etcd. A machine that has missed a restore is none.
type controlPlanes struct {
	all, healthy, down, held int
}

func (f Facts) countControlPlanes() (c controlPlanes) {
	for _, n := range f.Nodes {
		if !n.ControlPlane || n.StaleEtcd != "" {
			continue
		}

		c.all++

		if n.Reach == Healthy {
			c.healthy++
		}
		if n.isDown() {
			c.down++
		}
		if n.isDown() && n.Hold != nil {
			c.held++
		}
	}

	return c
}
