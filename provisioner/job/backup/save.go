package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
)

// ErrStorage means that the folder or the bucket failed, and not the source of a snapshot.
var ErrStorage = errors.New("the backup storage failed")

type storageError struct{ error }

func (e storageError) Unwrap() []error { return []error{e.error, ErrStorage} }

// Saved is the result of Save.
type Saved struct {
	Snapshot
	// Warnings are about a good snapshot: old ones could not be removed, a new generation has begun, or etcd has an alarm.
	Warnings []string
}

// Source is the state of the etcd member that a snapshot is taken from.
type Source struct {
	// RaftIndex is 0 if it is unknown.
	RaftIndex uint64
	// Alarm is talos.AlarmCorrupt, talos.AlarmNoSpace or "".
	Alarm string
	// size is that of its database, or 0 if it is unknown.
	size int64
	// withoutQuorum means that no other member vouches for its data, so that its snapshot displaces none.
	withoutQuorum bool
	// beforeRollout means that it is no part of the scheduled history.
	beforeRollout bool
}

// Save stores a snapshot. The newest ones of the cluster's own, as many as are kept, stay until it is complete (I22),
// unless they are implicit and the disk is full.
// It calls write a second time if it could make room in a full storage.
func (r *Repository) Save(ctx context.Context, from Source, write func(io.Writer) error) (Saved, error) {
	if r.keyErr != nil {
		return Saved{}, storageError{r.keyErr} // another source would not help
	}
	owner, err := r.identify()
	if err != nil {
		return Saved{}, err
	}
	found, err := r.scan(ctx, owner, r.root, r.encrypts)
	if err != nil {
		return Saved{}, err
	}
	older, last := found.only(Own), Snapshot{Generation: 1}
	if len(older) > 0 {
		last = slices.MinFunc(older, byProgress)
	}
	saved := Saved{Snapshot: r.next(owner, last, from)}
	if !saved.clean() {
		saved.Warnings = append(saved.Warnings, fmt.Sprintf("%s was taken under the etcd alarm %s, so a restore prefers an older, clean snapshot: see %s", saved.Name, saved.Alarm, advice.Health.Of(r.name).Inline()))
	}
	if len(older) > 0 && saved.Generation > last.Generation {
		saved.Warnings = append(saved.Warnings, fmt.Sprintf(
			"etcd was bootstrapped again or restored after %s: that snapshot and those before it are kept until you delete them", last.Name))
	}
	// Both come first, because a full storage may need the space.
	kept, surplus := r.retain(older, saved.Generation)
	swept, pruned := r.sweep(ctx), removeAll(ctx, surplus)
	if displaced := r.findDisplaced(ctx, kept, cmp.Or(from.size, last.Size)); len(displaced) > 0 && saved.clean() && !from.withoutQuorum {
		pruned = cmp.Or(pruned, removeAll(ctx, displaced))
		kept = slices.DeleteFunc(kept, func(s Snapshot) bool { return slices.Contains(displaced, s) })
		saved.Warnings = append(saved.Warnings, fmt.Sprintf("the disk of %s is nearly full, so its oldest snapshots were pruned", r.Location()))
	}
	saved.Size, err = r.put(ctx, saved.Name, write)
	if protected, spared := r.spare(kept); errors.Is(err, ErrStorage) && isFull(err) && len(spared) > 0 {
		kept, pruned = protected, cmp.Or(pruned, removeAll(ctx, spared))
		saved.Warnings = append(saved.Warnings, fmt.Sprintf("%s was full, so older snapshots from before rollouts were pruned", r.Location()))
		saved.Size, err = r.put(ctx, saved.Name, write)
	}
	if isFull(err) {
		err = errors.Join(err, pruned) // it may be the reason
	}
	if err != nil {
		return Saved{}, err
	}
	if !from.withoutQuorum {
		_, surplus = r.retain(slices.Insert(kept, 0, saved.Snapshot), saved.Generation)
		pruned = cmp.Or(pruned, removeAll(ctx, surplus))
	}
	if err := errors.Join(found.unreadable, swept, pruned); err != nil {
		saved.Warnings = append(saved.Warnings, fmt.Sprintf("old files of %s were not removed: %v", r.name, err))
	}
	return saved, nil
}

// next names the snapshot that follows last. A Raft index only falls when etcd starts anew.
func (r *Repository) next(owner Owner, last Snapshot, from Source) Snapshot {
	s := Snapshot{
		Taken: time.Now().UTC().Truncate(time.Millisecond), Encrypted: r.encrypts, Ownership: Own, Alarm: from.Alarm,
		Implicit:  r.implicit,
		clusterID: owner.ID, storage: r.storage,
	}
	if s.Encrypted {
		s.Generation, s.raftIndex = last.Generation, cmp.Or(from.RaftIndex, last.raftIndex)
		s.machines = owner.formatMachines()
		s.beforeRollout = from.beforeRollout && s.clean() // a plain folder has no schedule
	}
	if s.raftIndex < last.raftIndex {
		s.Generation++
	}
	s.Name = s.fileName()
	s.Location = r.storage.location(s.Name)
	return s
}

func (r *Repository) sweep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	return r.storage.sweep(ctx)
}

// saveRemains stores the old database of a control plane before a restore clears it. It is encrypted like a snapshot,
// and is never listed or pruned.
func (r *Repository) saveRemains(ctx context.Context, node string, write func(io.Writer) error) (location string, err error) {
	name := fmt.Sprintf("remains-%s-%s.db", stamp(time.Now()), node)
	if r.encrypts {
		name += ".age"
	}
	if _, err := r.put(ctx, name, write); err != nil {
		return "", err
	}
	return r.storage.location(name), nil
}

// put returns the stored size. Its error is that of write, or an ErrStorage.
func (r *Repository) put(ctx context.Context, name string, write func(io.Writer) error) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	if r.encrypts {
		write = encrypted(r.recipients, write)
	}
	var stored meter
	var source error
	err := r.storage.put(ctx, name, func(to io.Writer) error {
		stored.to = to
		source = write(&stored)
		return source
	})
	switch {
	case err == nil:
		return stored.size, nil
	case stored.err != nil: // write may have blamed its own source
		err = stored.err
	case source != nil:
		return 0, source
	}
	return 0, storageError{fmt.Errorf("write %s: %w", r.storage.location(name), r.explainWrite(err))}
}

// meter counts what is written, and remembers why a write failed.
type meter struct {
	to   io.Writer
	size int64
	err  error
}

func (m *meter) Write(p []byte) (int, error) {
	n, err := m.to.Write(p)
	if m.size += int64(n); err != nil {
		m.err = err
	}
	return n, err
}
