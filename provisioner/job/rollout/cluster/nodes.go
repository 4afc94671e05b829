package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// talosNodes calls each node with the talosconfig of its cluster. Before a call changes a node, the machine must prove
// over the same connection that it is the node (I5).
type talosNodes struct{ u *Upgrade }

var _ rollout.Talos = talosNodes{}

func (t talosNodes) findNode(host string) (inventory.Node, bool) {
	return t.u.Live.MemberAt(host)
}

// admin returns the client for the node at an address.
func (t talosNodes) admin(host string) (live.Talos, error) {
	n, known := t.findNode(host)
	if !known {
		return nil, fmt.Errorf("no node of %s has the address %s in the inventory", t.u.Request.Cluster, host)
	}
	_, err := t.u.Access(n)
	return t.u.Live.Talos(n), err
}

// ask calls a method of the client for the node at an address.
func ask[T any](ctx context.Context, t talosNodes, host string, method func(live.Talos, context.Context, string) (T, error)) (T, error) {
	admin, err := t.admin(host)
	if err != nil {
		return *new(T), err
	}
	return method(admin, ctx, host)
}

// call is ask for a method without a result.
func (t talosNodes) call(host string, method func(live.Talos) error) error {
	admin, err := t.admin(host)
	if err != nil {
		return err
	}
	return method(admin)
}

func (t talosNodes) Inspect(ctx context.Context, host string) talos.Running {
	admin, err := t.admin(host)
	if err != nil {
		return talos.Running{Host: host, Err: err}
	}
	n, _ := t.findNode(host)
	seen := verdict.AcceptFailures(n, admin.Inspect(ctx, host))
	if seen.Reached {
		t.u.effects.saw(host, seen)
		t.u.mu.Lock()
		t.u.factsOfNode[host] = seen.Facts
		t.u.mu.Unlock()
	}
	return seen
}

// Locate also stores a new address, so that the views and later jobs begin there. A plan has no claim, and stores nothing.
func (t talosNodes) Locate(ctx context.Context, node, last string) string {
	m, err := t.u.Live.Locate(ctx, node, last)
	if m != nil && m.Host != m.Known.Address && t.u.claimed.Load() {
		err = observation.Note(t.u.State, lifecycle.NewRunID(time.Now()), m)
	}
	if err != nil && ctx.Err() == nil {
		t.u.Log.WarnContext(ctx, "cannot follow a node to another address", "node", node, "error", err)
	}
	if m == nil {
		return ""
	}

	return m.Host
}

func (t talosNodes) Details(ctx context.Context, host string) (talos.Details, error) {
	if !t.u.needsDetails(host) {
		return talos.Details{}, errNotAsked
	}
	return ask(ctx, t, host, live.Talos.Details)
}

func (t talosNodes) EtcdMembers(ctx context.Context, host string) ([]talos.Member, error) {
	return ask(ctx, t, host, live.Talos.EtcdMembers)
}

func (t talosNodes) EtcdStatus(ctx context.Context, host string) (talos.MemberStatus, error) {
	return ask(ctx, t, host, live.Talos.EtcdStatus)
}

func (t talosNodes) EtcdAlarms(ctx context.Context, host string) ([]talos.Alarm, error) {
	return ask(ctx, t, host, live.Talos.EtcdAlarms)
}

func (t talosNodes) ForfeitLeadership(ctx context.Context, host string) error {
	return t.call(host, func(admin live.Talos) error { return admin.ForfeitLeadership(ctx, host) })
}

func (t talosNodes) Health(ctx context.Context, host string, request talos.HealthRequest, progress func(string)) error {
	admin, err := t.admin(host)
	if err != nil {
		return err
	}
	request.Endpoint = t.u.healthEndpoint(host)
	return admin.Health(ctx, host, request, progress)
}

func (t talosNodes) Upgrade(ctx context.Context, host string, request talos.UpgradeRequest) error {
	return t.call(host, func(admin live.Talos) error { return admin.Upgrade(ctx, host, request) })
}

func (t talosNodes) Reboot(ctx context.Context, host string, mode talos.RebootMode) error {
	if t.u.OrderReboot != nil {
		return t.u.OrderReboot()
	}
	return t.call(host, func(admin live.Talos) error { return admin.Reboot(ctx, host, mode) })
}

func (t talosNodes) Effects(ctx context.Context, host string) (talos.Effects, error) {
	return ask(ctx, t, host, live.Talos.Effects)
}

func (t talosNodes) SandboxImage(ctx context.Context, host string) (string, error) {
	return ask(ctx, t, host, live.Talos.SandboxImage)
}

func (t talosNodes) FailureCauses(ctx context.Context, host string) ([]string, error) {
	return ask(ctx, t, host, live.Talos.FailureCauses)
}

func (t talosNodes) AwaitUpgradeFailure(ctx context.Context, host string) ([]string, error) {
	return ask(ctx, t, host, live.Talos.AwaitUpgradeFailure)
}

func (t talosNodes) Redact(ctx context.Context, host, message string) (string, error) {
	admin, err := t.admin(host)
	if err != nil {
		return "", err
	}
	return admin.Redact(ctx, host, message)
}

func (t talosNodes) ProbeRegistries(ctx context.Context, host string, timeout time.Duration) (map[string]error, error) {
	admin, err := t.admin(host)
	if err != nil {
		return nil, err
	}
	return admin.ProbeRegistries(ctx, host, timeout)
}

func (t talosNodes) ProbeResolver(ctx context.Context, host string, timeout time.Duration) error {
	return t.call(host, func(admin live.Talos) error { return admin.ProbeResolver(ctx, host, timeout) })
}

func (t talosNodes) EtcdDefragment(ctx context.Context, host string) error {
	return t.call(host, func(admin live.Talos) error { return admin.EtcdDefragment(ctx, host) })
}

func (t talosNodes) EtcdDisarm(ctx context.Context, host string) error {
	return t.call(host, func(admin live.Talos) error { return admin.EtcdDisarm(ctx, host) })
}
