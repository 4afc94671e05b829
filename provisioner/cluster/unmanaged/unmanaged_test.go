package unmanaged

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	address   = "10.0.0.2"
	uuid      = "4c4c4544-0042-3510-8052-b4c04f4e3332"
	otherUUID = "4c4c4544-0051-4410-8033-c7c04f4d3933"
)

// scene is a cluster whose control plane cp has a file. The Ready worker n2 has none, unless a case adds one.
type scene struct {
	Survey
	dead bool
	// followed means that n2 accepts the credentials of other clusters.
	followed bool
}

func newScene() *scene {
	s := &scene{Survey: Survey{
		Cluster: "prod", Known: machines.New(nil, nil),
		Objects: []workloads.KubernetesNode{{Name: "cp", Ready: true}, {Name: "n2", Addresses: []string{address}, SystemUUID: uuid, Ready: true}},
		Etcd: verdict.Etcd{
			Members: []talos.Member{{ID: 1, Hostname: "cp"}},
			Status:  map[string]verdict.EtcdStatus{"cp": {MemberStatus: talos.MemberStatus{MemberID: 1, Leader: 1}}},
		},
	}}
	s.addFile(inventory.Node{Cluster: "prod", Name: "cp", IP: "10.0.0.1"}, "cp")
	s.Probe = func(context.Context, string) talos.Observation {
		if s.dead {
			return talos.Observation{State: talos.Unreachable}
		}
		return talos.Observation{State: talos.Configured}
	}
	s.Accepts = func(context.Context, inventory.Node, string) bool { return s.followed }
	return s
}

func (s *scene) moveFile() { s.addFile(inventory.Node{Cluster: "dev", Name: "n2", UUID: uuid}, "") }

// addFile adds a node whose Talos reports a Node as its own, or is silent for "".
func (s *scene) addFile(n inventory.Node, objectName string) {
	m := &observation.Machine{Node: n, Host: n.IP}
	if objectName != "" {
		m.System, m.Running.Reached, m.Running.Kubernetes.Name = observation.Configured, true, objectName
	}
	if s.Files = append(s.Files, n); n.Cluster == s.Cluster {
		s.Observed = append(s.Observed, m)
	}
}

func (s *scene) die() { s.dead, s.Objects[1].Ready = true, false }

func (s *scene) joinEtcd() {
	s.Etcd.Members = append(s.Etcd.Members, talos.Member{ID: 0xbeef, Hostname: "n2", PeerURLs: []string{"https://" + address + ":2380"}})
}

func (s *scene) record(facts identity.Facts) {
	s.Known = machines.New([]store.Machine{{ID: "m2", Cluster: "prod", Node: "n2", Facts: facts}}, nil)
}

func loadBrokenNode(t *testing.T) inventory.Node {
	t.Helper()

	folder := t.TempDir()
	if err := os.WriteFile(filepath.Join(folder, "n9.yaml"), []byte("uuid: [\n"), 0o600); err != nil {
		t.Fatal(err)
	}

	tree, _, err := inventory.Load(folder)
	if err != nil {
		t.Fatal(err)
	}

	return tree.Nodes[0]
}

func TestAMemberWithoutAFileGetsTheCommandThatRemovesIt(t *testing.T) {
	t.Parallel()
	const remove = "provision remove n2 --cluster prod"
	broken := loadBrokenNode(t)
	for name, c := range map[string]struct {
		change func(*scene)
		want   []string
	}{
		"a worker":      {func(*scene) {}, []string{"worker: " + remove}},
		"a dead worker": {(*scene).die, []string{"worker: " + remove + " --dead"}},
		"a worker that is not Ready, and responds": {func(s *scene) { s.Objects[1].Ready = false }, []string{"worker: " + remove}},
		"a control plane is one member":            {(*scene).joinEtcd, []string{"controlplane: " + remove}},
		"an etcd member without a Node": {func(s *scene) {
			s.joinEtcd()
			s.dead, s.Objects = true, s.Objects[:1]
		}, []string{"controlplane: " + remove + " --dead"}},
		"a Node that runs no Talos":    {func(s *scene) { s.dead = true }, []string{"worker: kubectl delete node n2"}},
		"a broken file may be its own": {func(s *scene) { s.addFile(broken, "") }, []string{"worker: provision inventory validate"}},
		"a Node of a cloud":            {func(s *scene) { s.Objects[1].ProviderID = "aws:///a/i-1" }, nil},
		"a Node with a provider that the state knows": {func(s *scene) {
			s.Objects[1].ProviderID = "hrobot://1"
			s.record(identity.Facts{UUID: uuid})
		}, []string{"worker: " + remove}},
		"a renamed file":                {func(s *scene) { s.addFile(inventory.Node{Cluster: "prod", Name: "new"}, "n2") }, nil},
		"a renamed file of a dead node": {func(s *scene) { s.die(); s.addFile(inventory.Node{Cluster: "prod", Name: "new", IP: address}, "") }, nil},
		"a renamed file that only the state ties to a dead node": {func(s *scene) {
			s.die()
			s.joinEtcd()
			s.record(identity.Facts{BoardSerial: "ZM12345"})
			s.addFile(inventory.Node{Cluster: "prod", Name: "new", BoardSerial: "ZM12345"}, "")
		}, nil},
		"a dead node whose Node has a domain": {func(s *scene) {
			s.die()
			s.Objects[1].Name = "n2.example.com"
			s.addFile(inventory.Node{Cluster: "prod", Name: "n2"}, "")
		}, nil},
		"a file that has moved to another cluster": {(*scene).moveFile, []string{"worker: " + remove}},
		"a moved file of a dead node": {func(s *scene) {
			s.die()
			s.record(identity.Facts{UUID: uuid})
			s.moveFile()
		}, []string{"worker: " + remove + " --dead"}},
		"a moved file of a dead node that the state does not know": {func(s *scene) { s.die(); s.moveFile() }, []string{"worker: kubectl delete node n2"}},
		"two folders for one cluster":                              {func(s *scene) { s.followed = true; s.moveFile() }, nil},
		"a namesake in another cluster":                            {func(s *scene) { s.addFile(inventory.Node{Cluster: "dev", Name: "n2", UUID: otherUUID}, "") }, []string{"worker: " + remove}},
		"what a moved machine has left behind": {func(s *scene) {
			s.Objects[1].Ready = false
			s.followed = true
			s.moveFile()
		}, []string{"worker: kubectl delete node n2"}},
		"a dead control plane whose address was given away": {func(s *scene) {
			s.die()
			s.joinEtcd()
			s.addFile(inventory.Node{Cluster: "prod", Name: "new", IP: address}, "new")
			s.Etcd.Status["new"] = verdict.EtcdStatus{MemberStatus: talos.MemberStatus{MemberID: 3}}
		}, []string{"controlplane: talosctl etcd remove-member beef --nodes 10.0.0.1 && kubectl delete node n2"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newScene()
			c.change(s)
			found := Find(t.Context(), s.Survey)
			got := make([]string, 0, len(found))
			for _, m := range found {
				got = append(got, m.Role+": "+m.Command)
			}
			if diff := cmp.Diff(c.want, got, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("members (-want +got):\n%s", diff)
			}
			if slices.ContainsFunc(found, func(m Member) bool { return m.Removable != (m.Command == remove || m.Command == remove+" --dead") }) {
				t.Errorf("`provision remove` accepts other members than it is printed for: %+v", found)
			}
		})
	}
}
