package cli_test

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

var usedDisks = []string{"/dev/vdb", "/dev/vdc", "/dev/vdd"}

// printedInstall returns the arguments of the last install command that was printed.
func printedInstall(t *testing.T, r result) []string {
	t.Helper()
	lines := regexp.MustCompile("provision (install [^`\n]*--reinstall[^`\n]*)").FindAllStringSubmatch(r.out+r.err, -1)
	if lines == nil {
		t.Fatalf("no reinstallation was printed: %+v", r)
	}
	return strings.Fields(lines[len(lines)-1][1])
}

func wantUsedDisks(t *testing.T, m *fleet.Machine, kept bool) {
	t.Helper()
	for _, disk := range usedDisks {
		if left := m.LeftOn(disk); (len(left) > 0) != kept {
			t.Errorf("%s of %s has %q", disk, m.Name, left)
		}
	}
}

func TestI16AReinstallationCleansTheDataDisksOfTheNamedNodeOnly(t *testing.T) {
	t.Parallel()
	var failed atomic.Bool
	s := running(t, 1, 2, func(m *fleet.Machine) {
		m.AddUsedDisks()
		m.WriteZeroes = func(context.Context, string) error {
			if failed.CompareAndSwap(false, true) {
				return errors.New("input/output error")
			}
			return nil
		}
	})
	s.provision("install", "--wipe-data-disks", "--yes").says(t, exitUsage, "--reinstall")
	s.provision("install", "--reinstall", "node-02", "--wipe-data-disks=secure", "--yes").says(t, exitUsage, "zeroes")
	named := "--wipe-volumes=" + strings.Join(usedDisks, ",") // this fleet has no Kubernetes API that could rule out claims
	ceph := s.provision("install", "--node", "node-02", "--reinstall", "node-02", "--no-drain", "--wipe-data-disks", named, "--yes")
	ceph.says(t, exitRefused, "Ceph")

	m, nodes := s.machine("node-02"), planned(t, s.Fleet, "prod", "--reinstall", "node-02", "--no-drain", "--wipe-data-disks=zeroes", named)
	if w := nodes["node-02"].DataWipe; w == nil || len(w.Disks) != len(usedDisks) || nodes["node-03"].DataWipe != nil {
		t.Fatalf("the plan wipes %+v of node-02, and %+v of node-03", w, nodes["node-03"].DataWipe)
	}
	zeroes := append(printedInstall(t, ceph), "--no-drain", "--no-tui", "--config", s.ConfigFile())
	asked := provisionAt(t, strings.NewReader("no\n"), true, zeroes...)
	for _, disk := range usedDisks {
		if serial := m.Device(disk).Serial; !strings.Contains(asked.out, serial) || !strings.Contains(asked.err, serial) {
			t.Errorf("the plan or the question lacks the serial %s: %+v", serial, asked)
		}
	}
	s.wantHarmed()

	broken := provision(t, append(zeroes, "--yes")...)
	broken.says(t, exitFailed, "input/output error")
	s.provision(append(printedInstall(t, broken), "--yes")...).says(t, exitDone, "Ready")
	wantUsedDisks(t, m, false)
	wantUsedDisks(t, s.machine("node-03"), true)
	s.wantHarmed("node-02")
	wiped := newestPast(t, s.Fleet).Wiped
	if wiped == nil || len(wiped.Disks) != len(usedDisks) {
		t.Fatalf("the history has %+v", wiped)
	}
	for i, w := range wiped.Disks {
		if w.Disk.Serial != m.Device(usedDisks[i]).Serial || w.Method != "zeroes" || !w.Verified {
			t.Errorf("the history has %+v", w)
		}
	}
}

func TestDataDisksThatCannotBeReadAreWipedAfterAStopInMaintenance(t *testing.T) {
	t.Parallel()
	s := running(t, 1, 1, (*fleet.Machine).AddUsedDisks)
	s.provision("bmc", "power", "off", "--node", "node-02", "--yes").says(t, exitDone)
	// This fleet has no Kubernetes API, so EPHEMERAL needs its name.
	command := []string{"install", "--node", "node-02", "--reinstall", "node-02", "--until", "maintenance", "--wipe-data-disks=zeroes", "--wipe-volumes", "EPHEMERAL"}
	confirmed := slices.Concat(command, []string{"--yes"})
	refused := s.provision(confirmed...)
	refused.says(t, exitRefused, "cannot be read")
	s.provision(append(printedInstall(t, refused), "--yes")...).says(t, exitDone)
	s.provision(command...).says(t, exitRefused, "--yes") // although it needs neither a power cycle nor an installation
	wantUsedDisks(t, s.machine("node-02"), true)
	s.provision(confirmed...).says(t, exitDone)
	wantUsedDisks(t, s.machine("node-02"), false)
}
