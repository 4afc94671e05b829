package cli_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
)

func TestInitAndItsNextCommandCompleteAnInventoryWithoutBMCs(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	put(t, f, "nodes/_defaults.yaml", "talosVersion: v1.9.5\nkernelArgs: talos.platform=metal slab_nomerge pti=on\nschematicID: "+fleet.VanillaSchematic)
	forget(t, f, func(m *fleet.Machine) string {
		return fmt.Sprintf("serial: %s\nip: %s\ninstall: true\n", m.Hardware.Serial, m.IP)
	})
	r := provision(t, "init", "--no-doctor", "--config", filepath.Join(folderOf(f), "new.yaml"), "--interface", "lo",
		"--bmc", bmcList(f), "--bmc-username", "provisioner", "--bmc-password-file", filepath.Join(folderOf(f), "bmc-password"))
	r.says(t, exitDone)
	_, next, _ := strings.Cut(r.out, "Next: provision ")
	provision(t, strings.Fields(strings.ReplaceAll(next, "'", ""))...).says(t, exitDone)

	provision(t, "--config", f.ConfigFile(), "--cluster", "demo", "--yes").says(t, exitDone)
	if !f.Machines()[0].Powered() {
		t.Error("the run has not powered the machine on")
	}
}
