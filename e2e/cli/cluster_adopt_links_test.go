package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/setup/adopt"
	"github.com/talos-provision/provision/provisioner/talos"
)

const bondedNode = `machine:
  network:
    interfaces:
    - interface: bond0
      mtu: 9000
      bond: {mode: 802.3ad, miimon: 100, deviceSelectors: [{permanentAddr: "%[1]s"}, {permanentAddr: "%[2]s"}]}
      vlans:
      - {vlanId: 100, addresses: [%[3]s/24], routes: [{network: 0.0.0.0/0, gateway: %[4]s}]}
      - {vlanId: 120, addresses: [%[5]s/24]}
cluster: {etcd: {extraArgs: {election-timeout: "5000"}}, extraManifestHeaders: {X-Team: hunter2}}
---
apiVersion: v1alpha1
kind: HostnameConfig
auto: "off"
hostname: %[6]s
`

// inVLAN returns an address of the emulated switch's VLAN.
func inVLAN(f *fleet.Fleet, vlan uint16, host int) string {
	return fmt.Sprint(strings.TrimSuffix(f.Gateway(vlan).Addr().String(), "1"), 11+host)
}

// newBondedSite has three control planes with a bond and two VLANs, and a spare machine that is cabled like them.
func newBondedSite(t *testing.T) adoptSite {
	t.Helper()
	return newSiteOfOthers(t, func(m *fleet.Machine) {
		m.SetCards(fleet.Card{Name: "eno1", LACP: true, Fallback: true, Tagged: []uint16{100, 120}}, fleet.Card{Name: "eno2", LACP: true, Fallback: true, Tagged: []uint16{100, 120}})
	}, func(f *fleet.Fleet, i int) (address, patch string) {
		m := f.Machines()[i]
		return inVLAN(f, 100, i), fmt.Sprintf(bondedNode, m.Hardware.MACs[0], m.Hardware.MACs[1], inVLAN(f, 100, i), f.Gateway(100).Addr(), inVLAN(f, 120, i), m.Name)
	})
}

// newSiteOfOthers has three control planes whose configs are generated for /dev/vda and then patched, and a spare machine.
func newSiteOfOthers(t *testing.T, equip func(*fleet.Machine), node func(f *fleet.Fleet, i int) (address, patch string)) adoptSite {
	t.Helper()
	s := adoptSite{upgradeSite: upgradeSite{t: t}, old: t.TempDir()}
	supply := func(f *fleet.Fleet) (map[string][]byte, error) {
		first, _ := node(f, 0)
		cluster := machineconfig.Cluster{
			Name: "prod", Endpoint: "https://" + f.Endpoint("prod").String(), TalosVersion: before, InstallDisk: "/dev/vda", Registry: "kiln.invalid", Endpoints: []string{first},
		}
		if err := writeClusterFiles(t, cluster, filepath.Join(s.old, "configs")); err != nil {
			return nil, err
		}
		base, configs := textOf(t, filepath.Join(s.old, "configs", machineconfig.ControlPlaneFile)), map[string][]byte{}
		for i, m := range f.Machines()[:3] {
			_, text := node(f, i)
			patch, err := configpatcher.LoadPatch([]byte(text))
			if err != nil {
				return nil, err
			}
			patched, err := configpatcher.Apply(configpatcher.WithBytes([]byte(base)), []configpatcher.Patch{patch})
			if err != nil {
				return nil, err
			}
			if configs[m.Name], err = patched.Bytes(); err != nil {
				return nil, err
			}
		}
		return configs, nil
	}
	s.Fleet = startFleet(t, fleet.Config{
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}, TalosVersion: before, Installed: true, Supply: supply, TimeScale: 0.01,
		Adjust: func(m *fleet.Machine) {
			m.Spare = m.Role == fleet.RoleWorker
			equip(m)
		},
	})
	s.dir = filepath.Dir(s.ConfigFile())
	if err := s.AwaitReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(s.dir, "nodes", "prod")); err != nil {
		t.Fatal(err)
	}
	return s
}

// linksAt returns the links that a node reports, each with its bond.
func (s adoptSite) linksAt(host string) map[string]string {
	s.t.Helper()
	access, err := talos.LoadAccess(filepath.Join(s.old, "configs", "talosconfig"), "")
	if err != nil {
		s.t.Fatal(err)
	}
	links, err := talos.Admin{Access: access}.Links(s.t.Context(), host)
	if err != nil {
		s.t.Fatal(err)
	}
	masters := map[string]string{}
	for _, l := range links {
		masters[l.Name] = l.Master
	}
	return masters
}

func TestAWorkerThatIsAddedToAnAdoptedClusterGetsItsBondAndVLANs(t *testing.T) {
	t.Parallel()
	s := newBondedSite(t)
	spare := s.Machines()[3]
	s.adopt("--bmc", s.Machines()[2].BMC().URL()).says(t, exitDone)
	s.provision("config", "diff", "--cluster", "prod").says(t, exitDone)

	s.put("nodes/prod/node-04.yaml", fmt.Sprintf("install: true\nip: %s\nlabels: {role: worker}\nserial: %s\nuuid: %s\nmacs: [%s]\nbmc: {address: '%s'}\n",
		inVLAN(s.Fleet, 100, 3), spare.Hardware.Serial, spare.Hardware.UUID, strings.Join(spare.Hardware.MACs, ", "), spare.BMC().URL()))
	s.provision("inventory", "validate").says(t, exitDone, "node-04", "address on the VLAN 120")
	s.provision("install", "--cluster", "prod", "--yes").says(t, exitDone)
	want := map[string]string{"lo": "", "eno1": "bond0", "eno2": "bond0", "bond0": "", "bond0.100": "", "bond0.120": ""}
	for _, host := range []int{0, 3} {
		if diff := gocmp.Diff(want, s.linksAt(inVLAN(s.Fleet, 100, host))); diff != "" {
			t.Errorf("the links of %s (-want +got):\n%s", s.Machines()[host].Name, diff)
		}
	}
	for text, wanted := range map[string]bool{"mtu: 9000": true, "kiln.invalid/": true, "election-timeout": false, "hunter2": false} {
		if strings.Contains(string(spare.ActiveConfig()), text) != wanted {
			t.Errorf("the config of the worker has %q: %t", text, !wanted)
		}
	}
	s.command(append([]string{"--to", after, "--dry-run", "-o", "json"}, withoutKubernetes...)...).says(t, exitDone, "kiln.invalid/")

	reinstall := []string{"install", "--cluster", "prod", "--reinstall", "node-03", "--no-drain", "--yes"}
	edit(t, s.Fleet, "nodes/prod/node-03.yaml", "install: false", "install: true\nbond: null")
	if r := s.provision(reinstall...); r.status == exitDone || !strings.Contains(r.out+r.err, "bond0") || len(s.Machines()[2].Boots()) != 1 {
		t.Fatalf("a node whose boot has no bond was booted %d times: %+v", len(s.Machines()[2].Boots()), r)
	}
	edit(t, s.Fleet, "nodes/prod/node-03.yaml", "\nbond: null", "")
	s.provision(reinstall...).says(t, exitDone)
	s.provision("config", "diff", "--cluster", "prod").says(t, exitDone)
}

func TestI16AWorkerThatIsAddedToAnAdoptedDHCPClusterWaitsForItsDiskAndHasItsName(t *testing.T) {
	t.Parallel()
	selector := func(m *fleet.Machine) string {
		return "machine: {install: {diskSelector: {serial: SYS-" + m.Name + "}}}\n"
	}
	s := newSiteOfOthers(t, func(m *fleet.Machine) {
		m.Devices = []talosnode.Device{{Path: "/dev/vda", Size: 8e12, Transport: "virtio"}, {Path: "/dev/nvme0n1", Size: 480e9, Transport: "nvme", Serial: "SYS-" + m.Name}}
	}, func(f *fleet.Fleet, i int) (address, patch string) {
		m := f.Machines()[i]
		return m.IP.String(), selector(m) + "---\napiVersion: v1alpha1\nkind: HostnameConfig\nauto: \"off\"\nhostname: " + m.Name + "\n"
	})
	spare := s.Machines()[3]
	s.adopt("--bmc", s.Machines()[2].BMC().URL()).says(t, exitDone)
	s.provision("inventory", "validate", "--strict").says(t, exitDone)
	s.provision("config", "diff", "--cluster", "prod").says(t, exitDone)
	if defaults := s.files()["nodes/prod/_defaults.yaml"]; !strings.Contains(defaults, "gateway: "+s.Gateway(0).Addr().String()) {
		t.Errorf("a boot from the network has no gateway:\n%s", defaults)
	}

	// With the MAC, the site's DHCP server reserves the ip.
	s.put("nodes/prod/node-04.yaml", fmt.Sprintf("install: true\nip: %s\nlabels: {role: worker}\nmac: %s\nbmc: {address: '%s'}\n", spare.IP, spare.Hardware.MACs[0], spare.BMC().URL()))
	for _, shared := range []string{"# as this release writes it\n", "machine: {install: {disk: /dev/vda}}\n"} {
		s.put("configs/prod/all/20-settings.yaml", shared)
		s.provision("inventory", "validate").says(t, exitDone, "node-04 has no install disk")
		s.provision("plan", "--cluster", "prod", "-o", "json").says(t, exitDone, `"lacks"`)
	}
	s.put("configs/prod/node/node-04/disk.yaml", selector(spare))
	s.provision("install", "--cluster", "prod", "--yes").says(t, exitDone)
	config, err := machineconfig.Parse(spare.ActiveConfig())
	if err != nil || config.Hostname() != "node-04" || len(config.Addresses()) > 0 {
		t.Errorf("the worker has the name %q and the addresses %v: %v", config.Hostname(), config.Addresses(), err)
	}
	s.provision("config", "diff", "--cluster", "prod").says(t, exitDone)
}

func TestAdoptionKeepsTheOperatorsBundleAndTemplates(t *testing.T) {
	t.Parallel()
	s := newBondedSite(t)
	theirs := map[string]string{
		"configs/prod/secrets.yaml":                textOf(t, filepath.Join(s.old, "configs", machineconfig.SecretsFile)),
		"configs/prod/all/host.yaml.tpl":           "apiVersion: v1alpha1\nkind: HostnameConfig\nauto: \"off\"\nhostname: {{ .Node.Host }}\n",
		"configs/prod/control-plane/etcd.yaml.tpl": "cluster: {etcd: {extraArgs: {election-timeout: \"{{ .Data.timeout }}\"}}}\n",
	}
	for name, text := range theirs {
		s.put(name, text)
	}
	s.put("configs/prod/all/tuning.yaml", "machine:\n  sysctls:\n    vm.swappiness: \"10\"\n")
	s.put("nodes/prod/_defaults.yaml", "data: {timeout: 5000}\n")
	dir := filepath.Join(s.dir, "configs", "prod")
	s.writesNothing([]string{"--patches", filepath.Join(dir, "none")}, exitUsage, "none")
	args := []string{"--secrets", filepath.Join(dir, "secrets.yaml"), "--patches", dir, "--version-contract", "v1.13", "--plain-key", "cluster.extraManifestHeaders"}
	s.writesNothing(append(args, "--dry-run"), exitDone, "configs/prod/all/tuning.yaml:3: machine.sysctls.vm.swappiness: configs/prod/adopted/all/10-removed.yaml:")
	var plan adopt.Plan
	if r := s.adopt(append(args, "-o", "json")...); json.Unmarshal([]byte(r.out), &plan) != nil || len(plan.Overrides) != 1 || len(plan.Overrides[0].Nodes) != 3 {
		t.Fatalf("the result is %+v", r)
	}
	s.provision("config", "diff", "--cluster", "prod").says(t, exitDone)
	s.provision("inventory", "validate").says(t, exitDone, "tuning.yaml:3")
	for name, text := range s.files() {
		if was, given := theirs[name]; given && text != was || !given && (strings.Contains(text, "election") || strings.Contains(text, "HostnameConfig") || strings.Contains(name, "secrets")) {
			t.Errorf("%s was changed, or repeats a given file", name)
		}
	}
}
