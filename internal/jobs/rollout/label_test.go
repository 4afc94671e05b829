package rollout

import "testing"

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
