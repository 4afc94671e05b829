package daemon

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/rollout"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/store"
)

// stopped is the rollout that a suspension interrupts. The zero value is none.
type stopped struct {
	kind rollout.Kind
	// nodes names those that it was to change. If none is known, all count.
	nodes []string
	// configs has the digests of the machine configs that they were to get.
	configs map[string]string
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

// fingerprinter is a Host that can tell whether the machine config of a node has changed.
type fingerprinter interface {
	Fingerprint(g source.Generation, n inventory.Node) (string, error)
}

// unknownTarget is the digest of a config that cannot be rendered. It never counts as a change (I14).
const unknownTarget = "unknown"

// targetOf returns what a kind of rollout takes a node to.
func (d *Daemon) targetOf(g source.Generation, n inventory.Node, kind rollout.Kind) store.StoppedTarget {
	versions := map[string]string{rollout.TalosVersion: n.TalosVersion + " " + n.SchematicID, rollout.KubernetesVersion: n.KubernetesVersion}
	if !kind.Configures {
		return store.StoppedTarget{Digest: digestOf(versions[kind.Version])}
	}
	// A config contains the names and the versions of its node. Neither is a correction of a patch.
	target := store.StoppedTarget{Basis: digestOf(fmt.Sprint(n.ID(), versions)), Digest: unknownTarget}
	if host, able := d.opts.Host.(fingerprinter); !able {
		target.Digest = digestOf(fmt.Sprint(n.MachineConfig, n.ConfigPatches, n.ExtraConfigPatches))
	} else if fingerprint, err := host.Fingerprint(g, n); err == nil {
		target.Digest = digestOf(fingerprint)
	}
	return target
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

// stoppedTargets returns the targets of the nodes that a rollout was to change, and of those that are to get the same.
func (d *Daemon) stoppedTargets(g source.Generation, members map[string]inventory.Node, what stopped) map[string]store.StoppedTarget {
	all, wanted := make(map[string]store.StoppedTarget, len(members)), map[store.StoppedTarget]bool{}
	for id, n := range members {
		all[id] = d.targetOf(g, n, what.kind)
		if slices.Contains(what.nodes, n.Name) {
			wanted[all[id]] = true
		}
	}
	for id, target := range all {
		if len(wanted) > 0 && !wanted[target] {
			all[id] = store.StoppedTarget{}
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

// followSuspension returns a suspension with the names of a generation. changed is true if the generation asks none of its
// machines for the stopped target any more. To pin only the node that has shown a fault would send the fault to the others.
func (d *Daemon) followSuspension(g source.Generation, f suspensions, s store.Suspension, cluster string) (now store.Suspension, changed bool) {
	now = s
	if len(f.clustersOf(s)) == 1 {
		now.Cluster = cluster
	}
	if committed(g).Before(s.Committed) { // this controller has not seen the commit that was stopped
		return now, false
	}
	// A command has read the targets from its folder, which may never have been pushed.
	otherSource := s.Committed.IsZero() && g.Commit != nil
	if otherSource {
		now.Committed = committed(g)
	}
	now.Machines = maps.Clone(s.Machines)
	same := false
	for id, was := range s.Machines {
		n := f.nodes[id]
		if was.Digest == "" || n.Cluster != cluster {
			continue
		}
		switch is := d.targetOf(g, n, rollout.Of(s.Kind)); {
		case otherSource, is.Basis != was.Basis, was.Digest == unknownTarget:
			now.Machines[id], same = is, true
		case is.Digest == was.Digest, is.Digest == unknownTarget:
			same = true
		default:
			changed = true
		}
	}
	return now, changed && !same
}

func sameSuspension(a, b store.Suspension) bool {
	return a.Cluster == b.Cluster && a.Committed.Equal(b.Committed) && maps.Equal(a.Machines, b.Machines)
}
