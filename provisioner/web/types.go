package web

import (
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// RunRequest names the nodes of a run, and what to do with them. Nodes, Exclude and Reinstall are
// lists such as node-[01-03]. Selector is key=value.
type RunRequest struct {
	Cluster   string `json:"cluster"` // required
	Nodes     string `json:"nodes,omitempty"`
	Selector  string `json:"selector,omitempty"`
	Exclude   string `json:"exclude,omitempty"`
	Reinstall string `json:"reinstall,omitempty"`
	// AcceptDataLoss allows the reinstallation of control planes even if the data of the cluster may
	// be lost.
	AcceptDataLoss bool `json:"acceptDataLoss,omitempty"`
	// OutsideWindow allows the reinstallation of working nodes outside of the maintenance windows.
	OutsideWindow bool `json:"outsideWindow,omitempty"`
	// AcceptDegradedStorage accepts what replicated storage lacks now. A job still waits for whatever else is missing.
	AcceptDegradedStorage bool `json:"acceptDegradedStorage,omitempty"`
	// NoDrain reinstalls working nodes without cordon, drain and Kubernetes API.
	NoDrain bool `json:"noDrain,omitempty"`
	// EvictBarePods lets the drain of a working node evict pods without a controller.
	EvictBarePods bool `json:"evictBarePods,omitempty"`
	// DrainTimeout limits the drain of a working node, such as 15m. Empty means that of provision.yaml.
	DrainTimeout string `json:"drainTimeout,omitempty"`
	// WipeVolumes lists the user's volumes that may be lost, with commas between their names.
	WipeVolumes string `json:"wipeVolumes,omitempty"`
	// WipeDataDisks wipes all data disks of the nodes in Reinstall, with the method fast or zeroes.
	WipeDataDisks string `json:"wipeDataDisks,omitempty"`
	// AllAtOnce power cycles the machines that may be in use without trying one of them first.
	AllAtOnce bool `json:"allAtOnce,omitempty"`
	// Until is how far the run takes the nodes. If it is empty, each node has its own goal.
	Until string `json:"until,omitempty"`
	// MaxFailures is a number of nodes or a share, such as 3 or 10%. Empty means no limit.
	MaxFailures string `json:"maxFailures,omitempty"`
	// Bootstrap asks for the bootstrap steps of a running cluster, and for no node. Steps lists them, with commas between
	// their names. Empty means those that are not done.
	Bootstrap bool   `json:"bootstrap,omitempty"`
	Steps     string `json:"steps,omitempty"`
	// Digest names the confirmed plan. It is required to start a run, and a plan ignores it.
	Digest string `json:"digest,omitempty"`
}

// PlanAnswer is a plan and its digest.
type PlanAnswer struct {
	// Digest changes if the plan would do anything else.
	Digest string       `json:"digest"`
	Plan   install.Plan `json:"plan"`
}

// RunInfo is an active or finished run.
type RunInfo struct {
	ID      string    `json:"run"`
	Cluster string    `json:"cluster"`
	Started time.Time `json:"started"`
	// Finished is zero while the run is active.
	Finished time.Time `json:"finished,omitzero"`
	// Site is the site of the controllers that work on the run. It is empty without sites.
	Site string `json:"site,omitempty"`
	// Until and MaxFailures are those of the request.
	Until       string `json:"until,omitempty"`
	MaxFailures string `json:"maxFailures,omitempty"`
	// Stopped means that a person stopped the run.
	Stopped bool `json:"stopped,omitempty"`
	// By is who started the run.
	By string `json:"by,omitempty"`
	// Attended means that a command works on the run itself. When it ends, there is no daemon that
	// answers.
	Attended bool `json:"attended,omitempty"`
	// After is the number of the newest event before the run. Those of the run have greater numbers.
	After uint64 `json:"after"`
	// Nodes is the number of nodes, and States how many of them are in each state.
	Nodes  int            `json:"nodes"`
	States map[string]int `json:"states,omitempty"`
	// Error is why the run itself ended early, such as an interrupt. Failed nodes are in Summary.
	Error string `json:"error,omitempty"`
	// Summary is nil while the run is active.
	Summary *RunSummary `json:"summary,omitempty"`
}

// Planning is the progress of a plan that is being made.
type Planning struct {
	Cluster string `json:"cluster"`
	// Done is how many of the Total nodes have been checked.
	Done  int `json:"done"`
	Total int `json:"total"`
	// Slow are the nodes whose BMC delays the plan.
	Slow []string `json:"slow,omitempty"`
}

// RunSummary is the result of a run: install.Summary with the JSON of the API.
type RunSummary struct {
	Run        string             `json:"run"`
	Done       []store.Node       `json:"done"`
	Failed     []store.Node       `json:"failed"`
	Held       []store.Node       `json:"held"`
	Unfinished []store.Node       `json:"unfinished"`
	Skipped    []install.PlanNode `json:"skipped"`
}

// Event is an event with its number. A stream can be resumed from the number.
type Event struct {
	Seq uint64 `json:"seq"`
	store.Event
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
	// Looking means that a reload has been requested and has not ended yet.
	Looking bool `json:"looking,omitempty"`
	// Refused is nil if the newest generation is in use.
	Refused *Refusal `json:"refused,omitempty"`
	// Settings is nil unless the daemon's settings lag behind the repository's.
	Settings *SettingsDrift `json:"settings,omitempty"`
	// DaemonEntry is the line that names this daemon in the inventory's .daemons.yaml. Only the answer to a fetch has it.
	DaemonEntry string `json:"daemonEntry,omitempty"`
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

// StateCheck is the name of the Check that fails if the state cannot be reached or written.
const StateCheck = "state"

// Check is the result of one health check.
type Check struct {
	Name string `json:"name"`
	OK   bool   `json:"ok"`
	// Vital means that the process should be restarted if the check fails. Then /healthz fails as
	// well as /readyz.
	Vital bool `json:"vital,omitempty"`
	// Warns means that the check counts as passed, but that a person should look at it.
	Warns bool `json:"warns,omitempty"`
	// What describes the state in words.
	What string `json:"what,omitempty"`
}

// Health is the answer of /healthz and /readyz. OK agrees with the status code. Checks is empty for
// callers who may not read the API.
type Health struct {
	OK     bool    `json:"ok"`
	Checks []Check `json:"checks"`
}

// holdRequest is the body of a hold.
type holdRequest struct {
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

// RemovalRequest contains the flags of `provision remove`.
type RemovalRequest struct {
	Cluster string `json:"cluster"` // required
	Node    string `json:"node"`    // required
	// Dead means that the node does not come back, so that it is not asked to leave.
	Dead bool `json:"dead,omitempty"`
	// ToMaintenance wipes only the system volumes, and leaves the node running in maintenance mode.
	ToMaintenance bool `json:"toMaintenance,omitempty"`
	// AcceptDHCP allows that for a node whose static address is lost with its machine config.
	AcceptDHCP bool `json:"acceptDHCP,omitempty"`
	// AcceptDataLoss allows a removal that leaves a single copy of the cluster's data.
	AcceptDataLoss bool   `json:"acceptDataLoss,omitempty"`
	EvictBarePods  bool   `json:"evictBarePods,omitempty"`
	DrainTimeout   string `json:"drainTimeout,omitempty"`
	// WipeVolumes lists the user's volumes that may be lost, with commas between their names.
	WipeVolumes string `json:"wipeVolumes,omitempty"`
	// WipeDataDisks also wipes all data disks, with the method fast or zeroes. A start then requires Digest.
	WipeDataDisks string `json:"wipeDataDisks,omitempty"`
	// NoSnapshot removes a control plane without an etcd snapshot.
	NoSnapshot bool `json:"noSnapshot,omitempty"`
	// OutsideWindow allows the removal of a living node outside of the maintenance windows.
	OutsideWindow bool `json:"outsideWindow,omitempty"`
	// AcceptDegradedStorage accepts what replicated storage lacks now. A job still waits for whatever else is missing.
	AcceptDegradedStorage bool `json:"acceptDegradedStorage,omitempty"`
	// Digest names the confirmed plan. If it is given, the removal refuses to destroy anything else.
	Digest string `json:"digest,omitempty"`
}

// RemovalPlanAnswer is the plan of a removal.
type RemovalPlanAnswer struct {
	// Digest changes if the removal would destroy anything else.
	Digest string `json:"digest,omitempty"`
	// Plan has the format of `provision remove --dry-run -o json`.
	Plan map[string]any `json:"plan"`
}

// RemovalInfo is the newest removal of a node from a cluster that this daemon has begun.
type RemovalInfo struct {
	ID      string `json:"run"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	By      string `json:"by"`
	// After is the number of the newest event before the removal.
	After  uint64 `json:"after"`
	Active bool   `json:"active"`
	// Outcome is how it ended: done, failed or refused. It is empty if it was stopped.
	Outcome string `json:"outcome,omitempty"`
	Error   string `json:"error,omitempty"`
	// Remains is the line of the inventory that still installs the node.
	Remains string `json:"remains,omitempty"`
}
