package api

import (
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// NodeStatus is what is true of a node now. What its last job did is in its record.
type NodeStatus struct {
	Cluster string     `json:"cluster"`
	Node    string     `json:"node"`
	Health  NodeHealth `json:"health"`
	Sync    NodeSync   `json:"sync"`
}

// NodeHealth is the result of the daemon's newest probe of a node. A stale result is replaced by Unknown.
type NodeHealth struct {
	Status lifecycle.Health `json:"status"`
	// Reason is the stable name of why the node is not Healthy. Message and Hint are for people.
	Reason  string `json:"reason,omitempty"`
	Message string `json:"message,omitempty"`
	Hint    string `json:"hint,omitempty"`
	// Detail is the part of Message that is specific to this node.
	Detail string `json:"detail,omitempty"`
	// Restoring means that it is a failing control plane of a cluster with an unfinished etcd restore.
	Restoring bool `json:"restoring,omitempty"`
	// Checked is when the node was probed, and Since when it was first found Down or Degraded.
	Checked time.Time `json:"checked,omitzero"`
	Since   time.Time `json:"since,omitzero"`
	// Address is where it was probed.
	Address string `json:"address,omitempty"`
	// Member means that the node is known to belong to its cluster.
	Member bool `json:"member,omitempty"`
	// Held means that a person holds the node, which silences its events and alerts.
	Held bool `json:"held,omitempty"`
	// Power is On if Talos answers, and otherwise what the BMC reported at PowerSeen. It is empty if it is unknown.
	Power     string    `json:"power,omitempty"`
	PowerSeen time.Time `json:"powerSeen,omitzero"`
	// Role and the versions are what the node reported to this probe.
	Role              string `json:"role,omitempty"`
	TalosVersion      string `json:"talosVersion,omitempty"`
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	// Machine has the further facts from which the diagnosis of a member follows.
	Machine MachineFacts `json:"machine,omitzero"`
}

// ReasonNotProbed is the Reason of a node that this daemon does not probe, or has not probed yet.
const ReasonNotProbed = "NotProbed"

// ReasonRemoved is the Reason of a node that was removed from its cluster.
const ReasonRemoved = "Removed"

// Unprobed returns the status of a node that the daemon of a command has not asked.
func Unprobed(cluster, node string) NodeStatus {
	return NodeStatus{
		Cluster: cluster, Node: node,
		Health: NodeHealth{Status: lifecycle.HealthUnknown, Reason: ReasonNotProbed, Message: "it has not been probed yet"},
		Sync:   NodeSync{Status: SyncUnknown, Message: "it has not been compared yet"},
	}
}

// SyncStatus says whether a node runs what the inventory says.
type SyncStatus string

// The values of SyncStatus.
const (
	Synced      SyncStatus = "Synced"
	OutOfSync   SyncStatus = "OutOfSync"
	SyncPending SyncStatus = "Pending" // its config is stored, but some keys have had no effect yet (I21)
	SyncUnknown SyncStatus = "Unknown"
)

// NodeSync is a node's part of the newest Comparison. A stale result is replaced by Unknown.
type NodeSync struct {
	Status SyncStatus `json:"status"`
	// Message says what differs, or why that is unknown.
	Message string    `json:"message,omitempty"`
	Checked time.Time `json:"checked,omitzero"`
	// Changed means that the node has changed since the comparison, which no longer describes it.
	Changed bool `json:"changed,omitempty"`
}

// comparisonLifetime is a little more than two of the daemon's intervals between comparisons.
const comparisonLifetime = 35 * time.Minute

// Stale reports whether a comparison is too old to be shown as current.
func (c Comparison) Stale(now time.Time) bool { return now.Sub(c.Time) > comparisonLifetime }
