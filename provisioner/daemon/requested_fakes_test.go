package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// upgrading is a host whose upgrades only call run. It keeps their requests.
type upgrading struct {
	*fakeHost
	mu       sync.Mutex
	opens    time.Time // the start of the next maintenance window, or zero while one is open
	run      func(ctx context.Context) error
	requests []api.UpgradeRequest // the executed ones
	// talos has the version of each node, and kubernetes that of the cluster. held names a node.
	talos            map[string]string
	kubernetes, held string
	findings         []finding.Finding // of the cluster
	owed             []rollout.BegunHook
	plans            int
}

func (h *upgrading) Upgrade(_ context.Context, r api.UpgradeRequest, g source.Generation, _ *install.Controller, _ func(store.Event)) (Upgrade, error) {
	return &upgradeOf{h, r, g.Tree}, nil
}

func (h *upgrading) set(change func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	change()
}

// executed returns the requests of the executed upgrades as a text.
func (h *upgrading) executed() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	texts := make([]string, 0, len(h.requests))
	for _, r := range h.requests {
		text := fmt.Sprintf("%s[%s] continue=%t", r.Cluster, r.Nodes, r.Continue)
		if r.ToKubernetes != "" {
			text += " kubernetes"
		}
		texts = append(texts, text)
	}
	return strings.Join(texts, "; ")
}

type upgradeOf struct {
	h    *upgrading
	r    api.UpgradeRequest
	tree *inventory.Tree
}

// Plan compares the selected nodes with their inventory. A node that is not known yet runs v1.13.9.
func (u *upgradeOf) Plan(context.Context) (rollout.Plan, error) {
	u.h.mu.Lock()
	defer u.h.mu.Unlock()
	u.h.plans++
	plan := rollout.Plan{Cluster: u.r.Cluster, Opens: u.h.opens, Findings: u.h.findings, Owed: u.h.owed}
	if u.r.Continue {
		plan.Continues = u.RunID()
	}
	for _, n := range u.tree.Nodes {
		if n.Cluster != u.r.Cluster || u.r.Nodes != "" && !slices.Contains(strings.Split(u.r.Nodes, ","), n.Name) {
			continue
		}
		runs, wanted := cmp.Or(u.h.talos[n.Name], "v1.13.9"), cmp.Or(u.r.To, n.TalosVersion)
		if u.r.ToKubernetes != "" {
			runs, wanted, plan.Software = u.h.kubernetes, n.KubernetesVersion, rollout.SoftwareKubernetes
		}
		p := rollout.PlanNode{Node: n.Name, Action: rollout.ActionUpgrade}
		p.Version, _ = release.ParseVersion(runs)
		plan.Target, _ = release.ParseVersion(wanted)
		p.Stops = []release.Version{plan.Target}
		switch order := p.Version.Compare(plan.Target); {
		case n.Name == u.h.held:
			p.Action, p.Findings = rollout.ActionHold, []finding.Finding{finding.Find(finding.CodeHeld, n.Name, "mei holds it")}
		case order == 0:
			p.Action = rollout.ActionDone
		case order > 0 && u.r.Downgrade:
		case order > 0:
			p.Findings = []finding.Finding{finding.Find(finding.CodeDowngrade, n.Name, "it is ahead")}
		case u.r.ToKubernetes == "" && u.h.kubernetes != "" && rollout.RunsKubernetes(plan.Target, u.h.kubernetes) != nil:
			p.Findings = []finding.Finding{finding.Find(finding.CodeKubernetes, n.Name, "its Kubernetes is too old")}
		}
		plan.Nodes = append(plan.Nodes, p)
	}
	return plan, nil
}

func (u *upgradeOf) RunID() string { return "U1" }

// Compare is Plan. A fake that replaces Plan must replace Compare too.
func (u *upgradeOf) Compare(ctx context.Context) (rollout.Plan, error) { return u.Plan(ctx) }

func (*upgradeOf) CompareOnly(map[string]bool) {}

func (*upgradeOf) Follow(func() source.Generation, bool)                    {}
func (*upgradeOf) KeepApproval()                                            {}
func (*upgradeOf) EndRemovalHooks(context.Context) error                    { return nil }
func (*upgradeOf) Unmanaged(context.Context) ([]api.UnmanagedMember, error) { return nil, nil }

// Withdraw and Uncordon fail, because the runs of this fake do not follow the inventory, and are never withdrawn.
func (*upgradeOf) Withdraw(context.Context, string) (rollout.Result, error) {
	return rollout.Result{}, errors.ErrUnsupported
}

func (*upgradeOf) Uncordon(context.Context, bool) (rollout.Result, error) {
	return rollout.Result{}, errors.ErrUnsupported
}

func (u *upgradeOf) Run(ctx context.Context, plan rollout.Plan) (rollout.Result, error) {
	u.h.mu.Lock()
	u.h.requests = append(u.h.requests, u.r)
	run := u.h.run
	u.h.mu.Unlock()
	state := rollout.Run{ID: "U1", Cluster: u.r.Cluster, Started: time.Now()}
	if err := u.h.state.SaveUpgradeRun(u.r.Cluster, state); err != nil {
		return rollout.Result{}, err
	}
	err := run(ctx)
	if err == nil {
		u.h.set(func() {
			for _, n := range plan.Nodes {
				if plan.Software == rollout.SoftwareKubernetes {
					u.h.kubernetes = plan.Target.String()
				} else if n.Action == rollout.ActionUpgrade {
					u.h.talos[n.Node] = plan.Target.String()
				}
			}
		})
		state.Finished = time.Now()
		err = u.h.state.SaveUpgradeRun(u.r.Cluster, state)
	}
	return rollout.Result{Run: "U1", Cluster: u.r.Cluster}, err
}

func (u *upgradeOf) Abandon(context.Context) (rollout.Result, error) {
	run := rollout.Run{ID: "U1", Cluster: u.r.Cluster, Finished: time.Now(), Stopped: "abandoned"}
	return rollout.Result{Run: run.ID, Cluster: run.Cluster}, u.h.state.SaveUpgradeRun(run.Cluster, run)
}

func done(context.Context) error { return nil }

func untilStopped(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// versions returns an inventory of the cluster demo, with a node for each version of Talos.
func versions(id string, of ...string) source.Generation {
	nodes := make([]inventory.Node, 0, len(of))
	for i, v := range of {
		nodes = append(nodes, inventory.Node{Name: fmt.Sprintf("node-%d", i+1), TalosVersion: v, Serial: fmt.Sprint("S", i), BoardSerial: fmt.Sprint("BOARD-", i)})
	}
	return generation(id, nodes...)
}

func newUpgrading(t *testing.T, state *store.Store, run func(context.Context) error) (*upgrading, *Daemon) {
	t.Helper()
	h := &upgrading{fakeHost: &fakeHost{state: state}, run: run, talos: map[string]string{}}
	d := newDaemon(t, h.fakeHost)
	d.host = h
	d.settings.value.AutoUpgrade = true
	return h, d
}

// seen waits until the daemon has made a plan.
func seen(t *testing.T, h *upgrading) {
	t.Helper()
	until(t, "the first comparison", func() (planned bool) {
		h.set(func() { planned = h.plans > 0 })
		return planned
	})
}

// hasUpgrade reports whether the cluster has a requested or an active upgrade.
func hasUpgrade(d *Daemon, cluster string) bool {
	return d.queue.findRequest(cluster) != nil || hasActive[*rolloutOp](d.jobs, cluster)
}

// told returns the events about the cluster.
func told(t *testing.T, d *Daemon) (events []store.Event) {
	t.Helper()
	if err := d.opts.Store.EventsAfter(0, func(_ uint64, e store.Event) bool {
		events = append(events, e)
		return true
	}); err != nil {
		t.Fatal(err)
	}
	return events
}

func ended(d *Daemon) func() bool {
	return func() bool { return !hasUpgrade(d, "demo") }
}
