package cli_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/needs"
)

func noBMC(m *fleet.Machine) { m.NoBMC = true }

// runWithPerson carries out a run, and switches each machine on when the run asks for it.
func runWithPerson(t *testing.T, f *fleet.Fleet, args ...string) (asked int) {
	t.Helper()
	p := startCommand(t, append([]string{"--config", f.ConfigFile(), "--yes", "-o", "json"}, args...)...)
	limit := time.AfterFunc(3*patience, func() { _ = p.cmd.Process.Kill() })
	defer limit.Stop()
	for e := range p.events {
		if e.Error != "" {
			t.Errorf("%s is %s: %s", e.Node, e.State, e.Error)
		}
		for _, m := range f.Machines() {
			if e.NeedsPerson && e.Node == m.Name {
				m.BootByHand()
				asked++
			}
		}
	}
	if status := p.end(); status != exitDone {
		t.Errorf("the run ended with status %d", status)
	}
	return asked
}

// The inventory has the shape of the reference design: a serial, an address, and no word of BMCs.
func TestANodeWithOnlyASerialGetsItsScriptWhenAPersonSwitchesItOn(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1, Adjust: noBMC})
	m := f.Machines()[0]
	put(t, f, "nodes/_defaults.yaml", "schematicID: "+fleet.VanillaSchematic+"\ntalosVersion: v1.9.5\nkernelArgs: talos.platform=metal slab_nomerge pti=on\ninstall: false\n")
	put(t, f, "nodes/demo/node-01.yaml", fmt.Sprintf("serial: %s\nip: %s\ninstall: true\n", m.Hardware.Serial, m.IP))

	config := []string{"--config", f.ConfigFile(), "--cluster", "demo"}
	provision(t, append(config, "plan")...).says(t, exitDone, "no bmc.address", "MANUALLY")
	provision(t, append(config, "plan", "-o", "json")...).says(t, exitDone, `"manual": true`)
	provision(t, config...).says(t, exitRefused, "--yes")
	provision(t, append(config, "bmc", "power", "on", "--node", m.Name, "--yes")...).says(t, exitFailed, "no BMC")

	runWithPerson(t, f, "--cluster", "demo")
	if truth := f.Oracle().Machines[0]; truth.Scripts != 1 || truth.Up != "maintenance" || truth.Address != m.IP.String()+":50000" {
		t.Errorf("it got %d scripts, and is %q at %s", truth.Scripts, truth.Up, truth.Address)
	}
	provision(t, append(config, "plan")...).says(t, exitDone, "already in maintenance")
}

func TestAClusterWithoutBMCsIsUpgradedConfiguredAndRebooted(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Adjust: noBMC, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}}})
	s.command(append([]string{"--to", after, "--yes"}, withoutKubernetes...)...).says(t, exitDone)
	s.allRun(after)
	edit(t, s.Fleet, "nodes/_defaults.yaml", before, after)

	provision(t, "reboot", "--config", s.ConfigFile(), "--cluster", "prod", "--no-drain", "--yes").says(t, exitDone)
	if diff := cmp.Diff(s.each(3), s.boots()); diff != "" {
		t.Errorf("boots (-want +got):\n%s", diff)
	}

	put(t, s.Fleet, "p.yaml", "machine: {sysctls: {vm.nr_hugepages: \"512\"}}")
	s.apply().says(t, exitDone, "3 changed")
	if got := s.sentTo("nr_hugepages"); len(got) != 3 {
		t.Errorf("only %v got the patch", got)
	}
}

func TestANodeWithoutABMCIsRemovedAndInstalledAgain(t *testing.T) {
	t.Parallel()
	s := newUpgradeSite(t, fleet.Config{Adjust: noBMC, Kubernetes: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}})
	s.provision("--reinstall", "node-02", "--yes").says(t, exitRefused, "provision remove node-02")
	s.remove("node-02", "--yes").says(t, exitDone, "node-02 has left prod")
	if m := s.machine("node-02"); m.Disk.State().Installed() {
		t.Error("its disk was not wiped")
	}
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: true", "install: false")
	s.provision("--node", "node-02", "--yes")
	edit(t, s.Fleet, "nodes/prod/node-02.yaml", "install: false", "install: true")
	s.eventually("node-02 is off", func() bool { return !s.machine("node-02").Powered() })
	runWithPerson(t, s.Fleet, "--cluster", "prod")
	if diff := cmp.Diff([]string{"node-01", "node-02"}, s.nodeObjects()); diff != "" {
		t.Errorf("Node objects (-want +got):\n%s", diff)
	}
}

// Each driver has a control plane, and all boards share the serial of one chassis.
func TestOneRunTakesRedfishIPMIAndManualMachinesToReady(t *testing.T) {
	t.Parallel()
	needs.Program(t, ipmisim.Name, ipmisim.Folder())
	f := startFleet(t, fleet.Config{
		MachineConfigs: true, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3}},
		Adjust: func(m *fleet.Machine) { m.IPMI, m.NoBMC = m.Name == "node-02", m.Name == "node-03" },
	})
	if asked := runWithPerson(t, f, "--cluster", "prod"); asked != 1 {
		t.Errorf("a person was asked %d times", asked)
	}
	seen, err := fleet.ReadStatus(strings.NewReader(provision(t, "status", "--config", f.ConfigFile(), "-o", "json").out))
	if err != nil {
		t.Fatal(err)
	}
	for _, broken := range f.Oracle().Check(seen, nil) {
		t.Error(broken)
	}
	if members := f.Clusters()[0].Members; len(members) != 3 {
		t.Errorf("the members of etcd are %v", members)
	}
}
