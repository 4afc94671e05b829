package main

import (
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/store"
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
