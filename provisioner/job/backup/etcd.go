package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

// Etcd takes and verifies the snapshots of a running cluster. It asks no BMC.
type Etcd struct {
	Cluster    *live.Cluster
	Repository *Repository
}

// Take stores a snapshot of a member that has a leader. Any other may be stale, and must not displace a good one.
func (e Etcd) Take(ctx context.Context) (Saved, error) {
	c := e.Cluster
	if !slices.ContainsFunc(c.Nodes(), func(n inventory.Node) bool { access, err := c.Access(n); return access != nil || err != nil }) {
		return Saved{}, fmt.Errorf("%w, or the inventory has neither talosconfig nor secretsBundle for it", ErrNoCluster)
	}
	if err := c.Identify(ctx, live.NoBMC); err != nil {
		return Saved{}, err
	}
	if !c.AnyInstalled() {
		return Saved{}, fmt.Errorf("%w, or none of its nodes responds", ErrNoCluster)
	}
	var responding []inventory.Node
	var hasQuorum bool
	saved, err := e.saveSnapshot(ctx, func(n inventory.Node) (Source, error) {
		if _, err := c.Access(n); err != nil {
			return Source{}, err
		}
		status, err := c.Talos(n).EtcdStatus(ctx, n.IP)
		if m := c.Machine(n); err == nil || m != nil && m.RunsConfig() {
			responding = append(responding, n)
		}
		if err != nil {
			return Source{}, err
		}
		if status.Leader == 0 || status.Learner {
			return Source{}, errors.New("its etcd member is not part of a quorum")
		}
		hasQuorum = true
		return e.admitMember(ctx, n, status)
	})
	if err != nil {
		if survivor, found := e.FindSurvivor(ctx, responding); found {
			err = errors.Join(err, survivorError{survivor})
		}
	}
	if err != nil && !hasQuorum && e.Repository.implicit {
		err = noEtcdError{err}
	}
	return saved, err
}

// noEtcdError is no failure of implicit backups before their first snapshot. The cluster may never have had an etcd, and
// otherwise its health says that it is down.
type noEtcdError struct{ error }

func (e noEtcdError) Unwrap() []error { return []error{e.error, ErrNoCluster} }

// TakeBeforeRollout accepts a member without a quorum, because the rollout may be the repair. The rollout has identified the
// members already.
func (e Etcd) TakeBeforeRollout(ctx context.Context) (Saved, error) {
	return e.saveSnapshot(ctx, func(n inventory.Node) (Source, error) {
		status, _ := e.Cluster.Talos(n).EtcdStatus(ctx, n.IP) // the snapshot gives the same error
		if status.Leader == 0 {
			status.RaftIndex = 0 // it may be behind that of the last snapshot
		}
		source, err := e.admitMember(ctx, n, status)
		source.beforeRollout = true
		return source, err
	})
}

// saveSnapshot asks one control plane after the other, until a snapshot is complete. admit returns the state of a
// node's member, or why it must not be the source.
func (e Etcd) saveSnapshot(ctx context.Context, admit func(inventory.Node) (Source, error)) (Saved, error) {
	if err := clusters.RefuseDuringRestore(e.Cluster.Registry(), e.Cluster.Name); err != nil { // etcd may be empty or half recovered
		return Saved{}, err
	}
	failures := []error{errors.New("no control plane returned a snapshot")}
	for _, n := range e.Cluster.LikelyControlPlanes() {
		var saved Saved
		source, err := admit(n)
		if err == nil {
			saved, err = e.Repository.Save(ctx, source, func(w io.Writer) error { return e.Cluster.Talos(n).EtcdSnapshot(ctx, n.IP, w) })
		}
		if err == nil {
			return e.recordCluster(saved), nil
		}
		if errors.Is(err, ErrStorage) || ctx.Err() != nil {
			return Saved{}, err
		}
		failures = append(failures, fmt.Errorf("%s: %w", n.Name, err))
	}
	return Saved{}, errors.Join(failures...)
}

// recordCluster stores the ID and the name under which a snapshot was saved. The snapshot is good without that, because the ID of
// a cluster without a record is derived from its secrets.
func (e Etcd) recordCluster(saved Saved) Saved {
	if _, err := e.Cluster.Registry().NoteEtcd(e.Cluster.Name); err != nil && !store.IsReadOnly(err) {
		saved.Warnings = append(saved.Warnings, fmt.Sprintf("the record of %s was not stored in the state: %v", e.Cluster.Name, err))
	}
	return saved
}

// Verified is an intact snapshot.
type Verified struct {
	Snapshot
	// Sum is etcd's checksum.
	Sum string
	// HashSkipped means that it is a database without a checksum.
	HashSkipped bool
	// OwnerChecked is false if no control plane could confirm that it is the cluster's.
	OwnerChecked bool
}

// Verify reads a whole snapshot, and checks its layers, etcd's checksum, and that it is this cluster's and can be decrypted by it.
// name is that of Reader.Find.
func (e Etcd) Verify(ctx context.Context, reader Reader, name string) (Verified, error) {
	s, err := reader.Find(ctx, name)
	if err != nil {
		return Verified{}, err
	}
	contents, err := reader.Read(ctx, s.Location, etcdsnapshot.Discard)
	if err != nil {
		return Verified{}, fmt.Errorf("%s cannot be restored: %w", s.Location, err)
	}
	if s.storage == nil {
		s.Size, s.Encrypted = fileSize(s.Location), reader.Keys.Used()
	}
	if err := e.Cluster.Identify(ctx, live.NoBMC); err != nil {
		return Verified{}, err
	}
	if err = CheckOwner(ctx, e.Cluster, s.Location, contents); err == nil {
		_, err = CheckKeys(ctx, e.Cluster, s.Location, contents)
	}
	if err != nil && !errors.Is(err, ErrOwnerUnchecked) {
		return Verified{}, fmt.Errorf("%s is intact, but %w", s.Location, err)
	}
	return Verified{Snapshot: s, Sum: contents.Sum, HashSkipped: contents.HashSkipped, OwnerChecked: err == nil}, nil
}
