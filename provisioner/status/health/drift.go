package health

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/talos"
)

// ConfigDiff is how the machine config of a node differs from the inventory's. Its JSON is stable.
type ConfigDiff struct {
	Node   string        `json:"node"`
	Keys   []compare.Key `json:"keys"`
	Reboot bool          `json:"reboot"`
	// Changes are the keys with their values, as far as these are not secret. Only Cluster.Diff fills them in.
	Changes []compare.Change `json:"changes,omitempty"`
	// Refusal says why the node must not get the inventory's config.
	Refusal string `json:"refusal,omitempty"`
	// Unknown says why the node could not be compared.
	Unknown string `json:"unknown,omitempty"`
	// NotCompared names the documents and keys of a newer Talos that only the node has. They are kept.
	NotCompared []string `json:"notCompared,omitempty"`
	// Hint is the remedy for a node whose secrets differ from the inventory's.
	Hint string `json:"hint,omitempty"`
	// Pending are the keys that the node has already, but that have had no effect yet. They are no difference.
	Pending []compare.Pending `json:"pending,omitempty"`
}

// String names the keys.
func (d ConfigDiff) String() string {
	return "its machine config differs: " + strings.Join(compare.Describe(d.Keys), ", ")
}

// Diff compares the machine config of each member that has one in the inventory. progress gets how many
// are done, from several goroutines.
func (r *Cluster) Diff(ctx context.Context, progress func()) ([]ConfigDiff, error) {
	ctx, end := memo.Share(ctx)
	defer end()
	if err := r.observe(ctx); err != nil {
		return nil, err
	}
	var diffs []ConfigDiff
	var differ compare.Differ
	compared, drifts := r.diffs(ctx, progress)
	for i, d := range compared {
		if d != nil {
			d.Changes = differ.Changes(drifts[i])
			diffs = append(diffs, *d)
		}
	}
	return diffs, ctx.Err()
}

// diffs has a result and its drift for each observed node. The result is nil for a node without a config.
// Each comparison may read all nodes, so none writes to one.
func (r *Cluster) diffs(ctx context.Context, progress func()) ([]*ConfigDiff, []compare.Drift) {
	const parallel = 16
	diffs := make([]*ConfigDiff, len(r.nodes))
	drifts := make([]compare.Drift, len(r.nodes))
	var group errgroup.Group
	group.SetLimit(parallel)
	for i, n := range r.nodes {
		if n.role == "" && n.missing == nil {
			continue
		}
		group.Go(func() error {
			defer progress()
			found, err := r.drift(ctx, n)
			drifts[i] = found.Drift
			d := &ConfigDiff{Node: n.Name, Keys: append([]compare.Key{}, found.Keys...), Reboot: found.NeedsReboot(), Refusal: found.Refusal}
			d.Pending, d.Hint = r.pendingOf(ctx, n, found), r.secretsHint(n, found)
			d.NotCompared = found.NotCompared
			if diffs[i] = d; err != nil {
				d.Unknown = err.Error()
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	return diffs, drifts
}

func (r *Cluster) drift(ctx context.Context, n member) (compare.Node, error) {
	reader, err := r.configReader(n)
	if err = cmp.Or(n.missing, err); err != nil {
		return compare.Node{}, err
	}
	return compare.OfNode(ctx, reader, n.address(), n.Node, n.config)
}

// configReader returns an error unless a node has accepted the credentials, and is not known to be another machine.
func (r *Cluster) configReader(n member) (compare.Reader, error) {
	switch m := n.machine; {
	case m == nil || m.Host == "":
		return nil, errNoAddress
	case m.Probe.State != talos.Configured:
		return nil, errors.New(unreachable(talos.Running{State: m.Probe.State, Err: m.Probe.Err}))
	case !m.Running.Reached:
		return nil, explained{n.absenceText(), m.Running.Err}
	case m.Conflict != "":
		return nil, errors.New(m.Conflict)
	}
	return r.admin, nil
}

// explained is an error with a text of its own.
type explained struct {
	text  string
	cause error
}

func (e explained) Error() string { return e.text }
func (e explained) Unwrap() error { return e.cause }

// absenceText returns the reason why a node tells nothing about itself.
func (m member) absenceText() string {
	if f := m.absence(); f.Code == verdict.WrongCluster && m.installed() {
		return f.Text
	}
	return unreachable(m.running())
}

func (m member) absence() verdict.Finding {
	return verdict.Node{Name: m.Name, Talos: m.running(), Installed: m.installed()}.Absence(m.Cluster)
}

func (r *Cluster) allReject() bool {
	var seen verdict.Observation
	for _, m := range r.nodes {
		seen.Nodes = append(seen.Nodes, verdict.Node{Talos: m.running()})
	}
	return seen.AllReject()
}

// secretsHint returns "" unless the node has other secrets than the inventory.
func (r *Cluster) secretsHint(m member, found compare.Node) string {
	subject := advice.Subject{Cluster: m.Cluster}
	if f := m.absence(); f.Code == verdict.WrongCluster {
		if r.allReject() {
			return verdict.RotatedTalosCAHint.For(subject)
		}
		return verdict.Advise(f, subject)
	}
	if found.Rotated {
		return verdict.RotatedSecretsHint.For(subject)
	}
	return ""
}

// pendingOf lists the Nodes only for a key that waits for a change of the Node.
func (r *Cluster) pendingOf(ctx context.Context, n member, found compare.Node) []compare.Pending {
	if found.Active.Data() == nil {
		return nil
	}
	object := func(name string) *compare.NodeObject {
		if o, listed := r.objects()[name]; listed {
			return &compare.NodeObject{Labels: o.Labels, Taints: o.Taints}
		}
		return nil
	}
	return r.pending.Of(pending.Node{
		Running: n.machine.Running, Active: found.Active, Cluster: r.Name, Name: n.Name, Drift: found.Drift, Object: object, Restarted: r.restarted,
		UnmanagedMTUs: sync.OnceValues(func() (map[string]uint32, error) { return r.admin.UnmanagedMTUs(ctx, n.address()) }),
	})
}
