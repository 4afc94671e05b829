package observation

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

const (
	controlPlaneIP, offIP = "10.0.1.1", "10.0.1.2"
	offUUID, otherUUID    = "7a1e0000-0000-4000-8000-000000000002", "7a1e0000-0000-4000-8000-000000000009"
)

// lists is an Admin with the lists of a running cluster.
type lists struct {
	answering
	discovered []talos.ClusterMember
	voters     []talos.Member
	nodes      []Registration
	nodesErr   error
	state      []store.Machine
}

func (lists) Endpoints() []string { return []string{controlPlaneIP} }

func (l lists) Members(context.Context, string) ([]talos.ClusterMember, error) {
	return append(l.discovered, talos.ClusterMember{Hostname: "cp", Addresses: []string{controlPlaneIP}, Role: "controlplane"}), nil
}

func (l lists) EtcdMembers(context.Context, string) ([]talos.Member, error) { return l.voters, nil }

func nodeObject(name, address, uuid string, ready bool) []Registration {
	return []Registration{{ClusterMember: talos.ClusterMember{Hostname: name, Addresses: []string{address}}, UUID: uuid, Ready: ready}}
}

func TestI14TheRunningMembersTellWhetherAMachineThatIsOffIsOneOfThem(t *testing.T) {
	t.Parallel()
	own, discovered := nodeObject("off", offIP, offUUID, false), []talos.ClusterMember{{Hostname: "off"}}
	wiped := store.Machine{ID: "m", Cluster: "a", Node: "off", Facts: identity.Facts{UUID: offUUID}, WasInstalled: true}
	removed := wiped
	removed.Removed = time.Now()
	namesake := store.Machine{ID: "m", Cluster: "a", Node: "off", BMC: "10.9.0.9", Facts: identity.Facts{UUID: otherUUID}}

	for name, c := range map[string]struct {
		lists
		member bool
	}{
		"nobody lists it":                        {lists{}, false},
		"only Kubernetes still lists it":         {lists{nodes: own}, true},
		"its Node is still Ready":                {lists{nodes: nodeObject("off", offIP, offUUID, true)}, true},
		"only etcd lists it":                     {lists{voters: []talos.Member{{Hostname: "off"}}}, true},
		"discovery lists a removed member":       {lists{discovered: discovered}, false},
		"discovery lists it, without Kubernetes": {lists{discovered: discovered, nodesErr: errors.New("no answer")}, true},
		"its name and address were changed":      {lists{nodes: nodeObject("old", "10.0.2.2", offUUID, false)}, true},
		"a working member shares its UUID":       {lists{nodes: nodeObject("other", "10.0.2.2", offUUID, true)}, false},
		"its mainboard may have been replaced":   {lists{nodes: nodeObject("off", offIP, otherUUID, false)}, true},
		"it has the name of a known machine":     {lists{nodes: nodeObject("off", offIP, otherUUID, false), state: []store.Machine{namesake}}, false},
		"it has the address of a dead machine":   {lists{nodes: nodeObject("dead", offIP, otherUUID, false)}, false},
		"its disk was replaced":                  {lists{nodes: own, state: []store.Machine{wiped}}, false},
		"it has joined again since its removal":  {lists{nodes: own, state: []store.Machine{removed}}, true},
	} {
		n := inventory.Node{Cluster: "a", Name: "off", IP: offIP, Install: true}
		n.BMC.Address = "10.9.0.2"
		o := observerAt(t, controlPlaneIP, c.lists, n)
		o.Known = machines.New(c.state, nil)
		o.Nodes = func(context.Context, inventory.Node, string) ([]Registration, error) { return c.nodes, c.nodesErr }
		isOff := func(context.Context, inventory.Node) (bmc.Identity, error) {
			return bmc.Identity{Facts: identity.Facts{UUID: offUUID}, PowerState: bmc.Off}, nil
		}

		m, err := o.One(t.Context(), Target{Node: n, BMC: isOff, Membership: true})
		if err != nil || (m.Membership.Cluster == "a") != c.member {
			t.Errorf("%s: %+v, %v; want a member: %t", name, m.Membership, err, c.member)
		}
	}
}
