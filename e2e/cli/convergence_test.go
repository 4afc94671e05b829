package cli_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// verdictIs checks the status of `cluster health`, and that it has exactly these codes, besides the warning of a fleet without an API.
func (s upgradeSite) verdictIs(status verdict.Status, codes ...string) (report health.Report) {
	s.t.Helper()
	r := s.provision("cluster", "health", "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &report); err != nil {
		s.t.Fatalf("%v: %+v", err, r)
	}
	if s.Kubernetes("prod") == nil {
		report.Findings = slices.DeleteFunc(report.Findings, func(f verdict.Finding) bool { return f.Code == verdict.NoAPIRoute })
	}
	found := make([]string, 0, len(report.Findings))
	for _, f := range report.Findings {
		found = append(found, string(f.Code))
	}
	if report.Status != status || !slices.Equal(slices.Compact(found), codes) || (r.status == exitDone) != report.Healthy {
		s.t.Errorf("exit status %d, %s with %+v; want %s with %v", r.status, report.Status, report.Findings, status, codes)
	}
	return report
}

func TestI21AConfigThatAControllerRejectsIsRolledBack(t *testing.T) {
	t.Parallel()
	for controller, patch := range map[string]string{
		"k8s.KubeletSpecController":            `machine: {kubelet: {extraConfig: {maxPod: 250}}}`,
		"k8s.RenderConfigsStaticPodController": `cluster: {apiServer: {auditPolicy: {apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None, user: [hunter2]}]}}}`,
	} {
		t.Run(controller, func(t *testing.T) {
			t.Parallel()
			s := newPatchedSite(t, fleet.Config{TalosVersion: "v1.13.9", Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
			put(t, s.Fleet, "p.yaml", patch)
			r := s.apply()
			if r.says(t, exitFailed, controller, "rolled back"); strings.Contains(r.out+r.err, "hunter2") {
				t.Errorf("a value of the config is quoted: %s%s", r.out, r.err)
			}
			put(t, s.Fleet, "p.yaml", "")
			s.provision("config", "diff").says(t, exitDone, "1 in sync")
		})
	}
}

func TestI12AReservedFlagIsRefusedBeforeItIsTried(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{TalosVersion: "v1.13.9", Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	put(t, s.Fleet, "p.yaml", `cluster: {apiServer: {extraArgs: {service-account-key-file: /hunter2}}}`)
	r := s.apply()
	if r.says(t, exitRefused, "service-account-key-file"); strings.Contains(r.out+r.err, "hunter2") || s.sentTo("hunter2") != nil {
		t.Errorf("the value is quoted, or was sent: %s%s", r.out, r.err)
	}
}

func TestAClusterWithASecondNetworkIsHealthyAndRollsOut(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Kubernetes: true, TwoNetworks: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}})
	s.verdictIs(verdict.Healthy)
	put(t, s.Fleet, "p.yaml", fmt.Sprintf(`machine: {kubelet: {nodeIP: {validSubnets: [%s]}}}`, s.SecondNetwork()))
	s.provision("config", "apply", "--yes").says(t, exitDone, "4 changed")
	s.provision("reboot", "--yes").says(t, exitDone, "4 rebooted")
	s.verdictIs(verdict.Healthy)
}

func TestDefragFreesEachMemberAndEndsNoSpace(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}})
	s.SetEtcdSize("prod", 1800<<20, 100<<20)
	if report := s.verdictIs(verdict.Healthy, "etcd-size"); len(report.Etcd) != 3 || report.Etcd[0].Quota != 2<<30 || len(report.Certificates) != 5 {
		t.Errorf("the limits are %+v and %+v", report.Etcd, report.Certificates)
	}
	s.SetEtcdSize("prod", 3<<30, 100<<20)
	if report := s.verdictIs(verdict.Unhealthy, "etcd-alarm"); report.Drifted {
		t.Error("an alarm is taken for drift")
	}
	s.provision("cluster", "defrag", "--yes").says(t, exitDone, "NOSPACE is disarmed")
	if done := s.Clusters()[0].Defragmented; !slices.Equal(slices.Sorted(slices.Values(done)), threePlanes) {
		t.Errorf("%v were defragmented", done)
	}
	s.verdictIs(verdict.Healthy)
}

func TestAFullEtcdDoesNotBlockALargerQuota(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	s.SetEtcdSize("prod", 2100<<20, 2090<<20)
	s.provision("cluster", "defrag", "--yes").says(t, exitRefused, "quota-backend-bytes")
	put(t, s.Fleet, "p.yaml", `cluster: {etcd: {extraArgs: {quota-backend-bytes: "8589934592"}}}`)
	s.provision("config", "apply", "--yes").says(t, exitDone, "3 changed")
	if report := s.verdictIs(verdict.Healthy); len(report.Etcd) != 3 || report.Etcd[2].Quota != 8<<30 {
		t.Errorf("the databases are %+v", report.Etcd)
	}
}

func TestI21AManifestThatTalosCannotParseIsNamedByTheInstallationAndByHealth(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{MachineConfigs: true, TalosVersion: "v1.13.9", Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	edit(t, f, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: [../../p.yaml]\ntalosconfig:")
	put(t, f, "p.yaml", `cluster: {inlineManifests: [{name: quotas, contents: "a: [b"}]}`)
	s := upgradeSite{t, f}
	edit(t, f, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 10s\n  readyTimeout: 20s")
	s.provision("install", "--yes").says(t, exitFailed, "k8s.ExtraManifestController")
	if report := s.verdictIs(verdict.Unhealthy, "controller-failing"); !strings.Contains(report.Check.Error, "quotas") {
		t.Errorf("the manifest is not named: %s", report.Check.Error)
	}
}
