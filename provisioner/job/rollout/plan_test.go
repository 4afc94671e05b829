package rollout_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/talos"
)

// goodSurvey is a cluster that nothing speaks against. cp-2 leads.
func goodSurvey(controlPlanes, workers int, running string) rollout.Survey {
	s := rollout.Survey{Kubernetes: "v1.34.1", Etcd: verdict.Etcd{Status: map[string]verdict.EtcdStatus{}}}
	for i := range controlPlanes + workers {
		name, role := fmt.Sprintf("cp-%d", i+1), rollout.ControlPlane
		if i >= controlPlanes {
			name, role = fmt.Sprintf("w-%d", i-controlPlanes+1), rollout.Worker
		}
		m := rollout.Machine{Member: rollout.Member{Name: name, Host: fmt.Sprintf("10.0.0.%d", i+1)}}
		m.Running = talos.Running{
			Host: m.Host, State: talos.Configured, Reached: true, Version: running, Stage: "running", Ready: true, Role: role,
			Schematic: schematicA, BootID: "boot-" + name, Facts: identity.Facts{UUID: "uuid-" + name}, SystemDisk: "/dev/sda",
		}
		m.Details.SecureBootKnown = true
		m.Kubernetes = &workloads.KubernetesNode{Name: name, Addresses: []string{m.Host}, Kubelet: "v1.34.1", Ready: true}
		s.Machines = append(s.Machines, m)
		if role == rollout.ControlPlane {
			id := uint64(i + 1)
			s.Etcd.Members = append(s.Etcd.Members, talos.Member{ID: id, Hostname: name})
			s.Etcd.Status[name] = verdict.EtcdStatus{MemberStatus: talos.MemberStatus{MemberID: id, Leader: 2, RaftIndex: 7000 + id}}
		}
	}
	if controlPlanes == 1 {
		s.Etcd.Status["cp-1"] = verdict.EtcdStatus{MemberStatus: talos.MemberStatus{MemberID: 1, Leader: 1}}
	}
	return s
}

func TestI14ANodeThatBootsIsNotKnownToRunAnotherSchematic(t *testing.T) {
	t.Parallel()
	for stage, differs := range map[string]bool{"booting": false, "running": true} {
		s := goodSurvey(3, 1, "v1.13.4")
		m := &s.Machines[3]
		m.Schematic, m.Running.Schematic, m.Running.Stage = schematicA, "", stage
		plan := rollout.MakePlan(rollout.Options{Cluster: "prod", Target: release.Version{Major: 1, Minor: 13, Patch: 4}}, s)
		if differing, unknown := plan.Differing(), cluster.Uncompared(plan); (len(differing) > 0) != differs || (len(unknown) > 0) == differs {
			t.Errorf("%s: %v differ, and %v are unknown", stage, differing, unknown)
		}
	}
}

// thirdMember changes what cp-3 tells of etcd.
func thirdMember(s rollout.Survey, change func(*verdict.EtcdStatus)) {
	v := s.Etcd.Status["cp-3"]
	change(&v)
	s.Etcd.Status["cp-3"] = v
}

// refusals: one thing wrong each with a cluster of three control planes and two
// workers, of which w-1 is machine 3, and the finding that it makes.
var refusals = []struct {
	code   finding.Code
	blocks finding.Scope
	node   string
	spoil  func(*rollout.Options, *rollout.Survey)
}{
	{finding.CodeHeld, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { // and switched off
		s.Machines[3].Held, s.Machines[3].Running = "mei holds it: fans", talos.Running{Role: rollout.Worker, Err: errors.New("no route to host")}
	}},
	{finding.CodeUnreachable, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { // home-operations/tuppr#410
		s.Machines[3].Running = talos.Running{Role: rollout.Worker, Err: errors.New("no route to host")}
	}},
	{finding.CodeKernelArgsFatal, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Details.ExtraKernelArgs = []string{"talos.experimental.wipe=system"}
	}},
	{finding.CodeRunsFromNetwork, finding.ScopeNote, "w-1", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Running.Cmdline, s.Machines[3].Running.SystemDisk = "initrd=initramfs.xz", "/dev/sda"
	}},
	{finding.CodeFailing, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Running.Failures = []talos.Failure{{Source: kubeletSpec, Attempts: 3}}
	}},
	{finding.CodeRetrying, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Running.Failures = []talos.Failure{{Source: kubeletSpec, Attempts: 3, Outdated: true}}
	}},
	{finding.CodeDiagnostic, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Running.Diagnostics = []talos.Diagnostic{{ID: "kubelet-csr"}}
	}},
	{finding.CodeEtcdSize, finding.ScopeNote, "cp-3", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[2].Running.EtcdQuota = 1000
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.DBSize = 810 })
	}},
	{finding.CodeExpires, finding.ScopeNote, "", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[0].Running.Certificates = []talos.Certificate{{Name: "etcd CA", NotAfter: time.Now().AddDate(0, 0, 7)}}
	}},
	{finding.CodeExpired, finding.ScopeNote, "", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[0].Running.Certificates = []talos.Certificate{{Name: "etcd CA", NotAfter: time.Now().AddDate(0, 0, -7)}}
	}},
	{finding.CodeContainer, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Container = true }},
	{finding.CodeMaintenance, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Running = talos.Running{State: talos.Maintenance, WrongPKI: true, Err: talos.ErrInMaintenance}
	}},
	{finding.CodeWrongCluster, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Running = talos.Running{State: talos.Configured, WrongPKI: true, Err: talos.ErrWrongPKI}
	}},
	{finding.CodeAddressShared, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { // siderolabs/talos#11830
		s.Machines[3].Host = s.Machines[0].Host
	}},
	{finding.CodeRoleUnknown, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Role = "" }},
	{finding.CodeVersionUnknown, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Version = "" }},
	{finding.CodeNotRunning, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Stage = "booting" }},
	{finding.CodeNotRunning, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Ready = false }},
	{finding.CodeNeverReady, finding.ScopeNote, "w-1", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Installing = true
		s.Machines[3].Running.Ready = false
		s.Machines[3].Running.Kubernetes.Ready = false
	}},
	{finding.CodeDetailsUnknown, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].DetailsErr = talos.ErrNotAuthorized }},
	{finding.CodeDetailsUnknown, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.BootID = "" }},
	{finding.CodePath, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Version = "v1.11.3" }},
	{finding.CodePatchFirst, finding.ScopeNote, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Version = "v1.12.3" }},
	{finding.CodePathUnknown, finding.ScopeRun, "w-1", func(o *rollout.Options, s *rollout.Survey) {
		o.Stops, o.Releases, s.Machines[3].Running.Version = true, []release.Version{{Major: 1, Minor: 13, Patch: 9}}, "v1.11.3"
	}},
	{finding.CodeReleasesBuiltIn, finding.ScopeNote, "", func(o *rollout.Options, s *rollout.Survey) {
		o.Stops, s.Machines[3].Running.Version = true, "v1.11.3"
	}},
	{finding.CodeReleasesKept, finding.ScopeNote, "", func(o *rollout.Options, s *rollout.Survey) {
		o.Releases, o.ReleasesKept = []release.Version{{Major: 1, Minor: 12, Patch: 12}}, time.Date(2026, 11, 3, 9, 0, 0, 0, time.UTC)
		o.Stops, s.Machines[3].Running.Version = true, "v1.11.3"
	}},
	{finding.CodeDowngrade, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Version = "v1.14.1" }}, // siderolabs/omni#509
	{finding.CodeIncompatible, finding.ScopeRun, "w-1", func(o *rollout.Options, _ *rollout.Survey) {
		o.Target, o.Downgrade = release.Version{Major: 1, Minor: 11, Patch: 6}, true
	}},
	{finding.CodeKubernetes, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Kubernetes.Kubelet = "v1.30.9" }},
	{finding.CodeKubernetes, finding.ScopeRun, "cp-1", func(_ *rollout.Options, s *rollout.Survey) { s.Kubernetes = "v1.37.0" }},
	{finding.CodeKubernetesUnsure, finding.ScopeRun, "w-1", func(o *rollout.Options, s *rollout.Survey) {
		o.NoDrain, s.Kubernetes, s.Machines[3].Kubernetes = true, "", nil
	}},
	{finding.CodeKubernetesAPI, finding.ScopeRun, "", func(_ *rollout.Options, s *rollout.Survey) { s.KubernetesErr = errors.New("refused") }},
	{finding.CodeSchematic, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Running.Schematic = "" }}, // home-operations/tuppr#478
	{finding.CodeSchematicChanges, finding.ScopeNote, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Schematic = schematicB }},
	{finding.CodeSecureBootSwitch, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].SecureBoot = true }}, // siderolabs/talos#9245
	{finding.CodeSecureBootSwitch, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Details.SecureBoot = true }},
	{finding.CodeUnbooted, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Details.DefaultEntry = "Talos-v1.13.6.efi" }},
	{finding.CodeSecureBootUnsure, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Details.SecureBootKnown = false }},
	{finding.CodeKernelArgs, finding.ScopeNote, "w-1", func(_ *rollout.Options, s *rollout.Survey) { // siderolabs/talos#13967
		s.Machines[3].Details.ExtraKernelArgs = []string{"net.ifnames=0"}
	}},
	{finding.CodeKernelArgsDrop, finding.ScopeNode, "w-1", func(o *rollout.Options, s *rollout.Survey) { // siderolabs/talos#13967
		o.API, s.Machines[3].Details.ExtraKernelArgs = talos.Lifecycle, []string{"net.ifnames=0"}
	}},
	{finding.CodeConfigRefused, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { // devantler-tech/platform#2099
		s.Machines[3].Details.ExtraKernelArgs, s.Machines[3].Details.GrubUseUKICmdline = []string{"net.ifnames=0"}, true
	}},
	{finding.CodeEtcdImage, finding.ScopeRun, "cp-1", func(o *rollout.Options, s *rollout.Survey) {
		o.Target, s.Machines[0].Details.EtcdImage = release.Version{Major: 1, Minor: 14, Patch: 1}, "registry.k8s.io/etcd:v3.5.21@sha256:00"
	}},
	{finding.CodeEtcdDowngrade, finding.ScopeRun, "cp-1", func(o *rollout.Options, s *rollout.Survey) {
		o.Downgrade, s.Machines[0].Running.Version = true, "v1.14.1"
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.StorageVersion = "3.7.0" })
	}},
	{finding.CodeNetBoot, finding.ScopeNode, "w-1", func(o *rollout.Options, _ *rollout.Survey) {
		o.NetBoot = noNetBoot{"w-1", errors.New("it has no BMC")}
	}},
	{finding.CodeNetBoot, finding.ScopeNode, "w-1", func(o *rollout.Options, s *rollout.Survey) {
		o.NetBoot, s.Machines[3].Running.SystemDisk = noNetBoot{}, ""
	}},
	{finding.CodeEtcdUnreachable, finding.ScopeRun, "", func(_ *rollout.Options, s *rollout.Survey) { s.Etcd.Err = errors.New("no quorum") }},
	{finding.CodeEtcdUnreachable, finding.ScopeRun, "cp-3", func(_ *rollout.Options, s *rollout.Survey) {
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.Err = errors.New("refused") })
	}},
	{finding.CodeEtcdMembers, finding.ScopeRun, "", func(_ *rollout.Options, s *rollout.Survey) { // siderolabs/talos#8759
		s.Etcd.Members = append(s.Etcd.Members, talos.Member{ID: 9, Hostname: "left-over"})
	}},
	{finding.CodeEtcdMembers, finding.ScopeRun, "", func(_ *rollout.Options, s *rollout.Survey) { s.Etcd.Members = s.Etcd.Members[:2] }}, // siderolabs/talos#5794
	{finding.CodeEtcdMembers, finding.ScopeRun, "cp-3", func(_ *rollout.Options, s *rollout.Survey) {
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.MemberID = 77 })
	}},
	{finding.CodeEtcdTwo, finding.ScopeRun, "", func(_ *rollout.Options, s *rollout.Survey) { *s = goodSurvey(2, 1, "v1.13.4") }},
	{finding.CodeEtcdLearner, finding.ScopeRun, "cp-3", func(_ *rollout.Options, s *rollout.Survey) { s.Etcd.Members[2].Learner = true }}, // siderolabs/talos#9153
	{finding.CodeEtcdLearner, finding.ScopeRun, "cp-3", func(_ *rollout.Options, s *rollout.Survey) {
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.Learner = true })
	}},
	{finding.CodeEtcdAlarm, finding.ScopeRun, "cp-3", func(_ *rollout.Options, s *rollout.Survey) {
		s.Etcd.Alarms = []talos.Alarm{{MemberID: 3, Type: "NOSPACE"}}
	}},
	{finding.CodeEtcdErrors, finding.ScopeRun, "cp-3", func(_ *rollout.Options, s *rollout.Survey) {
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.Errors = []string{"memory"} })
	}},
	{finding.CodeEtcdNoLeader, finding.ScopeRun, "cp-3", func(_ *rollout.Options, s *rollout.Survey) {
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.Leader = 0 })
	}},
	{finding.CodeEtcdLeaders, finding.ScopeRun, "", func(_ *rollout.Options, s *rollout.Survey) {
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.Leader = 3 })
	}},
	{finding.CodeEtcdLag, finding.ScopeRun, "cp-3", func(_ *rollout.Options, s *rollout.Survey) {
		thirdMember(*s, func(v *verdict.EtcdStatus) { v.RaftIndex = 5000 })
	}},
	{finding.CodeNotRegistered, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Kubernetes = nil }},
	{finding.CodeNotReady, finding.ScopeRun, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Kubernetes.Ready = false }},
	{finding.CodeNodeDoubled, finding.ScopeNote, "w-1", func(_ *rollout.Options, s *rollout.Survey) { // siderolabs/talos#10760
		s.Strangers = []workloads.KubernetesNode{{Name: "old-name", Addresses: []string{s.Machines[3].Host}}}
	}},
	{finding.CodeNodeForeign, finding.ScopeNote, "", func(_ *rollout.Options, s *rollout.Survey) {
		s.Strangers = []workloads.KubernetesNode{{Name: "cloud-1"}}
	}},
	{finding.CodeCordoned, finding.ScopeNote, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Kubernetes.Unschedulable = true }},
	{finding.CodeBudget, finding.ScopeNode, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Unevictable = []string{"default/bare"} }},
	{finding.CodeBudget, finding.ScopeNote, "w-1", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[3].Budgets = []string{"default/web"} }}, // siderolabs/talos#9882
	{finding.CodeServesAPI, finding.ScopeNote, "cp-3", func(_ *rollout.Options, s *rollout.Survey) { s.Machines[2].ServesAPI = true }},
	{finding.CodeSingleNode, finding.ScopeRun, "cp-1", func(_ *rollout.Options, s *rollout.Survey) { *s = goodSurvey(1, 1, "v1.13.4") }}, // home-operations/tuppr#65
	{finding.CodeAccessExpires, finding.ScopeNote, "", func(_ *rollout.Options, s *rollout.Survey) {
		s.Machines[3].Access = &talos.Access{NotAfter: time.Now().Add(29 * 24 * time.Hour)}
	}},
	{finding.CodeNoClientAuth, finding.ScopeRun, "", func(_ *rollout.Options, s *rollout.Survey) { // siderolabs/talos#12870
		s.Machines[3].Access, s.Machines[3].Running.Version = &talos.Access{NotAfter: time.Now().Add(time.Hour)}, "v1.12.3"
	}},
	{finding.CodeCanaryUnknown, finding.ScopeRun, "w-7", func(o *rollout.Options, _ *rollout.Survey) { o.Canary = []string{"w-7"} }},
	{finding.CodeCanaryUnknown, finding.ScopeRun, "w-1", func(o *rollout.Options, s *rollout.Survey) {
		o.Canary, s.Machines[3].Details.SecureBoot = []string{"w-1"}, true
	}},
	{finding.CodeCanaryHeld, finding.ScopeRun, "w-1", func(o *rollout.Options, s *rollout.Survey) {
		o.Canary, s.Machines[3].Unevictable = []string{"w-1"}, []string{"default/web"}
	}},
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	for i, c := range refusals {
		t.Run(fmt.Sprintf("%d %s", i, c.code), func(t *testing.T) {
			t.Parallel()
			o, s := rollout.Options{Cluster: "prod", Target: version(t, "v1.13.9")}, goodSurvey(3, 2, "v1.13.4")
			c.spoil(&o, &s)
			plan := rollout.MakePlan(o, s)
			at := slices.IndexFunc(plan.All(), func(f finding.Finding) bool { return f.Code == c.code && f.Node == c.node })
			if at < 0 {
				t.Fatalf("%+v", plan.All())
			}
			f := plan.All()[at]
			if f.Blocks != c.blocks || f.Text == "" || f.Hint == "" || c.code == finding.CodeNodeForeign && !strings.Contains(f.Text, "cloud-1") {
				t.Errorf("%+v", f)
			}
			if blocked := slices.Contains(plan.Blocked(), f); blocked != (c.blocks == finding.ScopeRun) {
				t.Error("blocks the run:", blocked)
			}
			for _, n := range plan.Nodes {
				if n.Node == c.node && (n.Action == rollout.ActionHold) != (c.blocks == finding.ScopeNode || c.code == finding.CodeCanaryUnknown || c.code == finding.CodeCanaryHeld) {
					t.Error(n.Node, n.Action)
				}
			}
		})
	}
}

// An etcd that the machine config names counts where Talos could not start it.
func TestTheEtcdOfTheMachineConfig(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		image, target string
		refused       bool
	}{
		{"registry.k8s.io/etcd:v3.5.21", "v1.14.1", true},
		{"mirror:5000/etcd:3.5.21-0", "v1.14.0-rc.1", true},
		{"registry.k8s.io/etcd:v3.5.21", "v1.13.9", false},
		{"registry.k8s.io/etcd:3.6.4-0", "v1.14.1", false},
		{"mirror:5000/etcd", "v1.14.1", false}, // its version is not known
		{"", "v1.14.1", false},
	} {
		s := goodSurvey(3, 1, "v1.13.4")
		for i := range s.Machines { // workers run no etcd
			s.Machines[i].Details.EtcdImage = tt.image
		}
		plan := rollout.MakePlan(rollout.Options{Target: version(t, tt.target)}, s)
		var refused []string
		for _, f := range plan.Blocked() {
			refused = append(refused, f.Node)
		}
		want := []string(nil)
		if tt.refused {
			want = []string{"cp-1", "cp-2", "cp-3"}
		}
		if diff := cmp.Diff(want, refused); diff != "" {
			t.Errorf("%s, Talos %s (-want +got):\n%s", tt.image, tt.target, diff)
		}
	}
}

// Every code has a test and a hint.
func TestEveryCodeIsTested(t *testing.T) {
	t.Parallel()
	tested := map[finding.Code]bool{
		// Of the health check, in TestAnUnhealthyClusterIsWaitedFor.
		finding.CodeHealth: true,
		// Of the snapshot, in rollout_test.go. Of the manifests and the VIP, in the tests of the command.
		finding.CodeSnapshot: true, finding.CodeNoSnapshot: true, finding.CodeManifest: true, finding.CodeVIPMoves: true,
		// Of the identity, of an unfinished rollout and of another job, in the tests of the command.
		finding.CodeWrongMachine: true, finding.CodeUnfinished: true, finding.CodeBusy: true,
		// Of a change of configs, in the tests of the command.
		finding.CodeConfigUnknown: true, finding.CodeConfigForbidden: true, finding.CodeConfigInvalid: true, finding.CodeConfigUndone: true, finding.CodeAddressTaken: true,
		finding.CodeConfigWarning: true, finding.CodeConfigBreaking: true, finding.CodeEndpointDead: true,
		// Of a rotation, in kind_config_rotation_test.go and the tests of the command.
		finding.CodeMemberLeftOut: true, finding.CodeStalePods: true,
		// Of trials and repairs, in trial_test.go and repair_test.go.
		finding.CodeHoldsVIP: true, finding.CodeAPIRestarts: true, finding.CodeRepair: true, finding.CodeQuorum: true,
		finding.CodePending: true, finding.CodeManifestsSkipped: true, finding.CodeInstallUnapplied: true,
		// Of the contents of an image, in the tests of the command.
		finding.CodeKernelArgsIgnored: true, finding.CodeExtensionUnknown: true,
		// Of the machines, in the tests of the command.
		finding.CodeHardwareFault: true, finding.CodeBIOSPending: true,
		// In workloads_test.go and storage_test.go.
		finding.CodeDowntime: true, finding.CodeStorageDegraded: true,
		// In convergence_test.go and etcdspace_test.go.
		finding.CodeNotVerified: true, finding.CodeTwoCommits: true, finding.CodeEtcdFull: true,
		// In probetraffic_test.go.
		finding.CodeProbed: true, finding.CodeNotProbed: true,
		// In resume_test.go, compatibility_test.go and the tests of the command.
		finding.CodeStillExcluded: true, finding.CodeNeedsUncordon: true, finding.CodeTalosTooNew: true,
		// In untested_test.go and the tests of the command.
		finding.CodeUntested: true, finding.CodeNotChecked: true, finding.CodeNotCompared: true,
		// Of what users add, in usercheck_test.go and hook_test.go.
		finding.CodeCheckPassed: true, finding.CodeCheckFailed: true, finding.CodeHookFailed: true,
		// Of an upgrade of Kubernetes, in package components.
		finding.CodeKubernetesPath: true, finding.CodeKubernetesDowngrade: true, finding.CodeTalosUnsupported: true, finding.CodeComponentsUnknown: true,
		finding.CodeComponentImage: true, finding.CodeKubeletSkew: true, finding.CodeControlPlaneLeftOut: true, finding.CodeObsolete: true, finding.CodeObsoleteUnknown: true,
	}
	for _, c := range refusals {
		tested[c.code] = true
	}
	for _, code := range finding.Codes() {
		if !tested[code] {
			t.Error(code)
		}
	}
}

func TestAGoodClusterHasNoFindings(t *testing.T) {
	t.Parallel()
	plan := rollout.MakePlan(rollout.Options{Target: version(t, "v1.13.9")}, goodSurvey(3, 2, "v1.13.4"))
	if found := plan.All(); len(found) > 0 {
		t.Error(found)
	}
	positions := map[string]int{}
	for _, n := range plan.Nodes {
		positions[n.Node] = n.Position
	}
	if diff := cmp.Diff(map[string]int{"w-1": 1, "w-2": 2, "cp-1": 3, "cp-3": 4, "cp-2": 5}, positions); diff != "" {
		t.Error(diff)
	}
}

func TestNodesAtTheTargetAreDone(t *testing.T) {
	t.Parallel()
	s := goodSurvey(3, 2, "v1.13.9")
	s.Machines[3].Schematic = schematicB // the same version with another schematic is an upgrade
	s.Machines[4].Running.Version = "v1.13.4"
	o := rollout.Options{Target: version(t, "v1.13.9"), Exclude: []string{"w-2"}}
	plan := rollout.MakePlan(o, s)
	actions := make([]rollout.Action, 0, len(plan.Nodes))
	for _, n := range plan.Nodes {
		actions = append(actions, n.Action)
	}
	want := []rollout.Action{rollout.ActionDone, rollout.ActionDone, rollout.ActionDone, rollout.ActionUpgrade, rollout.ActionExclude}
	if diff := cmp.Diff(want, actions); diff != "" {
		t.Error(diff)
	}
}

// All nodes go to a stop before one goes on to the next.
func TestTheOldestGoFirst(t *testing.T) {
	t.Parallel()
	s := goodSurvey(3, 2, "v1.12.12")
	s.Machines[4].Running.Version = "v1.11.3"
	plan := rollout.MakePlan(rollout.Options{Target: version(t, "v1.13.9"), Stops: true}, s)
	for _, n := range plan.Nodes {
		if (n.Position > 0) != (n.Node == "w-2") {
			t.Errorf("%s has the position %d", n.Node, n.Position)
		}
	}
	if diff := cmp.Diff(versions(t, "v1.11.6", "v1.12.12", "v1.13.9"), plan.Stops); diff != "" {
		t.Error(diff)
	}
}

func TestThePlansJSONIsStable(t *testing.T) {
	t.Parallel()
	s := goodSurvey(1, 0, "v1.13.4")
	plan := rollout.MakePlan(rollout.Options{Cluster: "prod", Target: version(t, "v1.13.9"), SingleNode: true}, s)
	got, err := json.MarshalIndent(plan, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	want := `{
  "cluster": "prod",
  "target": "v1.13.9",
  "stops": [
    "v1.13.9"
  ],
  "reboots": 1,
  "estimatedMinutes": 5,
  "nodes": [
    {
      "node": "cp-1",
      "host": "10.0.0.1",
      "role": "controlplane",
      "action": "upgrade",
      "version": "v1.13.4",
      "stops": [
        "v1.13.9"
      ],
      "schematic": "` + schematicA + `",
      "targetSchematic": "` + schematicA + `",
      "secureBoot": false,
      "image": "factory.talos.dev/metal-installer/` + schematicA + `:v1.13.9",
      "api": "lifecycle",
      "apiReason": "Talos v1.13.4 has this API",
      "position": 1,
      "batch": 1,
      "leader": true,
      "findings": []
    }
  ],
  "findings": []
}`
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Error(diff)
	}
}

func TestAWorkerThatLagsBehindKubernetesMayPassAStopThatOnlySupportsItsKubelet(t *testing.T) {
	t.Parallel()
	s := goodSurvey(3, 1, "v1.13.9")
	s.Kubernetes, s.Machines[3].Running.Version = "v1.36.3", "v1.12.9"
	releases := []release.Version{version(t, "v1.12.12"), version(t, "v1.13.9")}
	plan := rollout.MakePlan(rollout.Options{Target: releases[1], Stops: true, Releases: releases}, s)
	if stops := plan.Nodes[3].Stops; len(stops) != 2 || len(plan.Blocked()) > 0 {
		t.Errorf("the stops are %v, and the plan is blocked by %v", stops, plan.Blocked())
	}
}

func TestNoRefusalOfARotationOffersToExcludeItsNode(t *testing.T) {
	t.Parallel()
	for _, code := range finding.Codes() {
		f := finding.Find(code, "w-1", "a finding")
		if hint := kinds.OmitExclude(string(code), f.Hint); strings.Contains(hint, "or skip") || hint == "" {
			t.Errorf("%s has the hint %q", code, hint)
		}
	}
}
