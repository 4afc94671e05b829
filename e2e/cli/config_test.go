package cli_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// newPatchedSite returns a site whose whole configs get the patch p.yaml.
func newPatchedSite(t *testing.T, config fleet.Config) upgradeSite {
	t.Helper()
	s := newUpgradeSite(t, config)
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: [../../p.yaml]\ntalosconfig:")
	put(t, s.Fleet, "p.yaml", "")
	return s
}

func (s upgradeSite) apply(args ...string) result {
	s.t.Helper()
	return s.provision(append([]string{"config", "apply", "--no-drain", "--yes"}, args...)...)
}

// modes returns how a machine was sent its configs.
func modes(m *fleet.Machine) string {
	names := make([]string, 0, len(m.SentConfigs()))
	for _, sent := range m.SentConfigs() {
		names = append(names, fmt.Sprint(sent.Mode, map[bool]string{true: " dry"}[sent.DryRun]))
	}
	return strings.Join(names, " ")
}

func TestAChangedPatchIsSeenEverywhereAndThenApplied(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"v1.13.4", "v1.14.0"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, TalosVersion: version})
			s.provision("config", "diff").says(t, exitDone, "2 in sync")
			put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.a: hunter2}, files: [{path: /var/a, op: create, content: hunter2}]}")
			diff := provision(t, "config", "diff", "--config", s.ConfigFile(), "--cluster", "prod", "--node", "node-02", "-o", "json")
			var got []health.ConfigDiff
			want := []health.ConfigDiff{{Node: "node-02", Reboot: true, Keys: []compare.Key{
				{Path: "machine.files", Change: "added", Reboot: true, Effect: compare.EffectReboot},
				{Path: "machine.sysctls.vm.a", Change: "added", Effect: compare.EffectNow},
			}}}
			if err := json.Unmarshal([]byte(diff.out), &got); err != nil || diff.status != exitFailed || !cmp.Equal(want, got, cmpopts.IgnoreFields(health.ConfigDiff{}, "Changes")) {
				t.Errorf("status %d: %s%s", diff.status, diff.out, diff.err)
			}
			plan, comment := s.provision("plan"), s.provision("plan", "-o", "markdown")
			verdict := provision(t, "cluster", "health", "prod", "--config", s.ConfigFile())
			plan.says(t, exitDone, "machine.sysctls.vm.a added", "reboots: 2", "config apply")
			comment.says(t, exitDone, "machine.files added (needs a reboot)")
			verdict.says(t, exitFailed, "machine.sysctls.vm.a added")
			s.apply().says(t, exitRefused, "single-node")
			if len(s.sentTo("")) > 0 {
				t.Fatalf("%q were sent a config before it was applied", s.sentTo(""))
			}
			applied := s.apply("--single-node")
			applied.says(t, exitDone, "2 changed")
			for _, m := range s.Machines() {
				if got := modes(m); got != "TRY NO_REBOOT STAGED" || len(m.Boots()) != 2 {
					t.Errorf("%s got %s, and booted %d times", m.Name, got, len(m.Boots()))
				}
			}
			if all := fmt.Sprint(plan, verdict, applied, s.provision("events")); strings.Contains(all, "hunter2") {
				t.Errorf("a value is shown:\n%s", all)
			}
			s.provision("config", "diff").says(t, exitDone)
			file := filepath.Join(t.TempDir(), "node.yaml")
			s.provision("config", "render", "node-02", "--out", file).says(t, exitDone)
			if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 || textOf(t, file) != string(s.Machines()[1].StoredConfig()) {
				t.Errorf("the rendered config is not the private copy of the node's: %v", err)
			}
		})
	}
}

func TestAConfigThatANodeMustNotGetIsNotSent(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, TalosVersion: "v1.12.6"})
	second := s.Machines()[1]
	for patch, code := range map[string]string{
		"machine: {type: controlplane}":                   "config-forbidden",
		"cluster: {token: abcdef.0123456789abcdef}":       "config-forbidden",
		"machine: {env: {PASSWORD: 'op://a/b/password'}}": "config-invalid",
		"machine: {unknown: 1}":                           "config-unknown",
		"apiVersion: v1alpha1\nkind: TimeSyncConfig\nntp: {servers: [time.example.net], useNTS: true}": "config-invalid",
	} {
		put(t, s.Fleet, "p.yaml", patch)
		s.apply("--single-node").says(t, exitRefused, code)
	}
	put(t, s.Fleet, "p.yaml", "")
	edit(t, s.Fleet, "configs/prod/node-02.yaml", second.IP.String()+"/", s.Machines()[0].IP.String()+"/")
	s.apply().says(t, exitRefused, "address-taken")
	if got := s.sentTo(""); len(got) > 0 {
		t.Errorf("%q were sent a config", got)
	}
}

func TestANodeIsFollowedToItsNewAddress(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true})
	m := s.Machines()[1]
	moved := m.IP.Next().Next().Next().String()
	edit(t, s.Fleet, "configs/prod/node-02.yaml", m.IP.String()+"/", moved+"/")
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "ip: "+m.IP.String(), "ip: "+moved)
	s.provision("config", "apply", "--yes").says(t, exitDone, "1 changed")
	if !bytes.Contains(m.StoredConfig(), []byte(moved+"/")) || modes(m) != "TRY NO_REBOOT" {
		t.Errorf("the node got %s, and has not stored its new address", modes(m))
	}
	provision(t, "cluster", "health", "prod", "--config", s.ConfigFile()).says(t, exitDone)
}

func TestAnUndoneConfigIsOnlySentAgainOnRequest(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits for the timer of a tried config")
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne})
	put(t, s.Fleet, "p.yaml", closedFirewall)
	s.apply("--try-timeout", "3s").says(t, exitFailed, "config undone")
	s.apply("--try-timeout", "3s").says(t, exitRefused, "config-undone")
	s.apply("--try-timeout", "3s", "--retry").says(t, exitFailed, "config undone")
	if first, second := modes(s.Machines()[0]), modes(s.Machines()[1]); first != "" || second != "TRY TRY" {
		t.Errorf("the control plane got %q, and the worker %q", first, second)
	}
}
