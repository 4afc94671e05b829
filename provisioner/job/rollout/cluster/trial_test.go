package cluster

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// twoConfigs is a node with an active and a stored config.
type twoConfigs struct {
	live.Talos
	active, stored []byte
	sent           []string
}

func (n *twoConfigs) Configs(context.Context, string) (active, stored []byte, err error) {
	return n.active, n.stored, nil
}

func (n *twoConfigs) Reconfigure(_ context.Context, _ string, data []byte, mode talos.ApplyMode, _ time.Duration) error {
	if n.stored, n.sent = data, append(n.sent, string(mode)+" "+string(data)); mode != talos.ApplyStaged {
		n.active = data
	}
	return nil
}

func newConfigsOf(ctx context.Context, node *twoConfigs) *nodeConfigs {
	set := live.Clients{Talos: func(inventory.Node, func(identity.Facts) error) live.Talos { return node }}
	o := Options{Simulated: &set, Tree: &inventory.Tree{Nodes: []inventory.Node{{Cluster: "prod", Name: "w-1"}}}}
	o.Request.Cluster = "prod"

	return &nodeConfigs{u: Open(ctx, o)}
}

func TestI21ARollbackSetsAnMTUBackBeforeItRemovesTheKey(t *testing.T) {
	t.Parallel()

	const previous = "version: v1alpha1\nmachine: {type: worker}\n---\napiVersion: v1alpha1\nkind: LinkConfig\nname: eth0\nup: true\n"

	node := &twoConfigs{active: []byte(previous)}
	c := newConfigsOf(t.Context(), node)
	r := rollout.Record{Node: "w-1"}

	var err error
	if r.Previous, err = c.Remember(t.Context(), r); err != nil {
		t.Fatal(err)
	}

	node.active = []byte(previous + "mtu: 9000\n")

	if err := c.Restore(t.Context(), r, ""); err == nil || !strings.Contains(string(node.active), "mtu: 1500") {
		t.Fatalf("the first call sent %q: %v", node.sent, err)
	}

	if err := c.Restore(t.Context(), r, ""); err != nil || string(node.active) != previous || !strings.HasPrefix(node.sent[0], string(talos.ApplyTry)) {
		t.Errorf("the node got %q: %v", node.sent, err)
	}
}

func TestI24ARevertedInventoryHasThePreviousConfigOfANodeThatReportsNone(t *testing.T) {
	t.Parallel()

	const previous = "version: v1alpha1\nmachine: {type: worker}\n"

	for wanted, isRestored := range map[string]bool{previous: true, previous + "debug: false\n": false} {
		node := &twoConfigs{active: []byte(previous + "debug: true\n")}
		c := newConfigsOf(t.Context(), node)
		c.wanted = map[string]func() (machineconfig.Config, error){
			"w-1": func() (machineconfig.Config, error) { return machineconfig.Parse([]byte(wanted)) },
		}

		err := c.Restore(t.Context(), rollout.Record{Node: "w-1", Previous: digestOf([]byte(previous))}, "")
		if (err == nil) != isRestored || (len(node.sent) > 0) != isRestored || (string(node.active) == previous) != isRestored {
			t.Errorf("the inventory has %q, and the node got %q: %v", wanted, node.sent, err)
		}
	}
}

func TestARollbackOnlyActivatesWhatWasActiveBefore(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		stored  []byte
		resumed bool
		want    []string
	}{
		"after a boot":                  {nil, false, []string{"no-reboot old"}},
		"with a staged config":          {[]byte("staged"), false, []string{"no-reboot old", "staged staged"}},
		"resumed":                       {[]byte("old"), true, []string{"no-reboot old"}},
		"resumed after a boot":          {nil, true, nil},
		"resumed, with a staged config": {[]byte("staged"), true, nil},
	} {
		node := &twoConfigs{active: []byte("old"), stored: tc.stored}
		ctx := t.Context()
		c, r := newConfigsOf(ctx, node), rollout.Record{Node: "w-1"}
		var err error
		if r.Previous, err = c.Remember(ctx, r); err != nil {
			t.Fatal(err)
		}
		if node.active = []byte("tried"); tc.resumed {
			c = &nodeConfigs{u: c.u}
		}
		for range 2 {
			if err := c.Restore(ctx, r, ""); (err == nil) != (tc.want != nil) || !slices.Equal(node.sent, tc.want) {
				t.Errorf("%s: the node got %q, want %q: %v", name, node.sent, tc.want, err)
			}
		}
	}
}
