package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// The nodes have their addresses before their first boot, so that the emulated switch judges the
// kernel command line as well as the config.
func TestNodesBootAndInstallThroughCardsVLANsAndBonds(t *testing.T) {
	t.Parallel()
	tagged := []uint16{120}
	second := []fleet.Card{{Name: "eno1", NoCable: true}, {Name: "enp1s0f0np0", Tagged: tagged}}
	bonded := []fleet.Card{{Name: "eno1", Tagged: tagged, LACP: true, Fallback: true}, {Name: "eno2", Tagged: tagged, LACP: true, Fallback: true}}
	nodes := map[string]struct {
		cards []fleet.Card
		keys  string
	}{
		"node-01": {second, ""},
		"node-02": {second, "vlan: 120\n"},
		"node-03": {second, "vlan: 120\ninterface: enp1s0f0np0\n"},
		"node-04": {bonded, "vlan: 120\nmtu: 9000\nbond: {members: [eno1, eno2]}\n"},
		"node-05": {bonded, "vlan: 120\nkernelArgs: talos.platform=metal slab_nomerge pti=on bond=bond0:eno1,eno2:mode=802.3ad:9000\n"},
	}
	for _, version := range []string{"v1.10.9", "v1.14.1"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			f := startFleet(t, fleet.Config{
				Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: len(nodes)}}, MachineConfigs: true, TalosVersion: version, TimeScale: 0.01, InstallTime: 100 * time.Millisecond,
				Adjust: func(m *fleet.Machine) { m.SetCards(nodes[m.Name].cards...) },
			})
			dir := filepath.Dir(f.ConfigFile())
			err := writeClusterFiles(t, machineconfig.Cluster{Name: "prod", Endpoint: "https://k8s.example.com:6443", TalosVersion: version}, filepath.Join(dir, "made"))
			if err != nil {
				t.Fatal(err)
			}
			writeFile(t, filepath.Join(dir, "nodes/prod/_defaults.yaml"),
				"machineConfig: ../../made/controlplane.yaml\nconfigPatches: [../../made/node.yaml.tmpl]\ntalosconfig: ../../made/talosconfig\ninstallDisk: /dev/vda\n")
			want := map[string]string{}
			for i, m := range f.Machines() {
				keys, ip := nodes[m.Name].keys, m.IP.As4()
				address := fmt.Sprintf("ip: %s/16\ngateway: 127.%d.0.1\n", m.IP, ip[1])
				if keys != "" {
					address = fmt.Sprintf("ip: 127.%[1]d.120.%[2]d/24\ngateway: 127.%[1]d.120.1\n", ip[1], 11+i)
				}
				file := filepath.Join(dir, "nodes/prod", m.Name+".yaml")
				text, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				writeFile(t, file, strings.Replace(string(text), "ip: "+m.IP.String()+"\n", address+keys, 1))
				want[m.Name] = "Installed"
			}
			r, last := provisionCluster(t, f, "prod", "--until", "installed")
			if diff := cmp.Diff(want, states(last)); diff != "" {
				t.Errorf("(-want +got):\n%s\n%+v\n%s", diff, last, r.err)
			}
		})
	}
}
