package install

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/install/bootstrap"
	"github.com/talos-provision/provision/provisioner/job/live"
	kube "github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/power"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// EtcdEffect is something that the program has done to a cluster.
type EtcdEffect string

// The effects.
const (
	ConfigApplied    EtcdEffect = "a machine config"
	EtcdBootstrapped EtcdEffect = "an empty bootstrap"
	EtcdWiped        EtcdEffect = "a wipe of etcd"
	EtcdRecovered    EtcdEffect = "a recovery from a snapshot"
	StepApplied      EtcdEffect = "a bootstrap step"
)

// EtcdWorld is a world of control planes whose etcd can be copied, wiped and recovered. It knows a cluster by a label that
// no inventory has, and a node by its BMC. It is exported because only an external test can import the daemon. Its work has
// no orders, so the breaches of the world mean nothing here.
type EtcdWorld struct {
	w *world
	// onEffect must not call the world.
	onEffect func(label string, effect EtcdEffect)
	// The world's lock guards these, which are by label.
	cas      map[string][]byte
	began    map[string]time.Time
	uploaded map[string]bool
}

// NewEtcdWorld returns a world without machines.
func NewEtcdWorld(ctx context.Context, onEffect func(label string, effect EtcdEffect)) *EtcdWorld {
	e := &EtcdWorld{w: newWorld(ctx), onEffect: onEffect, cas: map[string][]byte{}, began: map[string]time.Time{}, uploaded: map[string]bool{}}
	e.w.calm = true
	return e
}

// StateDir is stateDir.
func StateDir(t *testing.T) string {
	t.Helper()
	return stateDir(t)
}

// AddCluster adds control planes in maintenance mode, and returns their nodes. ca is the cluster's Kubernetes CA.
func (e *EtcdWorld) AddCluster(label string, size int, ca []byte, seed uint64) (nodes []inventory.Node) {
	e.w.clusters[label], e.cas[label] = &cluster{talosconfig: true, discovery: true}, ca
	for i := range size {
		number := len(e.w.machines) + 1
		n := nodeOf(label, number)
		n.Name = fmt.Sprint("cp-", i+1)
		m := machineOf(n, number, seed)
		m.volumes = []talos.Volume{}
		m.upNow()
		e.w.machines, nodes = append(e.w.machines, m), append(nodes, n)
	}
	return nodes
}

func labelOf(m *machine) string {
	label, _, _ := strings.Cut(m.name, "/")
	return label
}

func (e *EtcdWorld) eachMachine(label string, do func(*machine)) {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	for _, m := range e.w.machines {
		if labelOf(m) == label {
			do(m)
		}
	}
}

// InstallByHand makes a cluster that has been running for some time.
func (e *EtcdWorld) InstallByHand(label string, age time.Duration) {
	e.eachMachine(label, func(m *machine) {
		m.install(installation{cluster: label, hostname: strings.TrimPrefix(m.name, label+"/"), address: m.address, controlPlane: true, version: inventoryVersion})
		e.w.admit(m)
		e.w.runInstallation(m, "")
		e.began[label] = time.Now().Add(-age)
	})
}

// ResetByHand is `talosctl reset` of all control planes. They keep their configs unless it wipes STATE too.
func (e *EtcdWorld) ResetByHand(label string, wipeState bool) {
	e.eachMachine(label, func(m *machine) {
		if m.system == nil {
			return
		}
		m.system.member = 0
		m.cycle++
		if m.on = true; !wipeState {
			e.w.runInstallation(m, "")
			return
		}
		m.configured, m.system, m.volumes = false, nil, []talos.Volume{}
		m.upNow()
	})
}

// HasQuorum reports whether the etcd of a cluster works.
func (e *EtcdWorld) HasQuorum(label string) bool {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	return e.w.clusters[label].quorate()
}

// IsEmpty reports whether all control planes of a cluster are up, and none has data of etcd.
func (e *EtcdWorld) IsEmpty(label string) bool {
	empty := true
	e.eachMachine(label, func(m *machine) { empty = empty && m.ready && (m.system == nil || m.system.member == 0) })
	return empty
}

// Kill makes every client that exists fail.
func (e *EtcdWorld) Kill() {
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	e.w.c = nil
	e.w.epoch++
}

func (e *EtcdWorld) admin(n inventory.Node, epoch int, confirm func(identity.Facts) error) etcdAdmin {
	n.Cluster = labelOf(e.w.behind(placeOf(n))) // its talosconfig moves with its directory
	return etcdAdmin{worldAdmin{w: e.w, node: n, epoch: epoch, confirm: confirm}, e}
}

// Access returns Inventory.Access for the present process.
func (e *EtcdWorld) Access() func(inventory.Node, func(identity.Facts) error) (Admin, error) {
	_, epoch := e.w.controller()
	return func(n inventory.Node, confirm func(identity.Facts) error) (Admin, error) {
		return e.admin(n, epoch, confirm), nil
	}
}

// Controller makes the controller that answers the machines from now on.
func (e *EtcdWorld) Controller(i Inventory, state *store.Store, budgets Budgets, onEvent func(store.Event)) (*Controller, error) {
	_, epoch := e.w.controller()
	c, err := New(Options{
		Inventory: i, Dial: e.w.dialer(epoch), Prober: etcdProber{e.w, e}, Store: state, OnEvent: onEvent,
		Power: power.Limits{Parallel: 3, Window: time.Second}, Budgets: budgets, PollInterval: 10 * time.Second,
	})
	if err != nil {
		return nil, err
	}
	c.env.connectAPI = func(kubeconfig []byte) (bootstrap.API, error) { return stepsAPI{e, string(kubeconfig), epoch}, nil }
	e.w.mu.Lock()
	defer e.w.mu.Unlock()
	e.w.c = c
	return c, nil
}

// Clients returns those of a backup or a restore.
func (e *EtcdWorld) Clients(folder string) live.Clients {
	_, epoch := e.w.controller()
	dial := e.w.dialer(epoch)
	return live.Clients{
		Dial: func(ctx context.Context, n inventory.Node) (power.Client, error) { return dial(ctx, n) },
		Talos: func(n inventory.Node, confirm func(identity.Facts) error) live.Talos {
			return e.admin(n, epoch, confirm)
		},
		Observer: func() *observation.Observer {
			return &observation.Observer{
				Probe: e.w.Probe, Admin: func(n inventory.Node) observation.Admin { return e.admin(n, epoch, nil) },
				Config: observation.Configs(machineconfig.Source{Inventory: folder}),
			}
		},
	}
}

// etcdProber gives the world the order that it needs to install a machine.
type etcdProber struct {
	*world
	e *EtcdWorld
}

func (p etcdProber) Apply(ctx context.Context, host string, data []byte, dryRun bool, confirm func(talos.Observation) error) (talos.Applied, error) {
	p.mu.Lock()
	label := labelOf(p.machines[slices.IndexFunc(p.machines, func(m *machine) bool { return m.address == host })])
	p.mu.Unlock()
	applied, err := p.world.Apply(context.WithValue(ctx, orderKey{}, &order{cluster: label}), host, data, dryRun, confirm)
	if err == nil && !dryRun {
		p.e.onEffect(label, ConfigApplied)
	}
	return applied, err
}

// stepsAPI is the Kubernetes API of a cluster, for its bootstrap steps.
type stepsAPI struct {
	e     *EtcdWorld
	label string
	epoch int
}

func (a stepsAPI) Ready(context.Context) error {
	if _, epoch := a.e.w.controller(); epoch != a.epoch || !a.e.HasQuorum(a.label) {
		return errSilent
	}
	return nil
}

func (stepsAPI) SyncManifests(context.Context, []map[string]any, kube.SyncOptions, func(string)) error {
	return errors.ErrUnsupported
}

func (stepsAPI) Conflicts(context.Context, []kube.Manifest, kube.InstallOptions) ([]kube.Conflict, error) {
	return nil, nil
}

func (a stepsAPI) InstallWithWarnings(ctx context.Context, _ []kube.Manifest, _ kube.InstallOptions, _, _ func(string)) error {
	if err := a.Ready(ctx); err != nil {
		return err
	}
	a.e.onEffect(a.label, StepApplied)
	return nil
}

// etcdAdmin adds the calls of backups and restores.
type etcdAdmin struct {
	worldAdmin
	e *EtcdWorld
}

// order is change for a call whose answer is a second on its way, so that a kill can come between effect and answer.
func (a etcdAdmin) order(ctx context.Context, host string, effect EtcdEffect, do func(*machine, *cluster) error) error {
	err := a.change(ctx, host, func(m *machine, c *cluster) error {
		err := do(m, c)
		if err == nil {
			a.e.onEffect(a.node.Cluster, effect)
		}
		return err
	})
	if err != nil {
		return err
	}
	return clock.Sleep(ctx, time.Second)
}

// beginEtcd starts a new Raft log, as both a bootstrap and `etcdutl snapshot restore` do.
func (a etcdAdmin) beginEtcd(m *machine, c *cluster) error {
	if m.system.member != 0 {
		return talos.ErrAlreadyBootstrapped
	}
	c.etcd, a.e.began[a.node.Cluster] = nil, time.Now()
	a.w.admit(m)
	a.w.join()
	return nil
}

func (a etcdAdmin) Bootstrap(ctx context.Context, host string) error {
	return a.order(ctx, host, EtcdBootstrapped, a.beginEtcd)
}

func (a etcdAdmin) EtcdRecover(ctx context.Context, host string) error {
	return a.order(ctx, host, EtcdRecovered, func(m *machine, c *cluster) error {
		if !a.e.uploaded[a.node.Cluster] {
			return errNoEtcd
		}
		return a.beginEtcd(m, c)
	})
}

func (a etcdAdmin) ResetVolumes(ctx context.Context, host string, _ []string) error {
	return a.order(ctx, host, EtcdWiped, func(m *machine, _ *cluster) error {
		m.system.member, a.e.uploaded[a.node.Cluster] = 0, false
		a.w.rebootAfter(m, 5*time.Second)
		return nil
	})
}

func (a etcdAdmin) EtcdUpload(ctx context.Context, host string, snapshot io.Reader) error {
	return a.call(ctx, host, func(*machine, *cluster) error {
		_, err := io.Copy(io.Discard, snapshot)
		a.e.uploaded[a.node.Cluster] = err == nil
		return err
	})
}

func (a etcdAdmin) Inspect(ctx context.Context, host string) talos.Running {
	r := a.worldAdmin.Inspect(ctx, host)
	if r.KubeletUp = r.Reached; r.Reached && !r.Etcd.Waiting {
		r.Etcd.State, r.Etcd.Healthy = "Running", r.Ready
	}
	return r
}

// EtcdStatus has a Raft index that grows with the age of the log.
func (a etcdAdmin) EtcdStatus(ctx context.Context, host string) (talos.MemberStatus, error) {
	status, err := a.worldAdmin.EtcdStatus(ctx, host)
	a.w.mu.Lock()
	defer a.w.mu.Unlock()
	if err == nil {
		status.RaftIndex = 1 + uint64(time.Since(a.e.began[a.node.Cluster]).Milliseconds()) //nolint:gosec // it began in the past
	}
	return status, err
}

func (a etcdAdmin) EtcdHasData(ctx context.Context, host string) (bool, error) {
	return read(ctx, a.worldAdmin, host, func(m *machine, _ *cluster) bool { return m.system.member != 0 })
}

func (a etcdAdmin) KubernetesCAs(ctx context.Context, host string) ([]byte, error) {
	return read(ctx, a.worldAdmin, host, func(*machine, *cluster) []byte { return a.e.cas[a.node.Cluster] })
}

func (a etcdAdmin) Kubeconfig(ctx context.Context, host string) ([]byte, error) {
	return read(ctx, a.worldAdmin, host, func(*machine, *cluster) []byte { return []byte(a.node.Cluster) })
}

// EtcdSnapshot writes a line with the cluster's label and the time in nanoseconds, the record of its CA, and etcd's checksum.
func (a etcdAdmin) EtcdSnapshot(ctx context.Context, host string, to io.Writer) error {
	return a.call(ctx, host, func(m *machine, _ *cluster) error {
		if m.system.member == 0 {
			return errNoEtcd
		}
		content := fmt.Appendln(nil, a.node.Cluster, time.Now().UnixNano())
		content = protowire.AppendString(protowire.AppendTag(content, 1, protowire.BytesType), "/registry/configmaps/kube-system/kube-root-ca.crt")
		content = protowire.AppendVarint(protowire.AppendTag(content, 2, protowire.VarintType), 1)
		content = protowire.AppendBytes(protowire.AppendTag(content, 5, protowire.BytesType), a.e.cas[a.node.Cluster])
		sum := sha256.Sum256(content)
		_, err := to.Write(append(content, sum[:]...))
		return err
	})
}

func (a etcdAdmin) EtcdDatabase(ctx context.Context, host string, to io.Writer) error {
	return a.EtcdSnapshot(ctx, host, to)
}

func (a etcdAdmin) EtcdDefragment(ctx context.Context, host string) error {
	return a.call(ctx, host, func(*machine, *cluster) error { return nil })
}

func (a etcdAdmin) EtcdDisarm(ctx context.Context, host string) error {
	return a.call(ctx, host, func(*machine, *cluster) error { return nil })
}

func (a etcdAdmin) RestartKubelet(ctx context.Context, host string) error {
	return a.call(ctx, host, func(*machine, *cluster) error { return nil })
}
