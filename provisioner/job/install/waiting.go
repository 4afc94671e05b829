package install

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/talos"
)

// repeatInterval is how soon the same obstacle is told again, if a node goes back and forth.
const repeatInterval = time.Minute

// waiting is what the run has told about a node that has its config and is not Ready.
type waiting struct {
	node *node

	crashes  []talos.Crash // at its last answer
	failures []talos.Failure
	stall    talos.Stall
	// unregistered means that its kubelet has not reached Kubernetes, which no CNI would change.
	unregistered bool
	// nodeNotReady means that it has registered, and Kubernetes does not call it Ready.
	nodeNotReady bool
	// awaitsKubelet means that the bootstrap of etcd waits for its kubelet.
	awaitsKubelet bool
	// causesRead is when its logs were last searched.
	causesRead time.Time
	last       string
	told       map[string]time.Time
}

// tell stores an event if the node waits for something else than before. A stall and crashes come first,
// because they explain the rest.
func (w *waiting) tell(obstacle string) error {
	key, message := obstacle, "not Ready yet: "+obstacle
	switch {
	case w.stall.HasCause():
		key, message = w.stall.Describe(), "not Ready yet: "+w.stall.Describe()
	case len(w.crashes) > 0:
		key, message = w.crashKey(), w.crashText()
	case len(w.failures) > 0:
		key, message = w.failures[0].Source, message+"; "+w.failureText()
	}
	if key == w.last || time.Since(w.told[key]) < repeatInterval {
		return nil
	}
	if w.told == nil {
		w.told = map[string]time.Time{}
	}
	w.last, w.told[key] = key, time.Now()
	return w.node.tell(message)
}

// crashKey leaves out the lines from the logs, because their time stamps differ at each restart.
func (w *waiting) crashKey() string {
	var key strings.Builder
	for _, c := range w.crashes {
		reason, _, _ := strings.Cut(c.Message, "(last log")
		key.WriteString(c.Service + reason)
	}
	return key.String()
}

func (w *waiting) crashText() string {
	list := make([]string, 0, len(w.crashes))
	for _, c := range w.crashes {
		list = append(list, c.Service+" has crashed: "+c.Message)
	}
	return strings.Join(list, "; ")
}

func (w *waiting) failureText() string {
	list := make([]string, 0, len(w.failures))
	for _, f := range w.failures {
		list = append(list, f.String())
	}
	return strings.Join(list, "; ")
}

// withCrashes adds the stall, the crashes and the failing controllers to the reason of a failure.
func (w *waiting) withCrashes(reason string) string {
	return strings.Join(slices.DeleteFunc([]string{reason, w.stall.Describe(), w.crashText(), w.failureText()}, func(text string) bool { return text == "" }), "; ")
}

// readCauses returns the last errors of the node's static pods, kubelet or CNI, which Talos' own status lacks, or "".
func (jn *join) readCauses(ctx context.Context) string {
	jn.waiting.causesRead = time.Now()
	causes, _ := jn.node.admin.FailureCauses(ctx, jn.node.host()) // the wait is reported without them
	return strings.Join(append(causes, jn.readNetworkFaults(ctx)...), "; ")
}

// tellCauses explains a long wait. A node that starts well logs errors too, and so does one that waits for the bootstrap.
func (jn *join) tellCauses(ctx context.Context) error {
	n := jn.node

	isDue := time.Since(latest(n.snapshot().Since, jn.waiting.causesRead)) >= silenceInterval
	if !isDue || jn.etcd.obstacle != "" || n.env.active.clusterGrows(n.Cluster, silenceInterval) {
		return nil
	}
	causes := jn.readCauses(ctx)
	if causes == "" {
		return nil
	}
	return n.tell("not Ready yet: " + causes)
}
