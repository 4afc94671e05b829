package cli_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// killDuringInstaller kills an upgrade while the installer of a machine runs. That goes on when resume is called.
func (s upgradeSite) killDuringInstaller(m *fleet.Machine, args []string) (resume func()) {
	s.t.Helper()
	resume = m.PauseInstaller()
	p := s.start(slices.Concat(args, []string{"--to", after})...)
	s.awaitMachine("the installer begins", func() bool { return m.Installers() > 0 })
	if err := p.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		s.t.Fatal(err)
	}
	p.end()
	return resume
}

func (s upgradeSite) awaitMachine(what string, done func() bool) {
	s.t.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatalf("it did not happen that %s", what)
		}
	}
}

// I8: a second installer would delete the version that runs, and with it what a bad image rolls back to.
func TestI8AnUpgradeKilledDuringTheInstallationKeepsTheRunningVersion(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		broken       string
		stillRuns    bool // the first installer, when the upgrade is continued
		status       int
		ending, runs string
	}{
		"a good image": {stillRuns: true, status: exitDone, ending: "Upgraded", runs: after},
		"a bad image":  {broken: after, status: exitFailed, ending: "Failed", runs: before},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newUpgradeSite(t, fleet.Config{
				Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}, Adjust: func(m *fleet.Machine) { m.Faults.BrokenVersion = tt.broken },
			})
			m, args := s.Machines()[0], slices.Concat(withoutKubernetes, []string{"--single-node"})
			resume := s.killDuringInstaller(m, args)
			if !tt.stillRuns {
				resume()
				s.awaitMachine("the installer writes", func() bool { return m.Disk.State().Version == after })
			}
			p := s.start(slices.Concat(args, []string{"--continue"})...)
			for i := 0; i < 2 && tt.stillRuns; i++ { // the second one follows the node's refusal
				p.await("the installation", func(e store.Event) bool { return e.State == "Drained" })
			}
			resume()
			p.await("the reboot", func(e store.Event) bool { return e.State == "Rebooting" })
			if diff := cmp.Diff([]string{"Talos-" + before + ".efi", "Talos-" + after + ".efi"}, m.Disk.State().UKIs()); diff != "" {
				t.Fatalf("the UKIs after %d installers (-want +got):\n%s", m.Installers(), diff)
			}
			last := p.await("the end", func(e store.Event) bool { return e.State == tt.ending })
			if status := p.end(); status != tt.status || m.Installers() != 1 || tt.broken != "" && last.Message != "rolled back" {
				t.Errorf("status %d after %d installers, and the last event is %+v", status, m.Installers(), last)
			}
			s.allRun(tt.runs)
		})
	}
}

// I24: the command that the hold names is run as it stands.
func TestTheRemedyForAnUnbootedInstallationFreesTheNode(t *testing.T) {
	t.Parallel()
	const other = "v1.13.9"
	talosctl := needs.Cached(t, "talosctl")
	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}})
	m, args := s.Machines()[0], slices.Concat(withoutKubernetes, []string{"--single-node"})
	s.killDuringInstaller(m, args)()
	s.awaitMachine("the installer writes", func() bool { return m.Disk.State().Version == after })
	s.command("--abandon").says(t, exitDone)

	args = append(args, "--to", other, "--yes")
	held := s.command(args...)
	held.says(t, exitRefused, "unbooted-installation")
	remedy := regexp.MustCompile("`talosctl (rollback[^`]*)`").FindStringSubmatch(held.out + held.err)
	if remedy == nil || m.Installers() != 1 {
		t.Fatalf("%d installers have run, and the output is:\n%s%s", m.Installers(), held.out, held.err)
	}
	run := exec.CommandContext(t.Context(), talosctl, strings.Fields(remedy[1])...)
	run.Env = append(os.Environ(), "TALOSCONFIG="+filepath.Join(folderOf(s.Fleet), "configs", "prod", "talosconfig"))
	if out, err := run.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", remedy[0], err, out)
	}
	s.awaitMachine("it reboots", func() bool { return len(m.Boots()) == 2 })
	if err := s.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.allRun(before)

	s.command(args...).says(t, exitDone)
	s.allRun(other)
	if diff := cmp.Diff([]string{"Talos-" + before + ".efi", "Talos-" + other + ".efi"}, m.Disk.State().UKIs()); diff != "" {
		t.Errorf("UKIs (-want +got):\n%s", diff)
	}
}
