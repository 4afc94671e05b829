package kinds

import (
	"testing"

	"github.com/talos-provision/provision/internal/wording"
)

func TestALabelSaysWhatHappened(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ kind, state, message, label, countsAs string }{
		{"talos", "Cordoned", "cordoned", "Cordoned", "Cordoned"},
		{"talos", "Gated", "cordoning node-01", "Started", "Gated"},
		{"", "Held", "prod" + IsSuspended + "on request", "Suspended", "Held"},
		{"", "Held", "ada holds it: its backup is suspended for a week", "Held", "Held"},
		{"", "Pending", "prod" + WasResumed + "ada", "Resumed", "Pending"},
		{"removal", "Cordoned", NotCordoned, "Proceeding", "Cordoned"},
		{"talos", "Drained", "drained", "Drained", "Drained"},
		{"talos", "Drained", "installing", "Proceeding", "Cordoned"},
		{"reboot", "Drained", NotDrained, "Undrained", "Drained"},
		{"config", "Uncordoned", "the change is confirmed", "Verified", "Uncordoned"},
		{"config", "Upgraded", "", "Applied", "Upgraded"},
		{"config", "Pending", "waiting", "Pending", "Pending"},
		{"config", "Pending", EndedWithout, "Stopped", "Pending"},
		{"talos", "Pending", GivenBack + "it is excluded", "Stopped", "Pending"},
		{"removal", "Pending", Of("removal").Finished, "Removed", "Upgraded"},
	} {
		label := Of(c.kind).Label(c.state, c.message)
		if label != c.label || State(label) != c.countsAs {
			t.Errorf("%+v: the label is %s, and counts as %s", c, label, State(label))
		}
	}
}

// Released states have only these phrases, so another wording would relabel their records and events.
func TestThePhrasesThatStatesStoreKeepTheirValues(t *testing.T) {
	t.Parallel()
	for phrase, stored := range map[string]string{
		NotCordoned: "it is neither cordoned nor drained", wording.Drained: "drained", NotDrained: "its pods stay where they are", GivenBack: "unchanged: ",
		EndedWithout: "its rollout has ended early, and the node is in service", EndedHalfway: "its rollout has ended, but ",
		PullFailed: "an image cannot be pulled, so no further node is changed", RemovedBy: "removed from its cluster by ", leftCluster: "has left the cluster",
		IsSuspended: " is suspended ", WasResumed: " was resumed by ", NameWaitingCheck("prod"): "upgrade of prod",
	} {
		if phrase != stored {
			t.Errorf("%q has become %q", stored, phrase)
		}
	}
}
