package condition_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

const (
	resumeProd  = "provision resume --cluster prod"
	reinstallN1 = "provision install --cluster prod --node n1 --reinstall n1"
)

var (
	healthyWorker = api.NodeHealth{Status: lifecycle.Healthy, Member: true}
	silentWorker  = api.NodeHealth{Status: lifecycle.Down, Reason: "NoAnswer", Member: true, Power: "On"}
)

// reinstalling returns the facts of a cluster whose reinstallation of n1 has given that node up a minute ago.
func reinstalling(failure store.Node, h api.NodeHealth, isEmptied bool) condition.Facts {
	f := ready()

	failure.Name = "n1"
	failure.Since = f.Now.Add(-time.Minute)
	h.Checked = f.Now

	f.Failures = []store.Node{failure}
	f.Nodes = []api.NodeStatus{{Node: "n1", Health: h}}
	f.Record.Open = []record.OpenJob{{
		Run: "i1", Kind: record.KindInstall, Nodes: "n1", Request: json.RawMessage("{}"), Targets: []record.Target{{Node: "n1", Emptied: isEmptied}},
	}}

	return f
}

func addFailedReboot(f *condition.Facts) {
	f.Rollout = api.UpgradeInfo{ID: "u1", Software: "reboot", Stopped: "a node failed", Nodes: []api.UpgradeNode{{Node: "n1", State: "Failed", Message: "gone"}}}
	f.Record.Open = append(f.Record.Open, record.OpenJob{Run: "u1", Kind: "reboot", Command: "provision reboot --cluster prod", Request: json.RawMessage("{}")})
}

func TestI16TheStepOfAFailedRebootNeverContinuesAWipe(t *testing.T) {
	t.Parallel()

	f := reinstalling(store.Node{Cause: string(api.CauseGuard)}, healthyWorker, false)
	addFailedReboot(&f)

	if c := condition.Of(f); c.Next != "provision reboot --cluster prod --continue" {
		t.Errorf("the next step is %q", c.Next)
	}
}

func TestI24AWipedMemberIsInstalledBeforeItsRebootGoesOn(t *testing.T) {
	t.Parallel()

	f := reinstalling(store.Node{}, silentWorker, true)
	addFailedReboot(&f)

	if c := condition.Of(f); c.Blockers[0].Run != "i1" || c.Next != resumeProd {
		t.Errorf("the first blocker is %+v", c.Blockers[0])
	}
}

// stuckInInstaller returns the facts of a cluster whose reinstalled n1 cannot pull its installer, and which is in the way of an upgrade of some nodes.
func stuckInInstaller(differing ...api.RolloutNode) condition.Facts {
	installing := api.NodeHealth{Status: lifecycle.Degraded, Member: true, Machine: api.MachineFacts{NeverReady: true}}

	f := reinstalling(store.Node{Cause: string(api.CauseNotInstalled)}, installing, true)
	f.Record.Open[0].Overtaken = true
	f.Record.Open[0].Command = reinstallN1

	neverReady := api.Obstacle{Code: string(finding.CodeNeverReady), Nodes: []string{"n1"}}
	f.Comparison.Rollouts = []api.Rollout{{Kind: "talos", Target: "v1.13.4", Automatic: true, Nodes: differing, Findings: []api.Obstacle{neverReady}}}

	return f
}

func TestI24AFailedInstallationHasTheOnlyStepForTheRolloutThatItBlocks(t *testing.T) {
	t.Parallel()

	c := condition.Of(stuckInInstaller(api.RolloutNode{Node: "n1"}))

	if len(c.Blockers) != 1 || c.Blockers[0].Cause != causes.InstallFailed || c.Next != reinstallN1 {
		t.Errorf("the blockers are %+v", c.Blockers)
	}
}

func TestAVersionThatTheOtherNodesRunIsNotBlamedForAFailedInstallation(t *testing.T) {
	t.Parallel()

	for differing, isBlamed := range map[string]bool{"n1": false, "n2": true} {
		b := condition.Of(stuckInInstaller(api.RolloutNode{Node: differing})).Blockers[0]

		isEdit := func(s advice.Step) bool { return s.String() == "" }
		if slices.ContainsFunc(b.Instead, isEdit) != isBlamed {
			t.Errorf("while %s lacks the version, the alternatives are %+v", differing, b.Instead)
		}
	}
}

func TestANodeThatHasComeBackBeforeItsWipeIsKept(t *testing.T) {
	t.Parallel()

	refused := reinstalling(store.Node{Cause: string(api.CauseConfigured)}, healthyWorker, false)
	interrupted := reinstalling(store.Node{}, healthyWorker, false)
	interrupted.Record.Open[0].Targets[0].Unseen = true

	for _, f := range []condition.Facts{refused, interrupted} {
		f.Record.Open[0].Command = reinstallN1
		c := condition.Of(f)

		if b := c.Blockers[0]; c.Next != resumeProd+" --abandon i1" || len(b.Instead) != 1 || b.Instead[0].String() != reinstallN1 {
			t.Errorf("the first blocker is %+v", b)
		}
	}
}

func TestI24ACrashOnAnotherControlPlaneComesBeforeAReinstallation(t *testing.T) {
	t.Parallel()

	for crashing, isFirst := range map[string]bool{"n2": true, "n1": false} {
		f := reinstalling(store.Node{}, healthyWorker, false)
		f.Health.Quorum = api.QuorumHeld
		f.Health.Findings = []api.HealthIssue{{Code: "not-running", Status: api.ClusterUnhealthy, Node: crashing, Subject: "kube-apiserver"}}

		if c := condition.Of(f); c.Blockers[0].Cause == causes.HealthRule != isFirst {
			t.Errorf("with a crash on %s, the blockers are %+v", crashing, c.Blockers)
		}
	}
}

func TestAFailureInTheFirmwareIsOnlyQuotedUntilAProbeKnowsBetter(t *testing.T) {
	t.Parallel()

	showing := func(stage bmcreport.Stage) api.NodeHealth {
		h := silentWorker
		h.Machine.NeverReady = true
		h.Machine.Report = &bmcreport.Reading{Stage: stage}

		return h
	}

	for name, tt := range map[string]struct {
		health api.NodeHealth
		want   causes.Cause
	}{
		"its BMC is silent":   {silentWorker, causes.InstallFailed},
		"it is still in POST": {showing(bmcreport.Halted), causes.InPOST},
		"its POST is over":    {showing(bmcreport.PastPOST), causes.JobUnfinished},
		"it responds":         {api.NodeHealth{Status: lifecycle.Degraded, Member: true}, causes.JobUnfinished},
	} {
		f := reinstalling(store.Node{Cause: string(api.CauseNoDHCP), InFirmware: true}, tt.health, true)

		if got := condition.Of(f).Blockers[0].Cause; got != tt.want {
			t.Errorf("%s: the cause is %s, want %s", name, got, tt.want)
		}
	}
}

func TestANodeThatIsStillBootingIsAwaitedBeforeAnyWipe(t *testing.T) {
	t.Parallel()

	booting := api.NodeHealth{Status: lifecycle.Degraded, Member: true}
	c := condition.Of(reinstalling(store.Node{Cause: string(api.CauseConfigured)}, booting, false))

	if step := c.Blockers[0].Step; step.Code != advice.StepWait {
		t.Errorf("the next step is %+v", step)
	}
}

func TestAFailedRebootWaitsForTheJobThatIsRunning(t *testing.T) {
	t.Parallel()

	f := ready()
	addFailedReboot(&f)
	f.Jobs = []api.Job{{Past: store.Past{ID: "i1"}, Active: true}}

	if step := condition.Of(f).Blockers[0].Step; step.Code != advice.StepWait {
		t.Errorf("the next step is %+v", step)
	}
}
