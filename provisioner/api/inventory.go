package api

import (
	"errors"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Check refuses a hold without a valid reason.
func (r HoldRequest) Check() error {
	reason := strings.TrimSpace(r.Reason)
	if reason == "" {
		return Invalid(errors.New("a hold needs a reason"), "specify --reason, so that others know why the node is on hold")
	}
	return checkReason(reason)
}

// InventoryInfo is the inventory in use, and the newer one if it was refused.
type InventoryInfo struct {
	// Source is a folder, or the URL of a remote without credentials.
	Source     string    `json:"source"`
	Generation string    `json:"generation"`
	Commit     *Commit   `json:"commit,omitempty"` // nil unless it comes from git
	Loaded     time.Time `json:"loaded"`
	Clusters   int       `json:"clusters"`
	Nodes      int       `json:"nodes"`
	Install    int       `json:"install"` // nodes that are marked install: true
	// UnchangedSince has the clusters whose inputs this commit has left alone, with the time at which those were loaded.
	UnchangedSince map[string]time.Time `json:"unchangedSince,omitempty"`
	// Looking means that a reload has been requested and has not ended yet.
	Looking bool `json:"looking,omitempty"`
	// Refused is nil if the newest generation is in use.
	Refused *Refusal `json:"refused,omitempty"`
	// Settings is nil unless the daemon's settings lag behind the repository's.
	Settings *SettingsDrift `json:"settings,omitempty"`
	// DaemonEntry is the line that names this daemon in the inventory's .daemons.yaml. Only the answer to a fetch has it.
	DaemonEntry string `json:"daemonEntry,omitempty"`
}

// LastChange returns the time before which a comparison of a cluster is outdated.
func (i InventoryInfo) LastChange(cluster string) time.Time {
	if since, found := i.UnchangedSince[cluster]; found {
		return since
	}

	return i.Loaded
}

// Commit is a commit in the inventory's repository.
type Commit struct {
	Hash    string    `json:"hash"`
	Author  string    `json:"author"`
	Subject string    `json:"subject"`
	Time    time.Time `json:"time"`
	// VerifiedBy is the key of the verified signature. It is empty if signatures are not required.
	VerifiedBy string `json:"verifiedBy,omitempty"`
}

// Refusal is a refused generation of the inventory, with the reason.
type Refusal struct {
	Generation string `json:"generation,omitempty"` // empty if it could not be fetched
	// Reason is a source.Reason, such as invalid, unsigned or unreachable.
	Reason   string              `json:"reason,omitempty"`
	Time     time.Time           `json:"time"`
	Error    string              `json:"error,omitempty"`
	Findings []inventory.Finding `json:"findings,omitempty"`
}

// HoldRequest is the body of a hold.
type HoldRequest struct {
	Reason string `json:"reason"` // required
}

// InventoryNode is a node in the inventory. It contains no secret (I9).
type InventoryNode struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	// File is the path of the node's file in the inventory.
	File         string `json:"file"`
	Install      bool   `json:"install"`
	IP           string `json:"ip,omitempty"`
	BMC          string `json:"bmc,omitempty"`    // address
	Outlet       string `json:"outlet,omitempty"` // the power driver with its parameters
	TalosVersion string `json:"talosVersion,omitempty"`
	SchematicID  string `json:"schematicID,omitempty"`
	// KubernetesVersion and TalosVersion are what the node should run.
	KubernetesVersion string            `json:"kubernetesVersion,omitempty"`
	Arch              string            `json:"arch"`
	SecureBoot        bool              `json:"secureBoot,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
	// Facts identify the machine.
	Facts identity.Facts `json:"facts,omitzero"`
}

// NodeDetail is everything that is known of a node. Unknown parts are nil.
type NodeDetail struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	// Inventory is nil if the node is no longer in the inventory.
	Inventory *InventoryNode `json:"inventory,omitempty"`
	// Record is nil if no run has worked on the node.
	Record *store.Node `json:"record,omitempty"`
	// Health and Sync are what is true now. They are nil if the node is no longer in the inventory.
	Health *NodeHealth `json:"health,omitempty"`
	Sync   *NodeSync   `json:"sync,omitempty"`
	// Boot is the last boot script, with what the machine sent when it asked for it.
	Boot *store.Boot `json:"boot,omitempty"`
	// Hold is nil unless the node is on hold.
	Hold *store.Hold `json:"hold,omitempty"`
	// StaleEtcd is nil unless its machine may have etcd data from before a restore.
	StaleEtcd *StaleMachine `json:"staleEtcd,omitempty"`
	// Conflict says why the node cannot be distinguished from others. It is empty if it can.
	Conflict string `json:"conflict,omitempty"`
	// Events are the newest 200 events of the node, the oldest first.
	Events []Event `json:"events"`
	// Condition is that of its cluster. Only `provision describe` sets it.
	Condition *Condition `json:"condition,omitempty"`
}

// Collision is a value that several nodes share, such as the serial of a chassis with four boards.
// It identifies none of them.
type Collision struct {
	Key   identity.Key `json:"key"`
	Value string       `json:"value"`
	// Nodes are the names of all these nodes, as cluster/name.
	Nodes []string `json:"nodes"`
	// Frozen are those that no other value distinguishes. No run touches them (I1).
	Frozen []string `json:"frozen,omitempty"`
}
