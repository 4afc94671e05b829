package managed_test

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/talosnode"
)

const (
	vlan     = 41
	cephDisk = "/dev/sdb"
	takeDown = "Take a server down for a repair"
)

// repairSite is the result of the tutorial, on a VLAN. Its workers have Ceph on a disk that is smaller than a new system disk.
type repairSite struct {
	*testing.T
	lab   *lab.Lab
	fleet *fleet.Fleet
	page  *lab.Reader
	// members are the names of the nodes that the cluster should have.
	members []string
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func TestEveryProcedureForNodesEndsHealthyAndKeepsTheDataDisks(t *testing.T) {
	t.Parallel()
	needs.E2E(t, "repairs many machines")
	tutorial, nodes, operations := readPage(t, "managed-from-git.md"), readPage(t, "nodes.md"), readPage(t, "operations.md")
	_, move, _ := strings.Cut(operations, "\n## Move to another host\n")
	move, _, _ = strings.Cut(move, "\n## ")

	// This site has one cluster, so TestAWorkerWhoseFileHasMovedLeavesItsOldClusterAndJoinsTheNewOne follows that section.
	nodes = regexp.MustCompile(`(?s)\n## Move a node to another cluster\n.*?\n## `).ReplaceAllString(nodes, "\n## ")

	link := func(files string) {
		lab.LinkReadersPrograms(t, files)
		if err := os.Symlink(needs.Cached(t, "kubectl"), files+"/kubectl"); err != nil {
			t.Fatal(err)
		}
	}
	lab.RunFor(t, 40*time.Minute, link, func(l *lab.Lab) {
		s := &repairSite{T: t, lab: l}
		s.followTutorial(tutorial)
		s.page = s.newReader(nodes + "\n## Move to another host\n" + move)
		for _, procedure := range []func(){
			s.addPinnedNode, s.holdNode, s.replaceMemory, s.replaceSystemDisk, s.replaceBoard, s.replacePinnedNIC,
			s.reinstallNode, s.removeNode, s.replaceDeadServer, s.renameNode, s.moveToAnotherHost,
		} {
			procedure()
			s.awaitHealthy()
		}
		if outages := s.fleet.Outages("k8s-prod"); outages != 0 {
			t.Errorf("etcd has lost its quorum %d times", outages)
		}
	})
}

// newReader spares the test the minute between two polls of the daemon.
func (s *repairSite) newReader(page string) *lab.Reader {
	reader := s.lab.NewReader(page)
	reader.Limit, reader.Answer = commandTime, newUser
	reader.After = func(command string) {
		if strings.HasSuffix(command, "git push") && s.page != nil {
			s.enter("provision reload || true")
		}
	}
	return reader
}

func (s *repairSite) enter(line string) string { return s.lab.Type(line, commandTime, newUser) }

func (s *repairSite) machine(number int) *fleet.Machine { return s.fleet.Machines()[number-1] }

func (s *repairSite) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *repairSite) followTutorial(page string) {
	config := fleet.Config{
		Cluster: "k8s-prod", Nodes: 5, Kubernetes: true, Rack: &fleet.Rack{Endpoint: netip.MustParseAddr("10.40.41.10")},
		Adjust: func(m *fleet.Machine) { m.Devices[1].Size = 800e9 },
	}
	s.fleet = s.lab.StartEmulatedRack(config, bmcPassword, fleet.Card{Name: "eno1", NoCable: true}, fleet.Card{Name: "eno2", Tagged: []uint16{vlan}})
	page, _, _ = strings.Cut(page, "\n## Change a patch\n")
	onVLAN := strings.NewReplacer("--cni none", fmt.Sprintf("--vlan %d --gateway 10.40.41.1 --cni none", vlan), "10.40.0.11-10.40.0.60", "10.40.41.11-10.40.41.60/24", "10.40.0.", "10.40.41.")
	reader := s.newReader(onVLAN.Replace(page))
	reader.Follow("Describe the cluster")
	s.lab.SetKeys("provision.yaml", "budgets: {minRebootInterval: 1s}\nserve: {probeInterval: 2s}\n")
	s.lab.CopyChart("charts/cni")
	reader.Follow("Install it with your CNI")
	reader.Follow("Start the daemon")
	reader.Follow("Add a node")
	s.lab.Shell("install " + s.lab.Files + "/kubectl " + lab.Bin)
	s.enter("install -D -m 600 k8s-prod.kubeconfig ~/.kube/config && provision reload")
	s.members = []string{"node-01", "node-02", "node-03", "node-04"}
	s.awaitMembers()
	s.machine(4).AddFormat(cephDisk, talosnode.Bluestore)
}

// awaitMembers waits until Kubernetes has exactly the members, each Ready and schedulable.
func (s *repairSite) awaitMembers() {
	s.Helper()
	want := strings.Join(slices.Sorted(slices.Values(s.members)), " Ready ") + " Ready"
	s.enter(fmt.Sprintf(`until [ "$(kubectl get nodes --no-headers | awk '{print $1, $2}' | xargs)" = '%s' ]; do sleep 1; done`, want))
}

// awaitHealthy is the end of every procedure.
func (s *repairSite) awaitHealthy() {
	s.Helper()
	s.awaitMembers()
	s.enter("until provision status --cluster k8s-prod | grep -q '^k8s-prod is Ready'; do sleep 2; done")
	s.enter("provision cluster health k8s-prod && provision inventory validate && git diff --exit-code origin/main")
	for _, worker := range []int{4, 5} {
		if left := s.machine(worker).LeftOn(cephDisk); !slices.Equal(left, []string{talosnode.Bluestore}) {
			s.Fatalf("the Ceph disk of machine %d has %q", worker, left)
		}
	}
}

// addPinnedNode names the NIC by its MAC, as earlier releases did.
func (s *repairSite) addPinnedNode() {
	pin := fmt.Sprintf("sed -i 's/^interface: .*/interface: %s/' nodes/k8s-prod/node-05.yaml && git add", s.machine(5).Hardware.MACs[1])
	s.page.FollowBlock("Add a node", 0, "git add", pin)
	s.members = append(s.members, "node-05")
	s.awaitMembers()
	s.machine(5).AddFormat(cephDisk, talosnode.Bluestore)
}

func (s *repairSite) holdNode() { s.page.FollowBlock("Hold a node", 0) }

func (s *repairSite) replaceMemory() {
	s.page.FollowBlock(takeDown, 0)
	s.page.FollowBlock(takeDown, 1)
}

func (s *repairSite) replaceSystemDisk() {
	s.page.FollowBlock(takeDown, 0)
	s.machine(4).ReplaceDisk("/dev/nvme0n1", talosnode.Device{
		Path: "/dev/nvme0n1", Size: 960e9, Model: "Bigger", Transport: "nvme", Serial: "NEW1", Symlinks: []string{"/dev/disk/by-id/nvme-Bigger_NEW1"},
	})
	s.page.FollowBlock("Replace a system disk", 0)
	s.page.FollowBlock("Replace a system disk", 1)
}

func (s *repairSite) replaceBoard() {
	before := s.machine(2).Disk.State()
	s.page.FollowBlock(takeDown, 0, "node-04", "node-02")
	s.check(s.machine(2).ReplaceBoard(s.Context()))
	s.page.FollowBlock("Replace a mainboard or a NIC", 0)
	if after := s.machine(2).Disk.State(); after.Volume != before.Volume || after.EtcdMember != before.EtcdMember {
		s.Error("the installation or its etcd member was replaced")
	}
}

func (s *repairSite) replacePinnedNIC() {
	s.page.FollowBlock(takeDown, 0, "node-04", "node-05")
	s.check(s.machine(5).ReplaceNIC(s.Context(), 1))
	if shown := s.enter("provision inventory discover --bmc 10.99.0.6 --cluster k8s-prod --write"); !strings.Contains(shown, "#a-node-that-is-pinned-to-a-mac") {
		s.Error("discover has not said that the node is pinned")
	}
	s.enter("git commit -am 'Replace a NIC' && git push && provision release node-05 --cluster k8s-prod")
	s.reinstallNode()
	s.enter("kubectl uncordon node-05")
}

func (s *repairSite) reinstallNode() { s.page.FollowBlock("Reinstall a node", 0) }

func (s *repairSite) removeNode() {
	if shown := s.page.FollowBlock("Remove a node", 0); !strings.Contains(shown, cephDisk) {
		s.Error("the removal has not named the disk that keeps its data")
	}
	s.members = slices.DeleteFunc(s.members, func(name string) bool { return name == "node-05" })
}

func (s *repairSite) replaceDeadServer() {
	s.check(s.machine(3).PowerOff(s.Context()))
	s.enter("until kubectl get node node-03 | grep -q NotReady; do sleep 1; done")
	s.page.FollowBlock("Replace a dead server", 0)
	s.check(s.machine(3).ReplaceServer(s.Context()))
	s.page.FollowBlock("Replace a dead server", 1)
	s.members = []string{"node-01", "node-02", "node-04", "node-05"}
}

func (s *repairSite) renameNode() {
	s.page.FollowBlock("Rename a node or a cluster", 0)
	s.page.FollowBlock("Rename a node or a cluster", 1)
	s.members = []string{"node-01", "node-02", "crane-04", "node-05"}
}

// moveToAnotherHost has only one host, so the new daemon gets another directory for its state.
func (s *repairSite) moveToAnotherHost() {
	s.enter("provision state backup ~/provision.backup && sudo pkill -f '^provision serve' && while pgrep -f '^provision serve'; do sleep 1; done")
	s.page.FollowBlock("Move to another host", 0, "provision assets ipxe", "sed -i '/^state:/d' provision.yaml && echo 'state: new-state' >>provision.yaml && provision assets ipxe")
	s.page.FollowBlock("Move to another host", 1)
}
