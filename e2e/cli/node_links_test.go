package cli_test

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
)

// newCabledCluster returns machines that are off, and have their ip but no config. Each has the NICs with the names of one text.
func newCabledCluster(t *testing.T, nics ...string) growingCluster {
	t.Helper()
	byNode := map[string][]fleet.Card{}
	for i, names := range nics {
		node := fmt.Sprintf("node-%02d", i+1)
		for name := range strings.FieldsSeq(names) {
			byNode[node] = append(byNode[node], fleet.Card{Name: name})
		}
	}
	g := growingCluster{t: t, Fleet: startFleet(t, fleet.Config{
		Nodes: len(nics), PerChassis: 1, TalosVersion: "v1.14.1", TimeScale: 0.01, InstallTime: 100 * time.Millisecond, ReadyTime: 50 * time.Millisecond,
		Adjust: func(m *fleet.Machine) { m.SetCards(byNode[m.Name]...) },
	})}
	edit(t, g.Fleet, "nodes/demo/_defaults.yaml", "interface: eth0\n", "")
	edit(t, g.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1s")
	return g
}

func (g growingCluster) addPatch(name, text string) {
	g.t.Helper()
	file := filepath.Join(folderOf(g.Fleet), "configs/demo", name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		g.t.Fatal(err)
	}
	writeFile(g.t, file, text)
}

// initWithVIP makes all machines control planes, whose endpoint a patch puts on eth0.
func (g growingCluster) initWithVIP() (vip string) {
	g.t.Helper()
	vip = g.Machines()[len(g.Machines())-1].IP.Next().String()
	g.do("cluster init --control-planes node-* --install-disk /dev/vda --endpoint https://"+vip+":6443").says(g.t, exitDone)
	g.addPatch("controlplane/vip.yaml", "apiVersion: v1alpha1\nkind: Layer2VIPConfig\nname: "+vip+"\nlink: eth0\n")
	return vip
}

// summaryWarnings returns the warnings that a run has printed after its last event.
func summaryWarnings(r result) string {
	end := r.out[strings.LastIndex(r.out, "Installed")+1:]
	_, warnings, _ := strings.Cut(end, "Warnings:")
	return warnings
}

func TestNoDiskIsWrittenWhileNoControlPlaneHasTheLinkOfTheEndpoint(t *testing.T) {
	t.Parallel()
	g := newCabledCluster(t, "eno1", "eno1", "eno1")
	vip := g.initWithVIP()
	g.do("install --yes --until installed").says(t, exitFailed, vip, "eth0", "eno1")
	g.do("plan").says(t, exitFailed, "eth0", "eno1")
	for _, m := range g.Machines() {
		if m.Disk.State().Installed() {
			t.Errorf("%s was installed", m.Name)
		}
	}
	edit(t, g.Fleet, "configs/demo/controlplane/vip.yaml", "eth0", "eno1")
	g.do("install --yes --until installed").says(t, exitDone)
}

func TestOneControlPlaneWithTheLinkOfTheEndpointSuffices(t *testing.T) {
	t.Parallel()
	g := newCabledCluster(t, "eno1", "eno1", "eth0")
	vip := g.initWithVIP()
	r := g.do("install --yes --until installed")
	r.says(t, exitDone)
	if got := summaryWarnings(r); !strings.Contains(got, vip) {
		t.Errorf("the summary does not warn of %s:\n%s", vip, r.out)
	}
}

func TestTheAddressThatTheKubeletTakesIsForetoldAndCanBeChosen(t *testing.T) {
	t.Parallel()
	g := newCabledCluster(t, "eno1 eno2", "eno1 eno2", "eno1 eno2")
	g.do("install --yes").says(t, exitDone)
	g.do("cluster init --control-planes node-01 --install-disk /dev/vda --endpoint https://k8s.example.com:6443").says(t, exitDone)
	const storage = "apiVersion: v1alpha1\nkind: LinkConfig\nname: eno2\naddresses: [{address: %s/24}]\n"
	pinned := g.Machines()[2].IP
	network := netip.PrefixFrom(pinned, 16).Masked().String()
	g.addPatch("node/node-02/storage.yaml", fmt.Sprintf(storage, "10.10.0.2"))
	g.addPatch("node/node-03/storage.yaml",
		fmt.Sprintf(storage, "10.10.0.3")+"---\napiVersion: v1alpha1\nkind: KubeNodeConfig\nnodeIP: {validSubnets: ["+network+"]}\n")
	g.do("plan").says(t, exitDone, "Warnings:", "10.10.0.2", network)
	r := g.do("install --yes")
	r.says(t, exitDone)
	if got := summaryWarnings(r); !strings.Contains(got, "10.10.0.2") || strings.Contains(got, "node-03") {
		t.Errorf("the summary must only warn of node-02:\n%s", r.out)
	}
	want := map[string]string{"node-01": g.Machines()[0].IP.String(), "node-02": "10.10.0.2", "node-03": pinned.String()}
	for _, n := range g.Clusters()[0].Nodes {
		if n.NodeIP != want[n.Name] {
			t.Errorf("the Node %s is at %s, want %s", n.Name, n.NodeIP, want[n.Name])
		}
	}
	g.do("config diff").says(t, exitDone)
}

func TestNodesThatHaveBootedWithTheirIPAreInstalledOnABond(t *testing.T) {
	t.Parallel()
	g := newCabledCluster(t, "eno1 eno2")
	g.do("install --yes").says(t, exitDone)
	g.do("cluster init --control-planes node-01 --install-disk /dev/vda --endpoint https://k8s.example.com:6443 --bond 802.3ad").says(t, exitDone)
	g.do("install --yes").says(t, exitDone)
}
