package cli_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

const oneMaskSize = "cluster:\n  controllerManager:\n    extraArgs:\n      node-cidr-mask-size: '23'\n"

func newSiteWithOneMaskSize(t *testing.T) upgradeSite {
	t.Helper()
	return newRenderedSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}}, "v1.35.0", oneMaskSize)
}

func (s upgradeSite) upgradeTo(version string, args ...string) result {
	s.t.Helper()
	return s.command(append([]string{"--to", version, "--no-drain", "--running-kubernetes", "v1.35.0"}, args...)...)
}

func TestI12AFlagThatTheTargetRefusesEndsTheUpgradeBeforeTheFirstReboot(t *testing.T) {
	t.Parallel()
	s := newSiteWithOneMaskSize(t)
	s.upgradeTo(after, "--yes").says(t, exitRefused, "(config-refused)", " p.yaml:4", "node-cidr-mask-size-ipv4")
	s.wantHarmed()
	s.upgradeTo("v1.13.9", "--dry-run").says(t, exitDone)

	edit(t, s.Fleet, "p.yaml", "mask-size", "mask-size-ipv4")
	refused := s.upgradeTo(after, "--yes")
	refused.says(t, exitRefused, "(config-refused)")
	remedy := regexp.MustCompile("run `provision (config apply [^`]+)`").FindStringSubmatch(refused.out + refused.err)
	if remedy == nil {
		t.Fatalf("it names no command:\n%s%s", refused.out, refused.err)
	}
	provision(t, append(strings.Fields(remedy[1]), "--yes", "--no-drain", "--config", s.ConfigFile())...).says(t, exitDone)
	s.upgradeTo(after, "--yes").says(t, exitDone)
	s.allRun(after)
}

func TestTheRemedyForARefusedFlagFitsWhatTheInventoryHas(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, patch, talosVersion string
		// obstacle is the version of Talos that would refuse the inventory's config.
		obstacle string
		// culprit is the setting that the remedy must name.
		culprit string
	}{
		{
			name: "another flag that the target refuses", patch: "cluster: {etcd: {extraArgs: {tls-min-version: TLS1.2}}}\n",
			talosVersion: before, obstacle: after, culprit: "tls-min-version",
		},
		{
			name: "a document that needs the target", patch: "{apiVersion: v1alpha1, kind: SysctlConfig, params: {vm.swappiness: '1'}}\n",
			talosVersion: after, obstacle: before, culprit: "SysctlConfig",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newSiteWithOneMaskSize(t)
			put(t, s.Fleet, "p.yaml", tc.patch)
			edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosVersion: "+before, "talosVersion: "+tc.talosVersion)
			s.upgradeTo(after, "--dry-run").says(t, exitRefused, "not work with Talos "+tc.obstacle, tc.culprit)

			put(t, s.Fleet, "p.yaml", "")
			s.apply().says(t, exitDone)
			s.upgradeTo(after, "--dry-run").says(t, exitDone)
		})
	}
}

func TestARefusedFlagIsNamedAlthoughTheInventorysConfigCannotBeRendered(t *testing.T) {
	t.Parallel()
	s := newSiteWithOneMaskSize(t)
	put(t, s.Fleet, "p.yaml", "machine: {noSuchKey: 1}\n")
	refused := s.upgradeTo(after, "--dry-run")
	refused.says(t, exitRefused, "(config-refused)", "node-cidr-mask-size-ipv4")
	if output := refused.out + refused.err; strings.Contains(output, "config apply") {
		t.Errorf("it names a command that would fail:\n%s", output)
	}
}

func TestTheManualShowsTheRealRefusalOfAFlag(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/rollout-rules.md")
	if err != nil {
		t.Fatal(err)
	}
	ofThisSite := strings.NewReplacer("configs/k8s-prod/controlplane/pods.yaml", "p.yaml", "k8s-prod", "prod", "v1.14.1", after).Replace(string(page))
	shown := regexp.MustCompile(`(refused \(config-refused\): .*)\n +(-> .*)`).FindStringSubmatch(ofThisSite)
	if shown == nil {
		t.Fatal("docs/reference/rollout-rules.md shows no refusal")
	}
	newSiteWithOneMaskSize(t).upgradeTo(after, "--dry-run").says(t, exitRefused, shown[1:]...)
}

func TestTheDaemonReplacesAFlagBeforeItUpgrades(t *testing.T) {
	t.Parallel()
	s := newRenderedSite(t, fleet.Config{Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}}, "v1.35.0", oneMaskSize)
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosVersion: "+before, "talosVersion: "+after)
	s.provision("inventory", "validate").says(t, exitUsage, "p.yaml:4", "node-cidr-mask-size-ipv4")

	edit(t, s.Fleet, "p.yaml", "mask-size", "mask-size-ipv4")
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {autoUpgrade: true, autoConfigure: true}\ntalos:\n")
	d := launchDaemon(t, s.Fleet)
	d.until("both rollouts", func() bool { return s.running()["node-01"] == after && d.isEqual(1) })
}

func TestADowngradeIsRefusedForDocumentsThatTheTargetDoesNotKnow(t *testing.T) {
	t.Parallel()
	s := newRenderedSite(t, fleet.Config{TalosVersion: after, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}}, "v1.35.0", "# none\n")
	s.upgradeTo("v1.13.9", "--downgrade", "--node", "node-02", "--yes").says(t, exitRefused, "(config-refused)", "KubeletConfig", "change nodes/prod/_defaults.yaml:", "versionContract v1.13")
	s.wantHarmed()
}
