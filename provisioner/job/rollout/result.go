package rollout

import (
	"errors"
	"fmt"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// Run returns these errors to callers who act on them.
var (
	// ErrUnfinished means that an earlier run is unfinished. Nothing was done.
	ErrUnfinished = errors.New("a rollout of this cluster is unfinished")
	// ErrNothingToContinue means that there is no unfinished run. Nothing was done.
	ErrNothingToContinue = errors.New("there is no unfinished rollout of this cluster")
	// ErrParked means that the next nodes could not begin, for example because the cluster was not healthy.
	ErrParked = errors.New("the rollout cannot continue")
	// ErrFailed means that a node failed. No other node began after that.
	ErrFailed = errors.New("a node failed")
	// ErrHook means that the step "after" of a hook failed. It says nothing about the nodes.
	ErrHook = errors.New("a hook failed")
	// ErrWithdrawn means that nobody asks for the change any more. The nodes that were not changed stay as they are.
	ErrWithdrawn = errors.New("the change is no longer wanted")
	// ErrHeld means that some nodes were held. All others run the target.
	ErrHeld = errors.New("nodes were held")
)

// Result is how a run ended. Its JSON is stable.
type Result struct {
	Run     string `json:"run"`
	Cluster string `json:"cluster"`
	// Software is what was upgraded. Empty means Talos.
	Software Software        `json:"software,omitempty"`
	Target   release.Version `json:"target"`
	// Complete is true if the run succeeded.
	Complete bool `json:"complete"`
	// Nodes are those that the run began with, or held.
	Nodes []Record `json:"nodes"`
	// Findings are the reasons why the run did not begin, or did not continue.
	Findings []finding.Finding `json:"findings,omitempty"`
}

// parked is the error of a run that does not continue, with the reasons.
type parked struct {
	cluster string
	found   []finding.Finding
}

func (p *parked) Error() string {
	return fmt.Sprintf("cluster %s: %v: %s", p.cluster, ErrParked, textOf(p.found))
}
func (p *parked) Unwrap() error { return ErrParked }

// Parked returns the error of a run that does not continue.
func Parked(cluster string, found []finding.Finding) error { return &parked{cluster, found} }

// Cordoned names the nodes that this run has left cordoned.
func (r Result) Cordoned() []string {
	var names []string
	for _, n := range r.Nodes {
		if n.Cordoned {
			names = append(names, n.Node)
		}
	}
	return names
}
