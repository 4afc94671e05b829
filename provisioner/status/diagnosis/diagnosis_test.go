package diagnosis_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/causes"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/diagnosis"
	"github.com/talos-provision/provision/provisioner/talos"
)

type node = diagnosis.Node

var (
	hold = &diagnosis.Hold{By: "alice"}

	healthy     = node{Reach: diagnosis.Healthy, Power: diagnosis.On}
	unhealthy   = node{Reach: diagnosis.Unhealthy, Power: diagnosis.On}
	off         = node{Reach: diagnosis.Silent, Power: diagnosis.Off}
	silent      = node{Reach: diagnosis.Silent, Power: diagnosis.On}
	maintenance = node{Reach: diagnosis.Maintenance}
	heldAndDown = node{Reach: diagnosis.Silent, Hold: hold}
	stale       = node{Reach: diagnosis.Silent, Power: diagnosis.Off, StaleEtcd: "it has missed a restore"}

	firewalled  = node{Reach: diagnosis.Silent, Power: diagnosis.On, Heartbeat: true}
	withoutAPID = node{Reach: diagnosis.Silent, Power: diagnosis.On, Heartbeat: true, PortClosed: true}

	rekeyed = node{Reach: diagnosis.Silent, Pinned: true, BMCKey: "the BMC's key has changed"}
	refused = node{Reach: diagnosis.Isolated, BMCLogin: "the BMC has rejected the user root"}
	oldMAC  = node{Reach: diagnosis.Silent, Power: diagnosis.On, Starting: true, OldMACs: []string{"0c:c4:7a:00:00:01"}}

	inPOST   = reporting(bmcreport.Reading{Stage: bmcreport.InPOST})
	halted   = reporting(bmcreport.Reading{Stage: bmcreport.InPOST, Faults: []bmcreport.Fault{{Severity: bmcreport.Critical, Part: "DIMM A1"}}})
	updating = reporting(bmcreport.Reading{Stage: bmcreport.InPOST, Update: "BIOS"})
	atVolume = stalling(talos.Stall{Volumes: []talos.StalledVolume{{ID: "/dev/sdb-1", StopsBoot: true}}})
	atClock  = stalling(talos.Stall{Clock: "time is not synced with time.cloudflare.com"})
	atPull   = stalling(talos.Stall{Pull: talos.StalledPull{Service: "kubelet", Image: "kubelet:v1", GaveUp: true}})

	// states has every value of each fact that decides about a step.
	states = []node{
		healthy, unhealthy, off, silent, maintenance, heldAndDown, stale, inPOST, updating, atVolume, atClock, atPull, firewalled, withoutAPID,
		rekeyed, refused, oldMAC,
		{},
		{Reach: diagnosis.Silent},
		{Reach: diagnosis.Isolated, Power: diagnosis.On},
		{Reach: diagnosis.Silent, Power: diagnosis.On, MachineFacts: api.MachineFacts{Starting: true}},
		{Reach: diagnosis.Silent, Power: diagnosis.On, MachineFacts: api.MachineFacts{Fallback: "v1.13.9"}},
		{Reach: diagnosis.Silent, Power: diagnosis.Off, MachineFacts: api.MachineFacts{WipedBy: "r1"}},
		{Reach: diagnosis.Silent, Power: diagnosis.Off, Job: diagnosis.Owns},
		{Reach: diagnosis.Foreign, MachineFacts: api.MachineFacts{SameName: true}},
		{Reach: diagnosis.Silent, Power: diagnosis.Off, MachineFacts: api.MachineFacts{Swapped: "it has another serial"}},
		{Reach: diagnosis.Foreign, Hold: hold, MachineFacts: api.MachineFacts{SameName: true}},
		{Reach: diagnosis.Healthy, Power: diagnosis.On, Hold: hold, Job: diagnosis.Needs},
	}
)

func reporting(r bmcreport.Reading) node {
	return node{Reach: diagnosis.Silent, Power: diagnosis.On, MachineFacts: api.MachineFacts{Report: &r}}
}

func stalling(s talos.Stall) node {
	return node{Reach: diagnosis.Unhealthy, Power: diagnosis.On, MachineFacts: api.MachineFacts{Stall: &s}}
}

func runsEtcd(n node) bool {
	return n.ControlPlane && n.StaleEtcd == "" && slices.Contains([]diagnosis.Reach{diagnosis.Healthy, diagnosis.Foreign}, n.Reach)
}

func isVoter(n node) bool { return n.ControlPlane && n.StaleEtcd == "" }

// describeCluster makes the first three nodes control planes, and gives etcd a leader if most of its members run.
func describeCluster(nodes ...node) diagnosis.Facts {
	f := diagnosis.Facts{Cluster: "prod", Nodes: nodes, Quorum: api.QuorumLost}
	var voters, running int

	for i := range f.Nodes {
		n := &f.Nodes[i]
		n.Name = fmt.Sprint("n", i+1)
		n.ControlPlane = i < 3
		n.Install = true
		n.BMC = "bmc-" + n.Name

		if isVoter(*n) {
			voters++
		}
		if runsEtcd(*n) {
			running++
		}
	}

	if 2*running > voters {
		f.Quorum = api.QuorumHeld
	}

	return f
}

// observeEtcd returns what the guards would find out about the member of a node.
func observeEtcd(f diagnosis.Facts, n node) observation.Etcd {
	if !isVoter(n) {
		return observation.Etcd{Member: observation.No}
	}

	etcd := verdict.Etcd{Status: map[string]verdict.EtcdStatus{}}
	leader := uint64(slices.IndexFunc(f.Nodes, runsEtcd) + 1)

	var others []string
	for i, other := range f.Nodes {
		if !isVoter(other) {
			continue
		}

		id := uint64(i + 1)
		etcd.Members = append(etcd.Members, talos.Member{ID: id, Hostname: other.Name})

		if other.Name != n.Name {
			others = append(others, other.Name)
			etcd.Status[other.Name] = verdict.EtcdStatus{MemberStatus: talos.MemberStatus{MemberID: id, Leader: leader}}
		}
		if other.Name != n.Name && !runsEtcd(other) {
			etcd.Status[other.Name] = verdict.EtcdStatus{Err: errors.New("no answer")}
		}
	}

	spare := verdict.SpareOf(others, etcd, func(m talos.Member) bool { return m.Hostname == n.Name }, verdict.MaxRaftLag)

	return observation.Etcd{Member: observation.Yes, Last: len(others) == 0, Left: spare.Left, Findings: spare.Findings}
}

func observeMachine(f diagnosis.Facts, n node) *observation.Machine {
	m := &observation.Machine{System: observation.Configured, Role: observation.Worker, Etcd: observeEtcd(f, n)}
	m.Known.ConfiguredBy = "r0"
	m.BMC.PowerState = bmc.On
	m.Conflict = n.Swapped

	if n.ControlPlane {
		m.Role = observation.ControlPlane
	}
	if n.Hold != nil {
		m.Known.Hold = &store.Hold{}
	}
	if n.StaleEtcd != "" {
		m.Known.Stale = &record.StaleMember{}
	}

	switch n.Reach {
	case diagnosis.Silent, diagnosis.Isolated:
		m.System = observation.Silent
	case diagnosis.Maintenance:
		m.System = observation.Maintenance
	case diagnosis.Foreign:
		m.Conflict = "it is another machine"
	default:
	}

	if n.Power == diagnosis.Off {
		m.BMC.PowerState = bmc.Off
	}
	if n.Power == diagnosis.PowerUnknown && m.System == observation.Silent {
		m.BMCErr = errors.New("no answer")
	}

	return m
}

// findRefusal asks the guards of a command, and returns "" if they accept it.
func findRefusal(f diagnosis.Facts, c advice.Command, n node) string {
	var (
		action  preflight.Action
		consent preflight.Consent
	)

	switch {
	case c.Verb == advice.PowerOn, c.Verb == advice.PowerCycle:
		action = preflight.Manual | preflight.Start
	case c.Verb == advice.Remove && (f.Quorum != api.QuorumHeld || n.Heartbeat):
		return "the Kubernetes API is down, or reports the Node as Ready"
	case c.Verb == advice.Remove:
		action = preflight.Remove
		consent.Dead = slices.Contains(c.Flags, "--dead")
	case c.Verb == advice.Upgrade:
		action = preflight.Reboot
		consent.Begun = true
	case c.Verb == advice.Install && slices.Contains(c.Flags, "--reinstall"):
		action = preflight.Reinstall
	case c.Verb == advice.Install:
		action = preflight.Install
	case c.Verb == advice.Release && n.Hold == nil:
		return "it is not on hold"
	default:
		return ""
	}

	if _, refusals := preflight.Check(observeMachine(f, n), action, consent); refusals != nil {
		return refusals[0].Text
	}

	return ""
}

func destroysData(s advice.Step) bool {
	return s.Runs(advice.Remove) || s.Runs(advice.Install) && slices.Contains(s.Command.Flags, "--reinstall")
}

func checkSteps(t *testing.T, f diagnosis.Facts, d diagnosis.Diagnosis) {
	t.Helper()

	steps := append([]advice.Step{d.Next}, d.Instead...)
	for i, step := range steps {
		if step.Command == nil {
			continue
		}

		for _, n := range f.Nodes {
			if !slices.Contains(step.Command.Nodes, n.Name) {
				continue
			}
			if refusal := findRefusal(f, *step.Command, n); refusal != "" {
				t.Fatalf("%s offers `%s`, but %s: %+v", d.Cause, step, refusal, f)
			}
		}

		if i > 0 && destroysData(steps[i-1]) && !destroysData(step) {
			t.Fatalf("%s offers `%s` before `%s`", d.Cause, steps[i-1], step)
		}
	}

	hasNoDataToKeep := d.Cause == causes.StaleEtcd || d.Cause == causes.Wiped
	if d.Next.Code == "" || destroysData(d.Next) && !hasNoDataToKeep {
		t.Fatalf("the next step of %s is %+v", d.Cause, d.Next)
	}
}

func TestI24EveryOfferedStepPassesTheGuardsOfItsCommand(t *testing.T) {
	t.Parallel()

	count := len(states)
	found := map[causes.Cause]bool{}

	for i := range 2 * count * count * count * count {
		f := describeCluster(states[i%count], states[i/count%count], states[i/count/count%count], states[i/count/count/count%count])
		f.Restoring = i >= count*count*count*count

		var named []string
		for _, d := range diagnosis.Diagnose(f) {
			checkSteps(t, f, d)
			found[d.Cause] = true
			named = append(named, d.Nodes...)
		}

		if len(slices.Compact(slices.Sorted(slices.Values(named)))) != len(named) {
			t.Fatalf("a node has two causes: %+v", f)
		}
	}

	for _, cause := range causes.All() {
		if cause.IsOfMachines() && cause != causes.OtherMachine && !found[cause] {
			t.Errorf("no combination has the cause %s", cause)
		}
	}
}

func TestI24TheFirstCauseIsTheOneThatTheOthersDependOn(t *testing.T) {
	t.Parallel()

	type answer struct {
		Cause   causes.Cause
		Next    string
		Instead []advice.Verb
	}

	for name, c := range map[string]struct {
		nodes []node
		want  answer
	}{
		"a worker is off": {
			[]node{healthy, healthy, healthy, off},
			answer{causes.PoweredOff, "provision bmc power on --cluster prod --node n4", []advice.Verb{advice.Hold, advice.Remove}},
		},
		"two control planes are off": {
			[]node{unhealthy, off, off, healthy},
			answer{causes.PoweredOff, "provision bmc power on --cluster prod --node 'n[2-3]'", []advice.Verb{advice.Restore}},
		},
		"a control plane is held for a repair": {
			[]node{healthy, heldAndDown, healthy, healthy},
			answer{causes.OnHold, "provision release n2 --cluster prod", []advice.Verb{advice.Discover}},
		},
		"a repair does not hide an outage": {
			[]node{healthy, healthy, off, heldAndDown},
			answer{causes.PoweredOff, "provision bmc power on --cluster prod --node n3", []advice.Verb{advice.Hold, advice.Remove}},
		},
		"only held control planes can bring the quorum back": {
			[]node{unhealthy, heldAndDown, heldAndDown, off},
			answer{causes.HoldBlocksQuorum, "provision release 'n[2-3]' --cluster prod", []advice.Verb{advice.Discover}},
		},
		"a dead control plane beside a held one": {
			[]node{unhealthy, silent, heldAndDown, healthy},
			answer{causes.NoResponse, "provision console n2 --cluster prod", []advice.Verb{advice.PowerCycle, advice.Release}},
		},
		"a worker has booted without its disk": {
			[]node{healthy, healthy, healthy, maintenance},
			answer{causes.NoConfig, "provision install --cluster prod --node n4", []advice.Verb{advice.Remove}},
		},
		"all control planes have lost their disks": {
			[]node{maintenance, maintenance, maintenance, healthy},
			answer{causes.NoQuorum, "provision cluster health prod --timeout 10m", []advice.Verb{advice.ConfigApply, advice.Restore}},
		},
		"a silent worker does not hide a lost quorum": {
			[]node{unhealthy, unhealthy, unhealthy, {Reach: diagnosis.Silent}},
			answer{causes.NoQuorum, "provision cluster health prod --timeout 10m", []advice.Verb{advice.ConfigApply, advice.Restore}},
		},
		"a Ready worker whose port is closed is awaited": {
			[]node{healthy, healthy, healthy, withoutAPID},
			answer{causes.TalosUnreachable, "provision cluster health prod --timeout 10m", []advice.Verb{advice.Console}},
		},
		"a Ready worker whose packets are dropped is not awaited": {
			[]node{healthy, healthy, healthy, firewalled},
			answer{causes.TalosUnreachable, "provision cluster health prod", nil},
		},
		"a worker whose port is closed does not hide one behind a firewall": {
			[]node{healthy, healthy, healthy, withoutAPID, firewalled},
			answer{causes.TalosUnreachable, "provision cluster health prod", nil},
		},
		"a control plane that has missed a restore stays off": {
			[]node{healthy, healthy, stale, healthy},
			answer{causes.StaleEtcd, "provision install --cluster prod --node n3 --reinstall n3", nil},
		},
		"the BMCs of a silent site have new keys": {
			[]node{rekeyed, rekeyed, rekeyed, {Reach: diagnosis.Isolated, BMCKey: rekeyed.BMCKey}},
			answer{causes.BMCKey, "provision inventory discover --cluster prod --node 'n[1-4]' --pin --write", []advice.Verb{advice.Restore}},
		},
		"the BMCs of a silent site reject the password": {
			[]node{refused, refused, refused, {Reach: diagnosis.Isolated}},
			answer{causes.BMCLogin, "provision cluster health prod", []advice.Verb{advice.Reload, advice.Restore}},
		},
		"a pinned node has a new mainboard": {
			[]node{healthy, {Reach: diagnosis.Silent, Hold: hold, Pinned: true, Swapped: "it has another UUID"}, healthy, healthy},
			answer{causes.NewHardware, "provision inventory discover --cluster prod --node n2 --pin --write", nil},
		},
		"a node with an old MAC is not awaited": {
			[]node{healthy, oldMAC, healthy, healthy},
			answer{causes.OldMAC, "provision console n2 --cluster prod", []advice.Verb{advice.Install}},
		},
		"a worker is in its self-test": {
			[]node{healthy, healthy, healthy, inPOST},
			answer{causes.InPOST, "provision cluster health prod --timeout 10m", []advice.Verb{advice.Console, advice.PowerCycle, advice.Remove}},
		},
		"a power outage in the log does not stop a self-test": {
			[]node{healthy, healthy, healthy, reporting(bmcreport.Reading{Stage: bmcreport.InPOST, Log: []bmcreport.Entry{{Severity: bmcreport.Critical}}})},
			answer{causes.InPOST, "provision cluster health prod --timeout 10m", []advice.Verb{advice.Console, advice.PowerCycle, advice.Remove}},
		},
		"a failed DIMM gets no power cycle and no reinstallation": {
			[]node{healthy, healthy, healthy, halted},
			answer{causes.InPOST, "provision console n4 --cluster prod", []advice.Verb{advice.Hold, advice.Remove}},
		},
		"a firmware update is awaited": {
			[]node{healthy, healthy, healthy, updating},
			answer{causes.FirmwareUpdate, "provision cluster health prod --timeout 10m", []advice.Verb{advice.Console, advice.PowerCycle}},
		},
		"failed volumes explain a lost quorum": {
			[]node{unhealthy, atVolume, atVolume, healthy},
			answer{causes.VolumeFailed, "provision cluster health prod", []advice.Verb{advice.ConfigApply}},
		},
		"a clock that is not in sync explains a lost quorum": {
			[]node{unhealthy, atClock, atClock, healthy},
			answer{causes.NoTimeSync, "provision config apply --cluster prod", []advice.Verb{advice.Health}},
		},
		"a worker has given up its image": {
			[]node{healthy, healthy, healthy, atPull},
			answer{causes.PullFailed, "provision bmc power cycle --cluster prod --node n4", []advice.Verb{advice.ConfigApply}},
		},
		"another machine has the address": {
			[]node{healthy, healthy, healthy, {Reach: diagnosis.Foreign}},
			answer{causes.OtherMachine, "provision cluster health prod", nil},
		},
	} {
		first := diagnosis.Diagnose(describeCluster(c.nodes...))[0]

		got := answer{Cause: first.Cause, Next: first.Next.String()}
		for _, step := range first.Instead {
			if step.Command != nil {
				got.Instead = append(got.Instead, step.Command.Verb)
			}
		}

		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestAnEtcdThatHasNeverStartedIsBootstrappedAndNeverRestored(t *testing.T) {
	t.Parallel()

	waiting := unhealthy
	waiting.AwaitsEtcd = true

	for name, c := range map[string]struct {
		third   node
		hadEtcd bool
		want    advice.Verb
	}{
		"all wait":             {waiting, false, advice.Install},
		"one runs its etcd":    {unhealthy, false, advice.Health},
		"the state knows etcd": {waiting, true, advice.Health},
	} {
		f := describeCluster(waiting, waiting, c.third)
		f.HadEtcd = c.hadEtcd

		if got := diagnosis.Diagnose(f)[0].Next.Command.Verb; got != c.want {
			t.Errorf("%s: the next command is %v", name, got)
		}
	}

	unborn := off
	unborn.NeverReady = true

	if instead := diagnosis.Diagnose(describeCluster(unborn, unborn, unborn))[0].Instead; len(instead) > 0 {
		t.Errorf("a new cluster that is off is offered %v", instead)
	}
}

func TestI24TheAdvisedRestoreHasTheFlagsThatItNeeds(t *testing.T) {
	t.Parallel()

	for want, c := range map[string]struct {
		third    node
		needsKey bool
	}{
		"provision cluster restore prod":                 {off, false},
		"provision cluster restore prod --lost n3":       {silent, false},
		"provision cluster restore prod --identity FILE": {off, true},
	} {
		f := describeCluster(unhealthy, off, c.third)
		f.NeedsBackupKey = c.needsKey

		instead := diagnosis.Diagnose(f)[0].Instead
		if !slices.ContainsFunc(instead, func(s advice.Step) bool { return s.String() == want }) {
			t.Errorf("want %s among %v", want, instead)
		}
	}
}
