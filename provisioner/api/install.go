package api

import (
	"fmt"
	"time"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// Check refuses a request without a cluster, or with an unknown goal.
func (r RunRequest) Check() error {
	if r.Cluster == "" {
		return errNoCluster()
	}
	if _, err := ParseGoal(r.Until); err != nil {
		return Invalid(fmt.Errorf("until: %w", err), "")
	}
	return nil
}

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
	Digest string `json:"digest"`
	Plan   Plan   `json:"plan"`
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
	Run        string       `json:"run"`
	Done       []store.Node `json:"done"`
	Failed     []store.Node `json:"failed"`
	Held       []store.Node `json:"held"`
	Unfinished []store.Node `json:"unfinished"`
	Skipped    []PlanNode   `json:"skipped"`
}
