package rollout_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/remove"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/job/rollout/cluster"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// rack lets the real package cluster work on a world. It has the inventory and the state that this needs.
type rack struct {
	*world
	nodes []inventory.Node
	state *store.Store
	dir   string
	// newest is nil unless a daemon has the inventory.
	newest func() source.Generation
	// volumes are on every node, beside STATE.
	volumes []talos.Volume
	// toMaintenance is the mode of its removals, and reset has the names of the machines that they have left so, by host.
	toMaintenance bool
	reset         map[string]string
	// shelf is nil unless a node has data disks. wipeDataDisks is the flag of its removals.
	shelf         *shelf
	wipeDataDisks string
	// disruption is that of the work in progress.
	disruption rollout.Disruption
}

func uuidOf(name string) string {
	return fmt.Sprintf("4c4c4544-0031-4010-8035-%012x", memberID(name)&0xffffffffffff)
}

// inRack returns the rack of the world, which the first call makes.
func (w *world) inRack() *rack {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.rack != nil {
		return w.rack
	}
	r := &rack{world: w, dir: w.t.TempDir(), reset: map[string]string{}}
	var err error
	if r.state, err = store.Open(filepath.Join(r.dir, "state.db")); err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { r.check(r.state.Close()) })
	for _, name := range slices.Sorted(maps.Keys(w.boxes)) {
		r.nodes = append(r.nodes, inventory.Node{
			Cluster: "prod", Name: name, IP: w.boxes[name].Host, UUID: uuidOf(strings.TrimPrefix(w.boxes[name].ownUUID, "uuid-")), Install: true,
			BMC: inventory.BMC{Address: name + ".bmc.example"}, Labels: map[string]string{"role": w.boxes[name].role},
		})
	}
	w.rack = r
	return r
}

func (r *rack) check(err error) {
	if err != nil {
		r.t.Error(err)
	}
}

// clusterOptions returns options whose inventory cannot be read again, so that the first one stays.
func (r *rack) clusterOptions(o rollout.Options) cluster.Options {
	config := cluster.DefaultConfig()
	config.Windows = o.Windows
	access := &talos.Access{NotAfter: time.Now().AddDate(1, 0, 0)}
	return cluster.Options{
		Config: config, Inventory: filepath.Join(r.dir, "absent"), Tree: &inventory.Tree{Nodes: r.nodes}, State: r.state, Holder: "test", Simulated: r.clients(),
		Access: func(inventory.Node) (*talos.Access, error) { return access, nil }, Publish: r.publish, Log: slog.New(slog.DiscardHandler),
	}
}

// clients are those through which package cluster reaches the world.
func (r *rack) clients() *live.Clients {
	set := &live.Clients{
		Dial: func(_ context.Context, n inventory.Node) (power.Client, error) {
			return rackBMC{w: r.world, node: n}, nil
		},
		Talos: func(_ inventory.Node, confirm func(identity.Facts) error) live.Talos {
			return rackTalos{parts: parts{r.world}, confirm: confirm}
		},
		Observer: func() *observation.Observer {
			return &observation.Observer{
				Probe:  r.probe,
				Admin:  func(inventory.Node) observation.Admin { return rackTalos{parts: parts{r.world}} },
				Config: func(inventory.Node) (machineconfig.Config, bool) { return machineconfig.Config{}, false },
			}
		},
		Kubernetes: rackKube{kube{r.world}}, Disks: rackDisks{r},
	}
	if r.habits != nil {
		set.Custom = rackHooks{r.habits, r}
	}
	return set
}

// probe waits for a silent address as the real one does, because a subnet does not refuse for it.
func (r *rack) probe(ctx context.Context, host string) talos.Observation {
	seen := talos.Observation{Host: host, State: talos.Configured}
	var name string
	if r.with(func() { name = r.reset[host] }); name != "" {
		return talos.Observation{Host: host, State: talos.Maintenance, Stage: "maintenance", Ready: true, Facts: identity.Facts{UUID: uuidOf(name)}, Volumes: []talos.Volume{}}
	}
	switch seen.Err = r.node(ctx, "Probe", host, func(*box) error { return nil }); {
	case errors.Is(seen.Err, talos.ErrInMaintenance):
		seen.State = talos.Maintenance
	case seen.Err != nil:
		seen.State = talos.Unreachable
		select {
		case <-ctx.Done():
		case <-time.After(5 * time.Second):
		}
	}
	return seen
}

// remove runs the real removal of a node.
func (r *rack) remove(ctx context.Context, o rollout.Options, node string) error {
	r.exchange()
	defer r.exchange()
	r.disruption = rollout.DisruptionRemoval
	request := api.RemovalRequest{Cluster: "prod", Node: node, ToMaintenance: r.toMaintenance, WipeDataDisks: r.wipeDataDisks}
	removal, err := remove.NewRemoval(ctx, r.clusterOptions(o), request, "mei")
	if err != nil {
		return err
	}
	removal.Follow(r.newest)
	return removal.Run(ctx)
}

// publish shows a step of a removal to the watchers of the world.
func (r *rack) publish(e store.Event) {
	record := rollout.Record{Node: e.Node, State: lifecycle.State(e.State), Message: e.Message, Disruption: r.disruption}
	for prefix, step := range map[string]string{"cordoning ": "cordoning", "wiping /dev": "installing", "rebooting": "ordering"} { // an event does not have the step
		if strings.HasPrefix(e.Message, prefix) {
			record.Step = step
		}
	}
	_ = r.do(context.Background(), "Record", e.Node, func() error { // a kill ends the context of the removal
		wiped := r.boxes[e.Node] == nil // a repeated removal disrupts nothing
		if open, _ := r.windows.At(time.Now()); startsTurn(e) && !open && !wiped {
			r.blame("%s begins at %s, outside of every window", e.Node, time.Now())
		}
		if r.events = append(r.events, e); r.onRecord != nil && e.Node != "" {
			r.onRecord(record)
		}
		return nil
	})
	r.exchange()
}

// exchange writes the holds of the world to the state, and reads from there which hooks a removal or the reboot of a wipe owes.
func (r *rack) exchange() {
	stored, err := clusters.Registry{State: r.state}.Find("prod")
	r.check(err)
	held := map[string]string{}
	var reboot rollout.Run
	rebooted, err := r.state.UpgradeRun("prod", &reboot)
	r.check(err)
	r.with(func() {
		for name, b := range r.boxes {
			held[name] = b.Held
		}
		if r.removal = (rollout.Run{}); rebooted {
			r.run = reboot
		}
		if stored.Removal != nil {
			r.check(json.Unmarshal(stored.Removal, &r.removal))
		}
	})
	for _, n := range r.nodes {
		found, err := machines.At(r.state, n)
		r.check(err)
		switch byPerson := found.Hold != nil && !found.Hold.Removed; {
		case held[n.Name] != "" && !byPerson:
			r.check(machines.Hold(r.state, n, store.Hold{By: "mei", Reason: held[n.Name]}))
		case held[n.Name] == "" && byPerson:
			_, err := machines.Release(r.state, n)
			r.check(err)
		}
	}
}

// rackHooks are the hooks of the world, which must see what the removal has stored.
type rackHooks struct {
	guard.Custom
	r *rack
}

func (h rackHooks) Before(ctx context.Context, hook, node string) error {
	h.r.exchange()
	defer h.r.exchange()
	return h.Custom.Before(ctx, hook, node)
}

func (h rackHooks) After(ctx context.Context, hook, node string) error {
	h.r.exchange()
	return h.Custom.After(ctx, hook, node)
}

// rackTalos adds the calls of a removal to the model's Talos.
type rackTalos struct {
	parts
	unexpected
	confirm func(identity.Facts) error
}

func (t rackTalos) Inspect(ctx context.Context, host string) talos.Running {
	r := t.parts.Inspect(ctx, host)
	if name, found := strings.CutPrefix(r.Facts.UUID, "uuid-"); found {
		r.Facts.UUID, r.Hostname, r.SystemVolume = uuidOf(name), name, "state-"+name
	}
	return r
}

func (t rackTalos) Volumes(context.Context, string) ([]talos.Volume, error) {
	return append([]talos.Volume{{Name: "STATE", ID: "STATE", Kind: talos.SystemVolume, Disk: "/dev/sda", Device: "/dev/sda3"}}, t.inRack().volumes...), nil
}

func (rackTalos) Kubeconfig(context.Context, string) ([]byte, error) {
	return nil, errors.ErrUnsupported
}
func (rackTalos) VIPs(context.Context, string) ([]talos.VIP, error) { return nil, nil }
func (rackTalos) ResignVIPs(context.Context, string) error          { return errors.ErrUnsupported }

func (t rackTalos) EtcdRemove(ctx context.Context, host string, member uint64) error {
	return t.node(ctx, "EtcdRemove", host, func(*box) error {
		for _, b := range t.controlPlanes() {
			if memberID(b.Name) == member {
				t.takenDown(b)
				b.leftEtcd = true
			}
		}
		return nil
	})
}

func (rackTalos) BootSettings(_ context.Context, host string) (talos.BootSettings, error) {
	address, err := netip.ParseAddr(host)
	return talos.BootSettings{Addresses: []netip.Addr{address}}, err
}

func (t rackTalos) Reset(ctx context.Context, host string) error { return t.wipe(ctx, "Reset", host) }

func (t rackTalos) ResetVolumes(ctx context.Context, host string, _ []string) error {
	return t.wipe(ctx, "ResetVolumes", host)
}

// wipe leaves only the Node object of a machine, and after ResetVolumes its maintenance API.
func (t rackTalos) wipe(ctx context.Context, call, host string) error {
	var facts identity.Facts
	if facts = t.Inspect(ctx, host).Facts; t.confirm(facts) != nil {
		return talos.ErrNotConfirmed
	}
	return t.node(ctx, call, host, func(b *box) error {
		if t.rack.toMaintenance != (call == "ResetVolumes") {
			t.blame("%s gets the wrong kind of reset", b.Name)
		} else if t.rack.toMaintenance {
			t.rack.reset[host] = b.Name
		}
		if slices.Contains(t.controlPlanes(), b) {
			t.blame("%s is wiped while it is a member of etcd", b.Name)
		}
		if !b.k.Unschedulable && !b.unregistered {
			t.blame("%s is wiped without a cordon", b.Name)
		}
		if b.role = rollout.Worker; !b.unregistered {
			b.k.Ready = false
			t.strangers = append(t.strangers, b.k)
		}
		t.takenDown(b)
		delete(t.boxes, b.Name)
		return nil
	})
}

// rackKube adds the calls of a removal to the model's Kubernetes.
type rackKube struct{ kube }

func (k rackKube) Cordon(ctx context.Context, node, run, why string) (bool, error) {
	var wiped bool
	if k.with(func() { wiped = k.box(node) == nil }); wiped {
		return true, nil
	}
	return k.kube.Cordon(ctx, node, run, why)
}

func (k rackKube) DeleteNode(ctx context.Context, node string) error {
	return k.do(ctx, "DeleteNode", node, func() error {
		if k.box(node) != nil {
			k.blame("the Node object %s is deleted while its kubelet runs", node)
		}
		k.strangers = slices.DeleteFunc(k.strangers, func(n workloads.KubernetesNode) bool { return n.Name == node })
		return nil
	})
}

// rackBMC reports a machine as off after its reset.
type rackBMC struct {
	power.Client
	w    *world
	node inventory.Node
}

func (c rackBMC) Identify(ctx context.Context) (bmc.Identity, error) {
	id := bmc.Identity{Facts: identity.Facts{UUID: c.node.UUID}, PowerState: bmc.On}
	err := c.w.do(ctx, "Identify", c.node.Name, func() error {
		if c.w.boxes[c.node.Name] == nil && !c.w.rack.toMaintenance {
			id.PowerState = bmc.Off
		}
		return nil
	})
	return id, err
}

func (c rackBMC) PowerOff(ctx context.Context) error {
	return c.w.do(ctx, "PowerOff", c.node.Name, func() error {
		if c.w.boxes[c.node.Name] != nil || c.w.rack.toMaintenance {
			c.w.blame("%s is switched off without being wiped", c.node.Name)
		}
		return nil
	})
}

func (rackBMC) Disarm(context.Context) error { return nil }
func (rackBMC) Close(context.Context) error  { return nil }
