package daemon

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// stopped is the rollout that a suspension interrupts. The zero value is none.
type stopped struct {
	kind kinds.Kind
	// values has what each node was to get, by its name. It lacks the nodes that were not compared.
	values map[string][]string
	// job is interrupted as soon as the suspension is stored. It may be nil.
	job *job
}

// kindName returns the name of the kind if the inventory has its target, or "".
func (s stopped) kindName() string {
	if s.kind.Versioned() || s.kind.Configures {
		return s.kind.Name
	}
	return ""
}

func (s stopped) allValues() []string {
	all := slices.Concat(slices.Collect(maps.Values(s.values))...)
	slices.Sort(all)
	return slices.Compact(all)
}

// narrowToFailed keeps the values that the failed nodes got, because no other is the cause.
func (s stopped) narrowToFailed(records []rollout.Record) stopped {
	var suspects []string
	for _, r := range records {
		if r.State == lifecycle.Failed {
			suspects = append(suspects, s.values[r.Node]...)
		}
	}
	if len(suspects) == 0 {
		return s
	}
	narrowed := make(map[string][]string, len(s.values))
	for node, values := range s.values {
		narrowed[node] = slices.DeleteFunc(slices.Clone(values), func(v string) bool { return !slices.Contains(suspects, v) })
	}
	s.values = narrowed
	return s
}

// unknownTarget is the digest of a config that cannot be rendered. It never counts as a change (I14).
const unknownTarget = "unknown"

// targetOf returns what a kind of rollout takes a node to, with those of some values that it still includes.
func (su *suspender) targetOf(g source.Generation, n inventory.Node, kind kinds.Kind, values []string) store.StoppedTarget {
	if !kind.Configures {
		asked := []string{versionValue(n, kind), kinds.SchematicValue(n.SchematicID)}
		values = slices.DeleteFunc(slices.Clone(values), func(v string) bool { return !slices.Contains(asked, v) })
		return store.StoppedTarget{Digest: digestOf(kinds.ByVersion(kind, n.TalosVersion+" "+n.SchematicID, n.KubernetesVersion)), Values: strings.Join(values, " ")}
	}
	// A config may contain the names of its node, and a rename is no correction of a patch.
	target := store.StoppedTarget{Basis: digestOf(n.ID()), Digest: unknownTarget, Values: strings.Join(values, " ")}
	fingerprint, err := su.host.Fingerprint(g, n)
	if err == nil && len(values) > 0 {
		values, err = su.host.AskedValues(g, n, values)
	}
	if err == nil {
		target.Digest, target.Values = digestOf(fingerprint), strings.Join(values, " ")
	}
	return target
}

func versionValue(n inventory.Node, kind kinds.Kind) string {
	version, _ := release.ParseVersion(kinds.ByVersion(kind, n.TalosVersion, n.KubernetesVersion)) // the inventory was validated
	return kinds.VersionValue(version.String())
}

// withVersion lets the inventory's version count as stopped, if the rollout had another target.
func withVersion(target store.StoppedTarget, n inventory.Node, kind kinds.Kind) store.StoppedTarget {
	if kind.Versioned() {
		target.Values = cmp.Or(target.Values, versionValue(n, kind))
	}
	return target
}

// isWithdrawn reports whether a target lacks all of some values. After a failure, to lack one is enough: that is an attempt
// to correct it, and the guards limit it to one node again.
func isWithdrawn(values []string, now store.StoppedTarget, failed bool) bool {
	left := len(strings.Fields(now.Values))
	return left < len(values) && (left == 0 || failed)
}

// hasWithdrawn reports whether a generation asks no node for what a rollout was to give it.
func (su *suspender) hasWithdrawn(g source.Generation, cluster string, what stopped, failed bool) (withdrawn bool) {
	for _, n := range nodesIn(g, cluster) {
		if values := what.values[n.Name]; len(values) > 0 {
			if withdrawn = isWithdrawn(values, su.targetOf(g, n, what.kind, values), failed); !withdrawn {
				return false
			}
		}
	}
	return withdrawn
}

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

func untargeted(members map[string]inventory.Node) map[string]store.StoppedTarget {
	all := make(map[string]store.StoppedTarget, len(members))
	for id := range members {
		all[id] = store.StoppedTarget{}
	}
	return all
}

// stoppedTargets returns the targets of the nodes that a rollout was to change, and of others that are to get the same.
func (su *suspender) stoppedTargets(g source.Generation, members map[string]inventory.Node, what stopped) map[string]store.StoppedTarget {
	all, shared, none := untargeted(members), what.allValues(), true
	for id, n := range members {
		values, compared := what.values[n.Name]
		if !compared {
			values = shared
		}
		if len(values) == 0 {
			continue
		}
		if target := su.targetOf(g, n, what.kind, values); target.Values != "" {
			all[id], none = target, false
		}
	}
	for id, n := range members {
		if none && what.kind.Versioned() {
			all[id] = withVersion(su.targetOf(g, n, what.kind, nil), n, what.kind)
		}
	}
	return all
}

// committed returns the time of a generation's commit, or the zero time for a folder.
func committed(g source.Generation) time.Time {
	if g.Commit == nil {
		return time.Time{}
	}
	return g.Commit.Time.UTC()
}

// followSuspension returns a suspension with the names of a generation. withdrawn is true if the generation asks none of its
// machines for the stopped values any more. To pin only the node that has shown a fault would send the fault to the others.
func (su *suspender) followSuspension(g source.Generation, f suspensions, s store.Suspension, cluster string) (now store.Suspension, withdrawn bool) {
	now = s
	if len(f.clustersOf(s)) == 1 {
		now.Cluster = cluster
	}
	if su.inventory.predates(g, s) {
		return now, false
	}
	// A command has read the targets from its folder, which may never have been pushed.
	otherSource := s.Committed.IsZero() && g.Commit != nil
	if otherSource {
		now.Committed = committed(g)
	}
	now.Machines = maps.Clone(s.Machines)
	kind, asked := kinds.Of(s.Kind), false
	for id, was := range s.Machines {
		n, values := f.nodes[id], strings.Fields(was.Values)
		if was.Digest == "" || n.Cluster != cluster {
			continue
		}
		switch is := su.targetOf(g, n, kind, values); {
		case otherSource, is.Basis != was.Basis, was.Digest == unknownTarget:
			now.Machines[id], asked = withVersion(is, n, kind), true
		case is.Digest == was.Digest, is.Digest == unknownTarget:
			asked = true
		case isWithdrawn(values, is, s.Cause == store.SuspendedByFailure), len(values) == 0 && kind.Versioned(): // earlier releases stored no values
			withdrawn = true
		default:
			asked = true
		}
	}
	return now, withdrawn && !asked
}

// endsByCommit reports whether a suspension knows what was stopped.
func endsByCommit(s store.Suspension) bool {
	return !kinds.Of(s.Kind).Configures || slices.ContainsFunc(slices.Collect(maps.Values(s.Machines)), func(t store.StoppedTarget) bool { return t.Values != "" })
}

func sameSuspension(a, b store.Suspension) bool {
	return a.Cluster == b.Cluster && a.Committed.Equal(b.Committed) && maps.Equal(a.Machines, b.Machines)
}
