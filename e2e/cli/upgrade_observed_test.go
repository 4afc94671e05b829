package cli_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// setSchematic gives every node a schematic.
func (s upgradeSite) setSchematic(text string) {
	s.t.Helper()
	edit(s.t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "schematic: ../../schematic.yaml\nconfigPatches: [../../image.yaml.tmpl, ../../p.yaml]\ntalosconfig:")
	put(s.t, s.Fleet, "image.yaml.tmpl", "machine: {install: {image: 'factory.talos.dev/metal-installer/{{ .schematicID }}:{{ .talosVersion }}'}}\n")
	put(s.t, s.Fleet, "p.yaml", "")
	put(s.t, s.Fleet, "schematic.yaml", text+"\n")
}

// refusals returns the findings that keep the plan of an upgrade from beginning.
func (s upgradeSite) refusals() []finding.Finding {
	s.t.Helper()
	r := s.command(slices.Concat(withoutKubernetes, []string{"--single-node", "--dry-run", "-o", "json"})...)
	var plan rollout.Plan
	if err := json.Unmarshal([]byte(r.out), &plan); err != nil {
		s.t.Fatalf("%v: %+v", err, r)
	}
	return plan.Blocked()
}

// wantFailure checks the verdict of the node that has failed last, and that its error quotes a cause.
func wantFailure(t *testing.T, events []store.Event, verdict rollout.Verdict, cause string) store.Event {
	t.Helper()
	for _, e := range slices.Backward(events) {
		if e.State != string(lifecycle.Failed) {
			continue
		}
		if e.Message != string(verdict) || !strings.Contains(e.Error, cause) {
			t.Errorf("the failure is %+v, want %q with %q", e, verdict, cause)
		}
		return e
	}
	t.Fatalf("no node has failed: %+v", events)
	return store.Event{}
}

func TestKernelArgumentsThatGRUBWouldIgnoreAreRefusedUntilItTakesThem(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{
		Clusters: oneAndOne, Contract: "v1.9", RegisterSchematics: true, Adjust: func(m *fleet.Machine) { m.Platform = "pcbios" },
	})
	s.setSchematic("customization: {extraKernelArgs: [intel_iommu=on]}")
	refused := s.refusals()
	if len(refused) != 2 || refused[0].Code != "kernel-args-ignored" || !strings.Contains(refused[0].Hint, "grubUseUKICmdline") {
		t.Fatalf("the refusals are %+v", refused)
	}
	put(t, s.Fleet, "p.yaml", "machine: {install: {grubUseUKICmdline: true}}\n")
	s.runQuoted(refused[0].Hint, "apply", "--yes", "--no-drain").says(t, exitDone)
	s.command(append(withoutKubernetes, "--single-node", "--yes")...).says(t, exitDone)
	for _, m := range s.Machines() {
		if disk := m.Disk.State(); disk.WithoutImageArgs || disk.Schematic == fleet.VanillaSchematic {
			t.Errorf("%s boots %s, without its arguments: %t", m.Name, disk.Schematic, disk.WithoutImageArgs)
		}
	}
}

func TestGRUBTakesTheArgumentsOfTheImageWithoutAnInstallSection(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{
		Clusters: oneAndOne, TalosVersion: after, RegisterSchematics: true, Adjust: func(m *fleet.Machine) { m.Platform = "pcbios" },
	})
	s.setSchematic("customization: {extraKernelArgs: [intel_iommu=on]}")

	if refused := s.refusals(); len(refused) > 0 {
		t.Errorf("the refusals are %+v", refused)
	}
}

func TestAnUpgradeStopsAtTheFirstNodeThatLacksAnExtensionUntilThatIsAccepted(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{
		Clusters: oneAndOne, RegisterSchematics: true, Adjust: func(m *fleet.Machine) { m.Faults.MissingExtension = "siderolabs/zfs" },
	})
	s.setSchematic("customization: {systemExtensions: {officialExtensions: [siderolabs/iscsi-tools, siderolabs/zfs]}}")
	_, events := s.run("--single-node")
	failure := wantFailure(t, events, "incomplete image", "zfs")
	if diff := cmp.Diff(map[string]int{"node-01": 1, "node-02": 2}, s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
	s.runQuoted(failure.Hint, "resume", "--yes").says(t, exitDone)
	if diff := cmp.Diff(s.each(2), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}
}

func TestAFailedLegacyUpgradeQuotesTalosAndIsStagedNextTime(t *testing.T) {
	t.Parallel()
	s := faulty(t, func(m *fleet.Machine) { m.Faults.UnmountFails = true })
	_, events := s.run("--api", "legacy", "--node", "node-02")
	failure := wantFailure(t, events, rollout.VerdictInstaller, "device or resource busy")
	s.runQuoted(failure.Hint, "resume", "--yes").says(t, exitDone)
	if got := s.running()["node-02"]; got != after {
		t.Errorf("it runs %s", got)
	}
}

func TestAFailedUpgradeOfANodeThatIsNotReadyIsStagedToo(t *testing.T) {
	t.Parallel()

	s := faulty(t, func(m *fleet.Machine) { m.Faults.UnmountFails = true })
	s.machine("node-02").Faults.UnreadyVersion = before
	s.undergo("node-02", fleet.Reset)
	s.awaitMachine("its second boot", func() bool { return s.boots()["node-02"] == 2 })
	s.awaitMachine("its Talos", func() bool { return strings.Contains(s.provision("cluster", "health").out, "is not Ready") })

	_, events := s.run("--api", "legacy", "--node", "node-02")
	failure := wantFailure(t, events, rollout.VerdictInstaller, "device or resource busy")

	s.runQuoted(failure.Hint, "resume", "--yes").says(t, exitDone)
	if got := s.running()["node-02"]; got != after {
		t.Errorf("it runs %s", got)
	}
}

func TestALegacyUpgradeQuotesItsInstaller(t *testing.T) {
	t.Parallel()
	s := faulty(t, func(m *fleet.Machine) { m.Faults.UpgradeExitCode = 1 })
	_, events := s.run("--api", "legacy", "--node", "node-02")
	wantFailure(t, events, rollout.VerdictInstaller, "no space left on device")
}

func TestAMistypedExtensionIsRefusedByThePlan(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{
		Clusters: oneAndOne, Releases: []string{before, after}, Extensions: []string{"siderolabs/iscsi-tools", "siderolabs/i915"},
	})
	s.setSchematic("customization: {systemExtensions: {officialExtensions: [siderolabs/iscsi-tool, siderolabs/i915-ucode]}}")
	refused := s.refusals()
	if len(refused) != 1 || refused[0].Code != "extension-unknown" {
		t.Fatalf("the refusals are %+v", refused)
	}
	if f := refused[0]; !strings.Contains(f.Hint, "siderolabs/iscsi-tools") || strings.Contains(f.Text, "i915") {
		t.Errorf("the refusal is %+v", f)
	}
	put(t, s.Fleet, "schematic.yaml", "customization: {systemExtensions: {officialExtensions: [siderolabs/iscsi-tools]}}\n")
	if refused := s.refusals(); len(refused) > 0 {
		t.Errorf("the refusals are %+v", refused)
	}
}

// Without a list of releases, the plan takes the factory for unreachable.
func TestAPullThatTimesOutQuotesTheNodesLastError(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, RegisterSchematics: true, Extensions: []string{"siderolabs/iscsi-tools"}})
	s.setSchematic("customization: {systemExtensions: {officialExtensions: [siderolabs/iscsi-tool]}}")
	r, _ := s.run("--node", "node-02", "--pull-timeout", "10s")
	r.says(t, exitFailed, "400 Bad Request")
}

func TestAFullBootPartitionIsCuredByThePrintedReinstallation(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Clusters: oneAndOne, TimeScale: 0.01, Adjust: func(m *fleet.Machine) { m.Faults.UpgradeExitCode = 1 }})
	s.setSchematic("customization: {}")
	s.allowInstalls()
	edit(t, s.Fleet, "nodes/_defaults.yaml", before, after)
	_, events := s.run("--node", "node-02")
	failure := wantFailure(t, events, rollout.VerdictInstaller, "no space left on device")
	s.runQuoted(failure.Hint, "--reinstall", "--yes").says(t, exitDone)
	boots := s.boots()
	s.runQuoted(failure.Hint, "resume", "--yes").says(t, exitDone)
	if diff := cmp.Diff(boots, s.boots()); diff != "" || s.running()["node-02"] != after {
		t.Errorf("it runs %s; boots (-want +got):\n%s", s.running()["node-02"], diff)
	}
}

func TestABMCRescuesANodeWhoseShutdownHangs(t *testing.T) {
	t.Parallel()
	s := faulty(t, func(m *fleet.Machine) { m.Faults.ShutdownHangs = true })
	_, events := s.run("--node", "node-02", "--reboot-timeout", "5s")
	failure := wantFailure(t, events, rollout.VerdictNeverRebooted, "")
	if n := s.machine("node-02").BMC().PowerOns(); n != 0 {
		t.Errorf("it was power cycled %d times without --bmc-rescue", n)
	}
	s.runQuoted(failure.Hint, "--bmc-rescue", "--yes").says(t, exitDone)
	if got, n := s.running()["node-02"], s.machine("node-02").BMC().PowerOns(); got != after || n != 1 {
		t.Errorf("it runs %s after %d power cycles", got, n)
	}
}
