package webhook

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// problemStates are the states of the nodes that a finished run lists as problems.
var problemStates = []string{string(lifecycle.Failed), string(lifecycle.Held)}

// Message is a message in FormatEvents.
type Message struct {
	// Type is node. followed by a state or a health in lower case, such as node.failed and node.down, or run.finished,
	// or one such as backup.failed.
	Type      string    `json:"type"`
	Timestamp time.Time `json:"timestamp"`
	// Data is an Event, or a Finished for run.finished.
	Data any `json:"data"`
}

// event is an event with its number.
type event struct {
	Seq uint64 `json:"seq"`
	store.Event
}

// finished is the result of a run.
type finished struct {
	Run      string    `json:"run"`
	Cluster  string    `json:"cluster"`
	Site     string    `json:"site,omitempty"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished"`
	// Nodes is the number of nodes in the run, and States the number of them in each final state.
	Nodes  int            `json:"nodes"`
	States map[string]int `json:"states"`
	// Problems are nodes that failed or were held, at most 20.
	Problems []Problem `json:"problems"`
}

// Problem is a node that failed or was held.
type Problem struct {
	Node  string `json:"node"`
	State string `json:"state"`
	Error string `json:"error,omitempty"`
	Hint  string `json:"hint,omitempty"`
	Cause string `json:"cause,omitempty"`
}

const maxProblems = 20

// item is a message: an event or the end of a run.
type item struct {
	event    *event
	finished *finished
	kind     string // of the event's job; only a chat needs it
}

func (i item) time() time.Time {
	if i.event != nil {
		return i.event.Time
	}
	return i.finished.Finished
}

// id identifies the content of the message. It stays the same if the message is repeated, and
// differs between states.
func (i item) id() string {
	if e := i.event; e != nil {
		return idOf(fmt.Sprint(e.Seq), e.Time.UTC().Format(time.RFC3339Nano), e.Run, e.Cluster, e.Node, e.State)
	}
	f := i.finished
	return idOf(f.Run, f.Cluster, f.Site, f.Finished.UTC().Format(time.RFC3339Nano))
}

func idOf(parts ...string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return "msg_" + hex.EncodeToString(sum[:16])
}

// body returns the message in FormatEvents.
func (i item) body() ([]byte, error) {
	m := Message{Type: "run.finished", Timestamp: i.time(), Data: i.finished}
	if i.event != nil {
		m.Type, m.Data = cmp.Or(backupTypes[i.event.State], "node."+strings.ToLower(news(i.event.Event))), i.event
	}
	raw, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("write a message: %w", err)
	}
	return raw, nil
}

// news returns the health or the state that an event leads to.
func news(e store.Event) string { return cmp.Or(e.Health, e.State) }

// wants reports whether a receiver gets an event. Only events that change the state or the health of a node are
// sent.
func (r Receiver) wants(e store.Event) bool {
	return (e.State != e.Previous || e.Health != "") && slices.Contains(r.States, news(e)) && r.wantsCluster(e.Cluster) &&
		(len(r.Causes) == 0 || e.Cause == "" || slices.Contains(r.Causes, e.Cause))
}

func (r Receiver) wantsCluster(cluster string) bool {
	return len(r.Clusters) == 0 || slices.Contains(r.Clusters, cluster)
}

// finishedOf derives the result of a run from the states of its nodes.
func finishedOf(run store.Run, nodes []store.Node) *finished {
	f := &finished{
		Run: run.ID, Cluster: run.Cluster, Site: run.Site, Started: run.Started, Finished: run.Finished,
		States: map[string]int{}, Problems: []Problem{},
	}
	for _, n := range nodes {
		if n.Run != run.ID {
			continue
		}
		f.Nodes++
		f.States[n.State]++
		if slices.Contains(problemStates, n.State) && len(f.Problems) < maxProblems {
			f.Problems = append(f.Problems, Problem{Node: n.Name, State: n.State, Error: n.Error, Hint: n.Hint, Cause: n.Cause})
		}
	}
	return f
}
