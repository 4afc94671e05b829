package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func twoDisks(m *fleet.Machine) {
	m.Devices = []talosnode.Device{{Path: "/dev/sda", Size: 480e9, Model: clitest.HostileText}, {Path: "/dev/sdb", Size: 960e9}}
}

func describedHardware(t *testing.T, f *fleet.Fleet) *store.Hardware {
	t.Helper()
	r := provision(t, "describe", "node-01", "--config", f.ConfigFile(), "-o", "json")
	var d api.NodeDetail
	if err := json.Unmarshal([]byte(r.out), &d); err != nil || d.Record == nil || d.Record.Hardware == nil {
		t.Fatalf("there is no hardware (%v): %s%s", err, r.out, r.err)
	}
	return d.Record.Hardware
}

func TestDescribeShowsTheHardwareThatAnyRunSaw(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Adjust: twoDisks})
	installDemo(t, f)
	want := describedHardware(t, f)
	if len(want.Disks) != 2 || want.Disks[1].Size != 960e9 || len(want.Cards) == 0 || !want.Cards[0].Carrier {
		t.Fatalf("the hardware is %+v", want)
	}
	if err := os.RemoveAll(filepath.Join(folderOf(f), "state")); err != nil {
		t.Fatal(err)
	}
	installDemo(t, f) // It finds the node in maintenance.
	holdNode(t, f, "node-01", "a fan is loud")
	installDemo(t, f) // It leaves the node alone.
	startDaemon(t, f)
	got := describedHardware(t, f)
	if !got.Seen.After(want.Seen) {
		t.Errorf("it was seen at %s, and then at %s", want.Seen, got.Seen)
	}
	want.Seen = got.Seen
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the hardware after two more runs (-want +got):\n%s", diff)
	}
	r := provision(t, "describe", "node-01", "--config", f.ConfigFile())
	r.says(t, exitDone, "960 GB", want.Cards[0].MAC, "a fan is loud", "provision release")
	clitest.CheckEscaped(t, r.out, r.err)
}

func TestDescribeFindsOneNodeBeforeAnyRun(t *testing.T) {
	t.Parallel()
	nodes := t.TempDir()
	for _, cluster := range []string{"a", "b"} {
		if err := os.Mkdir(filepath.Join(nodes, cluster), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(nodes, cluster, "twin.yaml"), "serial: TWIN-"+cluster)
	}
	writeFile(t, filepath.Join(nodes, "a", "single.yaml"), "serial: SINGLE-1")
	writeFile(t, filepath.Join(nodes, "a", "broken.yaml"), "ip: wrong")
	for line, want := range map[string]result{
		"single": {out: "not run yet"}, "single -o yaml": {out: "serial: SINGLE-1"}, "b/twin": {out: "TWIN-b"}, "twin --cluster a": {out: "TWIN-a"},
		"twin": {status: exitUsage, out: "a/twin, b/twin"}, "nobody": {status: exitUsage, out: "no node"}, "a/twin --cluster b": {status: exitUsage, out: "no node"},
	} {
		args := append([]string{"describe", "--inventory", nodes, "--state", t.TempDir()}, strings.Fields(line)...)
		provision(t, args...).says(t, want.status, want.out)
	}
}

func TestAWrongInstallDiskIsToldWithATableAndItsLine(t *testing.T) {
	t.Parallel()
	f := newClusters(t, twoDisks, one)
	const file = "configs/prod/node-01.yaml"
	config, err := os.ReadFile(filepath.Join(folderOf(f), file))
	if err != nil {
		t.Fatal(err)
	}
	above, _, _ := strings.Cut(string(config), "disk: /dev/vda")
	place := fmt.Sprintf("%s:%d", file, strings.Count(above, "\n")+1)
	row := regexp.MustCompile(`(?m)^ +/dev/sdb +960 GB`)
	for _, tt := range []struct {
		args           []string
		status, tables int
	}{{[]string{"--yes"}, exitFailed, 2}, {[]string{"describe", "node-01"}, exitDone, 1}} {
		r := provision(t, append(tt.args, "--cluster", "prod", "--config", f.ConfigFile())...)
		r.says(t, tt.status, place, "provision describe node-01 --cluster prod")
		clitest.CheckEscaped(t, r.out, r.err)
		if got := len(row.FindAllString(r.out+r.err, -1)); got != tt.tables {
			t.Errorf("%s shows %d tables, want %d:\n%s%s", tt.args, got, tt.tables, r.out, r.err)
		}
	}
}
