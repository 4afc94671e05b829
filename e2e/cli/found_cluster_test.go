package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory/schematic"
	"github.com/talos-provision/provision/pxe/assets"
)

// useBareSchematicID gives a node a schematic whose content only the factory has.
func useBareSchematicID(t *testing.T, f *fleet.Fleet, node string) {
	t.Helper()

	var content schematic.Schematic
	content.Customization.ExtraKernelArgs = []string{"mitigations=auto"}

	id, err := content.ID()
	if err != nil {
		t.Fatal(err)
	}
	if err := assets.Register(t.Context(), nil, f.FactoryURL(), content); err != nil {
		t.Fatal(err)
	}

	edit(t, f, "nodes/prod/"+node+".yaml", "install: true", "install: true\nschematicID: "+id)
	edit(t, f, "configs/prod/"+node+".yaml", fleet.VanillaSchematic, id)
}

func TestI31AClusterThatIsOffKeepsItsTalosWhenTheStateIsLost(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "waits until machines look halted")

	f := startFleet(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}, MachineConfigs: true, RegisterSchematics: true, TimeScale: 0.01,
		Adjust: func(m *fleet.Machine) { m.SecureBoot = m.Name == "node-03" || m.Name == "node-04" },
	})
	edit(t, f, "configs/prod/node-03.yaml", "metal-installer/", "metal-installer-secureboot/")
	edit(t, f, "configs/prod/node-04.yaml", "metal-installer/", "metal-installer-secureboot/")
	useBareSchematicID(t, f, "node-03")

	installed, _ := provisionCluster(t, f, "prod")
	installed.says(t, exitDone)

	for _, m := range f.Machines() {
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Remove(filepath.Join(folderOf(f), "state", "state.db")); err != nil {
		t.Fatal(err)
	}
	edit(t, f, "nodes/_defaults.yaml", "v1.13.9", "v1.14.1")
	for _, m := range f.Machines() {
		edit(t, f, "configs/prod/"+m.Name+".yaml", ":v1.13.9", ":v1.14.1")
	}

	again, last := provisionCluster(t, f, "prod")
	again.says(t, exitDone)

	for _, m := range f.Machines() {
		boots := m.Boots()
		source := boots[len(boots)-1].Source
		if args := boots[len(boots)-2].Cmdline; !strings.Contains(args, "talos.halt_if_installed=1") {
			t.Errorf("%s has booted from the network with %q", m.Name, args)
		}
		if version := m.Disk.State().Version; source != "disk" || version != "v1.13.9" || last[m.Name].State != "Ready" {
			t.Errorf("%s is %s, has Talos %s, and has booted from the %s", m.Name, last[m.Name].State, version, source)
		}
	}
	if report := f.Clusters()[0]; report.Bootstraps != 1 {
		t.Errorf("etcd was bootstrapped %d times", report.Bootstraps)
	}

	provision(t, "--config", f.ConfigFile(), "cluster", "health", "prod").says(t, exitFailed, "out of sync")
}

func TestI21ANodeThatRunsFromTheNetworkIsOutOfSyncUntilAnUpgradeInstallsIt(t *testing.T) {
	t.Parallel()

	for _, version := range []string{before, "v1.10.9"} { // the older one has no resource for its command line
		t.Run(version, func(t *testing.T) {
			t.Parallel()

			s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{one}, TalosVersion: version, TimeScale: 0.01})
			health := func() result { return provision(t, "--config", s.ConfigFile(), "cluster", "health", "prod") }
			health().says(t, exitDone)

			m := s.Machines()[0]
			m.BootOverByHand(version)
			if err := s.AwaitReady(t.Context()); err != nil {
				t.Fatal(err)
			}
			health().says(t, exitFailed, "out of sync")

			s.command("--no-drain", "--running-kubernetes", "v1.33.0", "--single-node", "--yes").says(t, exitDone)
			if m.Installers() != 1 {
				t.Errorf("%d installers have run, want one", m.Installers())
			}
			health().says(t, exitDone)
		})
	}
}

func TestI31NoUpgradeInstallsAnImageThatWipesItsDisk(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{Clusters: []fleet.Cluster{one}})
	edit(t, s.Fleet, "nodes/_defaults.yaml", "schematicID: "+fleet.VanillaSchematic,
		"schematic: {customization: {extraKernelArgs: [talos.experimental.wipe=system]}}")

	r, _ := s.run("--single-node")
	r.says(t, exitUsage, "talos.experimental.wipe")

	if n := s.Machines()[0].Installers(); n != 0 {
		t.Errorf("%d installers have run", n)
	}
}
