package live

import (
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestAMemberIsFoundAtTheAddressThatItHasNow(t *testing.T) {
	t.Parallel()

	c := New(Options{Name: "demo", Simulated: &Clients{}, Tree: &inventory.Tree{Nodes: []inventory.Node{
		{Cluster: "other", Name: "x", IP: "10.0.0.3"},
		{Cluster: "demo", Name: "a", IP: "10.0.0.1"}, {Cluster: "demo", Name: "b", IP: "10.0.0.2"},
	}}})

	expect := func(names map[string]string) {
		t.Helper()

		for host, name := range names {
			if n, found := c.MemberAt(host); n.Name != name || found != (name != "") || found && n.IP != host {
				t.Errorf("at %s is %q with the address %s, want %q", host, n.Name, n.IP, name)
			}
		}
	}

	expect(map[string]string{"10.0.0.1": "a", "10.0.0.2": "b", "10.0.0.3": ""})

	c.MoveMember("a", "10.0.0.3")
	c.MoveMember("b", "10.0.0.1")
	expect(map[string]string{"10.0.0.1": "b", "10.0.0.2": "", "10.0.0.3": "a"})

	if n, found := c.Member("a"); !found || n.IP != "10.0.0.3" {
		t.Errorf("a has the address %s", n.IP)
	}
}
