package cluster

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// effects keeps the state's pending keys in step with a rollout (I21).
type effects struct {
	ledger func() (*pending.Ledger, error)

	mu sync.Mutex
	// running is what last identified its installation at each address, and open are the last pending keys of each node.
	running map[string]talos.Running
	open    map[string][]compare.Pending
	// coming are the keys of each node that a person must finish with kubectl once they are applied.
	coming map[string][]compare.Pending
	// cluster, objects and restarted are set for each plan.
	cluster   string
	objects   func() map[string]*compare.NodeObject
	restarted func(workloads.Restart) bool
}

func newEffects(state *store.Store) *effects {
	return &effects{
		ledger:  sync.OnceValues(func() (*pending.Ledger, error) { return pending.Open(state) }),
		running: map[string]talos.Running{}, open: map[string][]compare.Pending{}, coming: map[string][]compare.Pending{},
		objects: func() map[string]*compare.NodeObject { return nil },
	}
}

func (e *effects) saw(host string, r talos.Running) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if pending.Installation(r) != "" {
		e.running[host] = r
	}
}

// planEffects prepares a plan. It reads the Node objects when a key first needs them, and none if Kubernetes does not answer.
func (u *Upgrade) planEffects(ctx context.Context) {
	u.effects.mu.Lock()
	defer u.effects.mu.Unlock()
	u.effects.cluster = u.Live.Name
	u.effects.restarted = pending.CacheRestarted(func(restart workloads.Restart) bool {
		cluster, err := u.connect(ctx)
		return err == nil && cluster.HasRestarted(ctx, restart)
	})
	u.effects.objects = sync.OnceValue(func() map[string]*compare.NodeObject {
		cluster, err := u.connect(ctx)
		if err != nil {
			return nil
		}
		nodes, _ := cluster.Nodes(ctx) // the keys stay pending
		objects := make(map[string]*compare.NodeObject, len(nodes))
		for _, n := range nodes {
			objects[n.Name] = &compare.NodeObject{Labels: n.Labels, Taints: n.Taints}
		}
		return objects
	})
}

func (e *effects) node(host string, found compare.Node) pending.Node {
	e.mu.Lock()
	defer e.mu.Unlock()
	objects := e.objects
	return pending.Node{
		Running: e.running[host], Active: found.Active, Cluster: e.cluster, Drift: found.Drift, Restarted: e.restarted,
		Object: func(name string) *compare.NodeObject { return objects()[name] },
	}
}

// describeNode returns what the ledger asks about a node that has been compared.
func (e *effects) describeNode(ctx context.Context, admin live.Talos, name, host string, found compare.Node) pending.Node {
	n := e.node(host, found)
	n.Name = name
	n.UnmanagedMTUs = sync.OnceValues(func() (map[string]uint32, error) { return admin.UnmanagedMTUs(ctx, host) })

	return n
}

// of returns the pending keys of a node, and whether a run must apply the manifests because of it.
func (e *effects) of(n pending.Node, run string) (keys []compare.Pending, manifests bool, err error) {
	ledger, err := e.ledger()
	if err != nil {
		return nil, false, err
	}
	book := ledger.Book()
	keys, coming := book.Of(n), book.ComingRegistrations(n)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open[n.Name], e.coming[n.Name] = keys, coming
	return keys, book.OwesManifests(n, run) || len(pathsWith(compare.EffectManifests, n.Deferred(n.Drift.Keys))) > 0, nil
}

func (e *effects) hasBegunManifests(host string, found compare.Node) bool {
	ledger, err := e.ledger()
	return err == nil && ledger.Book().HasBegun(e.node(host, found), compare.EffectManifests)
}

// add records what a config leaves pending, before it is sent.
func (e *effects) add(n pending.Node, run string) error {
	ledger, err := e.ledger()
	if err != nil {
		return err
	}
	return ledger.Add(n, n.Drift.Keys, run)
}

// upgraded ends what has waited for the installer.
func (e *effects) upgraded(host string) error {
	ledger, err := e.ledger()
	if err != nil {
		return err
	}
	return ledger.End(compare.EffectUpgrade, pending.Installation(e.node(host, compare.Node{}).Running))
}

// manifests returns a function that changes the entries of all nodes, because the cluster has one set of objects.
func (e *effects) manifests(change func(*pending.Ledger, compare.Effect, ...string) error) func() error {
	return func() error {
		ledger, err := e.ledger()
		if err != nil {
			return err
		}
		e.mu.Lock()
		defer e.mu.Unlock()
		installations := make([]string, 0, len(e.running))
		for _, r := range e.running {
			installations = append(installations, pending.Installation(r))
		}
		return change(ledger, compare.EffectManifests, installations...)
	}
}

// noteRestarts keeps the keys of the manifests pending while pods have not read their ConfigMaps.
func (e *effects) noteRestarts(ctx context.Context, cluster *kubernetes.Cluster, objects []map[string]any) error {
	ledger, err := e.ledger()
	if err != nil {
		return err
	}
	due, err := cluster.FindRestarts(ctx, objects)
	if err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	var controlPlanes []string
	for _, r := range e.running {
		if r.Role == rollout.ControlPlane {
			controlPlanes = append(controlPlanes, pending.Installation(r))
		}
	}
	return ledger.AwaitRestarts(due, controlPlanes...)
}

func pathsWith(effect compare.Effect, keys []compare.Key) (paths []string) {
	for _, k := range keys {
		if k.Effect == effect {
			paths = append(paths, k.Path)
		}
	}
	return paths
}

// findings returns what a plan says about keys that are pending, or will be.
func (e *effects) findings() []finding.Finding {
	return append(e.findingsOf(e.open, ""), e.findingsOf(e.coming, "once applied, ")...)
}

// findingsOf has one finding for each key of the last look.
func (e *effects) findingsOf(keysOfNode map[string][]compare.Pending, prefix string) []finding.Finding {
	e.mu.Lock()
	defer e.mu.Unlock()
	nodes := map[string][]string{}
	for _, name := range slices.Sorted(maps.Keys(keysOfNode)) {
		for _, key := range keysOfNode[name] {
			nodes[key.String()] = append(nodes[key.String()], name)
		}
	}
	found := make([]finding.Finding, 0, len(nodes))
	for _, key := range slices.Sorted(maps.Keys(nodes)) {
		found = append(found, finding.Find(finding.CodePending, "", "%s: %s%s", shorten(nodes[key]), prefix, key).About(e.cluster, ""))
	}
	return found
}

// tellPending adds what is pending to the result of a rollout that has come to its end, and to its events.
func (u *Upgrade) tellPending(result *rollout.Result) error {
	for _, f := range u.effects.findingsOf(u.effects.open, "") {
		result.Findings = append(result.Findings, f)
		if len(result.Nodes) == 0 { // a run that never began leaves no events
			continue
		}
		event := store.Event{Time: time.Now().UTC(), Run: result.Run, Cluster: result.Cluster, State: string(lifecycle.Pending), Message: "no effect yet: " + f.Text}
		if err := u.State.Tell(event); err != nil {
			return err
		}
		if u.Publish != nil {
			u.Publish(event)
		}
	}
	return nil
}

// addUnapplied notes in the plan of an upgrade of Talos which nodes lack a key that only the installer reads. A config that
// cannot be compared is no reason against an upgrade, and `config diff` reports it.
func (u *Upgrade) addUnapplied(ctx context.Context, plan *rollout.Plan) error {
	if !plan.Has(rollout.ActionUpgrade) {
		return nil
	}
	configs, err := u.newConfigs(ctx)
	if err != nil {
		return err
	}
	const parallel = 16
	var group errgroup.Group
	group.SetLimit(parallel)
	keys := make([]string, len(plan.Nodes))
	var upgradeComesFirst atomic.Bool
	for i, n := range plan.Nodes {
		if n.Action == rollout.ActionUpgrade && len(n.Stops) > 0 && u.isCompared(n.Node) {
			group.Go(func() error {
				_, found, _, _ := configs.compare(ctx, n.Node, n.Host)
				keys[i] = strings.Join(pathsWith(compare.EffectUpgrade, found.Keys), ", ")
				if keys[i] != "" && configs.needsUpgrade(n.Node, n.Version.String(), found.Active) {
					upgradeComesFirst.Store(true)
				}
				return nil
			})
		}
	}
	_ = group.Wait() // the functions return no error
	nodes := map[string][]string{}
	for i, n := range plan.Nodes {
		nodes[keys[i]] = append(nodes[keys[i]], n.Node)
	}
	delete(nodes, "")
	for _, paths := range slices.Sorted(maps.Keys(nodes)) {
		f := finding.Find(finding.CodeInstallUnapplied, "", "%s: the inventory's %s is not applied, so this upgrade would use the old value", shorten(nodes[paths]), paths)
		if upgradeComesFirst.Load() {
			f.Hint = "the config needs the new Talos, so upgrade now, and afterwards run " + advice.ConfigApply.Of(plan.Cluster).Inline() + "; the key takes effect in the following upgrade"
		}
		plan.Findings = append(plan.Findings, f.About(plan.Cluster, ""))
	}
	return ctx.Err()
}
