package main

import (
	"io"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
)

func TestHardwareEventsHappenToTheNamedMachinesOfARunningFleet(t *testing.T) {
	needs.Fleet(t)
	t.Parallel()

	dir := t.TempDir()
	o, err := parse([]string{"--dir", dir, "--network", "127.89.0.0/16", "--nodes", "3"})
	if err != nil {
		t.Fatal(err)
	}

	f, err := start(t.Context(), t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()

	if err := writeReady(dir, f.TruthURL()); err != nil {
		t.Fatal(err)
	}

	for _, step := range []struct {
		command string
		refused bool
		powered []bool
	}{
		{"power-return --all", false, []bool{true, true, true}},
		{"power-loss node-02", false, []bool{true, false, true}},
		{"power-loss", true, []bool{true, false, true}},
		{"power-loss node-01 --all", true, []bool{true, false, true}},
		{"power-loss node-01 node-09", true, []bool{true, false, true}},
		{"flood node-01", true, []bool{true, false, true}},
		{"board-swap node-[01-02]", false, []bool{false, false, true}},
		{"power-loss --all", false, []bool{false, false, false}},
	} {
		args := append([]string{"--dir", dir}, strings.Fields(step.command)...)
		if err := causeHardwareEvent(t.Context(), args, io.Discard); (err != nil) != step.refused {
			t.Fatalf("%s: %v", step.command, err)
		}

		powered := make([]bool, 0, len(f.Machines()))
		for _, m := range f.Machines() {
			powered = append(powered, m.Powered())
		}

		if diff := cmp.Diff(step.powered, powered); diff != "" {
			t.Fatalf("the power after %s (-want +got):\n%s", step.command, diff)
		}
	}
}

func TestTheHelpListsEveryHardwareEvent(t *testing.T) {
	t.Parallel()

	var help strings.Builder
	if err := causeHardwareEvent(t.Context(), []string{"--help"}, &help); err != nil {
		t.Fatal(err)
	}

	for _, event := range fleet.HardwareEvents() {
		if !strings.Contains(help.String(), event.Name) {
			t.Errorf("it lacks %s:\n%s", event.Name, &help)
		}
	}
}
