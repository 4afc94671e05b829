package kinds

import (
	"cmp"
	"strings"

	"github.com/talos-provision/provision/internal/wording"
)

// The stored node states whose labels depend on the kind.
const (
	upgrading = "Upgrading"
	upgraded  = "Upgraded"
)

// These begin the messages of a node that enters a stored state without what its name says.
const (
	NotCordoned  = "it is neither cordoned nor drained"
	NotDrained   = "its pods stay where they are"
	GivenBack    = "unchanged: "
	EndedWithout = "its rollout has ended early, and the node is in service"
	EndedHalfway = "its rollout has ended, but "
	PullFailed   = "an image cannot be pulled, so no further node is changed"
	RemovedBy    = "removed from its cluster by "
	leftCluster  = "has left the cluster"
)

// These follow the name of a cluster in the messages about it.
const (
	IsSuspended = " is suspended "
	WasResumed  = " was resumed by "
)

// outcomes name what has happened in a stored state. The states are a released format, so only the message tells.
var outcomes = []struct{ state, messagePrefix, label string }{
	{"Gated", "", "Started"},
	{"Cordoned", NotCordoned, "Proceeding"},
	{"Drained", NotDrained, "Undrained"},
	{"Drained", wording.Drained, "Drained"},
	{"Drained", "", "Proceeding"},  // a later message does not tell whether the drain was skipped
	{"Uncordoned", "", "Verified"}, // also a node that was never cordoned gets here
	{"Pending", GivenBack, "Stopped"},
	{"Pending", EndedWithout, "Stopped"},
	{"Pending", EndedHalfway, "Stopped"},
	{"Pending", PullFailed, "Stopped"},
	{"Pending", leftCluster, "Removed"},
	{"Pending", RemovedBy, "Removed"},
	{"Pending", WasResumed, "Resumed"},
	{"Held", IsSuspended, "Suspended"},
}

// HasLabels reports whether the label of a stored node state depends on the kind.
func HasLabels(state string) bool { return state == upgrading || state == upgraded }

// Label returns the word that people see for a stored node state with its message. Every kind stores the states of an upgrade.
func (k Kind) Label(state, message string) string {
	switch state {
	case upgrading:
		return cmp.Or(k.Upgrading, state)
	case upgraded:
		return cmp.Or(k.Upgraded, state)
	}
	afterName := strings.TrimLeftFunc(message, func(r rune) bool { return r != ' ' })
	for _, o := range outcomes {
		if o.state == state && (strings.HasPrefix(message, o.messagePrefix) || strings.HasPrefix(afterName, o.messagePrefix)) {
			return o.label
		}
	}
	return state
}

// State returns the stored state that a label counts as.
func State(label string) string {
	for i := range Kinds {
		switch label {
		case "":
		case Kinds[i].Upgrading:
			return upgrading
		case Kinds[i].Upgraded:
			return upgraded
		}
	}
	for _, o := range outcomes {
		if o.label == label {
			return o.state
		}
	}
	return label
}

// waitingCheck begins the name of a check of /readyz, which monitors may match.
const waitingCheck = "upgrade of "

// NameWaitingCheck returns the name of the check that warns of a cluster's waiting rollout.
func NameWaitingCheck(cluster string) string { return waitingCheck + cluster }

// IsWaitingCheck reports whether NameWaitingCheck has made a name.
func IsWaitingCheck(name string) bool { return strings.HasPrefix(name, waitingCheck) }

// CodeImageNotFound is the code of the obstacle of a waiting rollout whose image the registry does not have.
const CodeImageNotFound = "image-not-found"
