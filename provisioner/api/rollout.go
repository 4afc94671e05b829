package api

import (
	"cmp"
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/state/kinds"
)

// Check refuses a request without a cluster.
func (r UpgradeRequest) Check() error {
	if r.Cluster == "" {
		return errNoCluster()
	}
	return nil
}

// FromInventory as the version of Kubernetes in a request means the version in the inventory.
const FromInventory = "inventory"

// UpgradeRequest contains the flags of `provision upgrade`. Durations look like 15m. If one is
// empty, the configured one applies.
type UpgradeRequest struct {
	Cluster  string `json:"cluster"` // required
	Nodes    string `json:"nodes,omitempty"`
	Selector string `json:"selector,omitempty"`
	Exclude  string `json:"exclude,omitempty"`
	// To is the version of Talos. If it is empty, it is that of the inventory, or of the upgrade to
	// continue.
	To string `json:"to,omitempty"`
	// ToKubernetes upgrades Kubernetes to this version instead of Talos. "inventory" means the
	// version in the inventory. KubernetesVersion is not a target: it is the current version, if no
	// API can tell it.
	ToKubernetes      string `json:"toKubernetes,omitempty"`
	Method            string `json:"method,omitempty"`
	API               string `json:"api,omitempty"`
	MaxUnavailable    string `json:"maxUnavailable,omitempty"`
	Canary            string `json:"canary,omitempty"`
	Order             string `json:"order,omitempty"`
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	Stops             bool   `json:"stops,omitempty"`
	NoDrain           bool   `json:"noDrain,omitempty"`
	EvictBarePods     bool   `json:"evictBarePods,omitempty"`
	KeepEmptyDir      bool   `json:"keepEmptyDir,omitempty"`
	NoHealth          bool   `json:"noHealth,omitempty"`
	SingleNode        bool   `json:"singleNode,omitempty"`
	BMCRescue         bool   `json:"bmcRescue,omitempty"`
	PowerCycle        bool   `json:"powerCycle,omitempty"`
	// Reboot reboots the nodes instead of upgrading them.
	Reboot bool `json:"reboot,omitempty"`
	// Defrag defragments the members of etcd instead.
	Defrag bool `json:"defrag,omitempty"`
	// Config changes the machine configs of the nodes instead. Retry also sends one that a node has undone before.
	Config bool `json:"config,omitempty"`
	Retry  bool `json:"retry,omitempty"`
	// AllowBreaking names the breaking changes of machine configs that are accepted, separated by commas.
	AllowBreaking string `json:"allowBreaking,omitempty"`
	// Downgrade allows a version of Talos that is older than what runs.
	Downgrade bool `json:"downgrade,omitempty"`
	// Manifests is prune, apply or skip, for an upgrade of Kubernetes or a change of configs.
	Manifests string `json:"manifests,omitempty"`
	// NoSnapshot changes control planes without an etcd snapshot.
	NoSnapshot bool `json:"noSnapshot,omitempty"`
	// OutsideWindow allows work outside of the maintenance windows.
	OutsideWindow bool `json:"outsideWindow,omitempty"`
	// AcceptDegradedStorage accepts what replicated storage lacks now. A job still waits for whatever else is missing.
	AcceptDegradedStorage bool `json:"acceptDegradedStorage,omitempty"`
	// Continue continues an unfinished upgrade.
	Continue       bool   `json:"continue,omitempty"`
	GateTimeout    string `json:"gateTimeout,omitempty"`
	PullTimeout    string `json:"pullTimeout,omitempty"`
	DrainTimeout   string `json:"drainTimeout,omitempty"`
	InstallTimeout string `json:"installTimeout,omitempty"`
	RebootTimeout  string `json:"rebootTimeout,omitempty"`
	VerifyTimeout  string `json:"verifyTimeout,omitempty"`
	TryTimeout     string `json:"tryTimeout,omitempty"`
	// Digest names the confirmed plan. It is required to start an upgrade, and a plan ignores it.
	Digest string `json:"digest,omitempty"`
}

// Kind returns the kind of rollout that the request names, as UpgradeInfo.Software does. It refuses two kinds.
func (r UpgradeRequest) Kind() (string, error) {
	var named []string
	for _, k := range []struct {
		kind  string
		named bool
	}{{"reboot", r.Reboot}, {"defrag", r.Defrag}, {"config", r.Config}, {"kubernetes", r.ToKubernetes != ""}, {"", r.To != ""}} {
		if k.named {
			named = append(named, k.kind)
		}
	}
	if len(named) > 1 {
		return named[0], Invalid(fmt.Errorf("one request cannot be both the %s and the %s: omit --to or --kubernetes, and run one after the other", kinds.Of(named[0]).Noun, kinds.Of(named[1]).Noun), "")
	}
	return cmp.Or(named...), nil
}

// UpgradePlanAnswer is the plan of an upgrade and its digest.
type UpgradePlanAnswer struct {
	// Digest changes if the plan would do anything else.
	Digest string `json:"digest"`
	// Approved means that the plan changes nothing beyond the approved plan of the cluster's last rollout.
	Approved bool `json:"approved,omitempty"`
	// Plan has the format of `provision upgrade --dry-run -o json`.
	Plan map[string]any `json:"plan"`
}

// The outcomes of an upgrade.
const (
	UpgradeDone    = "done"
	UpgradeFailed  = "failed"
	UpgradeRefused = "refused" // it did not begin or continue, for safety
)

// UpgradeInfo is the newest rolling upgrade of a cluster.
type UpgradeInfo struct {
	ID      string `json:"run"`
	Cluster string `json:"cluster"`
	// Software is kubernetes, config, reboot or defrag, or empty for Talos.
	Software string `json:"software,omitempty"`
	Target   string `json:"target"`
	// Stops are the versions through which an active upgrade goes. The last one is the target.
	Stops    []string  `json:"stops,omitempty"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished,omitzero"`
	// Active means that this daemon works on the upgrade.
	Active bool `json:"active,omitempty"`
	// By is who started the upgrade. It is only known if this daemon began it.
	By string `json:"by,omitempty"`
	// After is the number of the newest event before the upgrade. 0 means unknown.
	After uint64 `json:"after,omitempty"`
	// Stopped says why the upgrade stopped early. It is empty for an active or finished one.
	Stopped string `json:"stopped,omitempty"`
	// Waits is what the daemon waits for before it continues the upgrade by itself. Until is when it
	// checks again, such as when the next maintenance window opens.
	Waits string    `json:"waits,omitempty"`
	Until time.Time `json:"until,omitzero"`
	// NeedsResume means that the daemon waits to start another rollout, and does not continue this unfinished one.
	NeedsResume bool `json:"needsResume,omitempty"`
	// Blocked is the problem for whose end it waits. It is empty if it only waits for a maintenance window.
	Blocked string `json:"blocked,omitempty"`
	// Obstacles are the findings behind Blocked, if it comes from the plan.
	Obstacles []Obstacle `json:"obstacles,omitempty"`
	// Request is what was asked for. It is only known if this daemon has worked on the upgrade, or will.
	Request *UpgradeRequest `json:"request,omitempty"`
	// Outcome is how the work of this daemon ended: done, failed or refused. Error and Findings say
	// why.
	Outcome  string        `json:"outcome,omitempty"`
	Error    string        `json:"error,omitempty"`
	Findings []string      `json:"findings,omitempty"`
	Nodes    []UpgradeNode `json:"nodes"`
	// Withdrawn means that this work has stopped because the change is no longer wanted.
	Withdrawn bool `json:"withdrawn,omitempty"`
	// Progress also counts the nodes that wait for their first turn, which Nodes omits.
	Progress RolloutProgress `json:"progress,omitzero"`
	// Abandoned is only in the answer to abandoning the upgrade. It has the format of
	// `provision upgrade --abandon -o json`.
	Abandoned map[string]any `json:"abandoned,omitempty"`
}

// IsStopped reports whether the rollout is unfinished, and only an operator or a commit can end that.
func (u UpgradeInfo) IsStopped() bool {
	return !u.Active && u.Finished.IsZero() && (u.NeedsResume || u.Stopped != "" && u.Waits == "")
}

// UpgradeNode is a node of an upgrade.
type UpgradeNode struct {
	Node  string `json:"node"`
	Role  string `json:"role,omitempty"`
	State string `json:"state"`
	From  string `json:"from,omitempty"`
	// Target is the next version. With several stops, it is not always the last one.
	Target  string    `json:"target,omitempty"`
	Since   time.Time `json:"since"`
	Message string    `json:"message,omitempty"`
	Error   string    `json:"error,omitempty"`
	Hint    string    `json:"hint,omitempty"`
	// Cordoned means that the node is still cordoned, or may be. KubernetesName is the name of its
	// Node object.
	Cordoned       bool   `json:"cordoned,omitempty"`
	KubernetesName string `json:"kubernetesName,omitempty"`
	// Fallback is the version of Talos that it ran before, from the end of its installer until its turn has ended well.
	Fallback string `json:"fallback,omitempty"`
	// Recovers means that its turn boots it from the network, because an earlier upgrade has lost it.
	Recovers bool `json:"recovers,omitempty"`
}
