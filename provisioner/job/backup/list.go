package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// List returns the complete snapshots that are, or may be, the cluster's: all but the foreign ones. The newest is first.
func (r *Repository) List(ctx context.Context) ([]Snapshot, error) {
	found, err := r.search(ctx)
	if err != nil {
		return nil, err
	}
	return found.only(Own, Unknown), found.inconclusive()
}

// Newest returns the time of the newest own snapshot, or the zero time. A snapshot from the future, which a wrong
// clock has named, must not suspend the schedule.
func (r *Repository) Newest(ctx context.Context) (time.Time, error) {
	return r.newestTime(ctx, func(Snapshot) bool { return true })
}

// NewestScheduled is Newest without the snapshots before rollouts, which would leave a gap in the history.
func (r *Repository) NewestScheduled(ctx context.Context) (time.Time, error) {
	return r.newestTime(ctx, func(s Snapshot) bool { return !s.beforeRollout })
}

func (r *Repository) newestTime(ctx context.Context, counts func(Snapshot) bool) (time.Time, error) {
	owner, err := r.identify()
	if err != nil {
		return time.Time{}, err
	}
	found, err := r.scan(ctx, owner, r.root, r.encrypts)
	for _, s := range found.only(Own) {
		if !s.fromFuture() && counts(s) {
			return s.Taken, nil
		}
	}
	return time.Time{}, err
}

// Find returns a snapshot by its name or location, whoever owns it. For "", it returns the newest own one, or else the newest
// unknown one, which is all that a controller may have after it has lost its state. Of either kind, it prefers a clean one.
func (r *Repository) Find(ctx context.Context, name string) (Snapshot, error) {
	found, err := r.search(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	if name != "" {
		if i := slices.IndexFunc(found.snapshots, func(s Snapshot) bool { return name == s.Name || name == s.Location }); i >= 0 {
			return found.snapshots[i], nil
		}
		return Snapshot{}, errors.Join(fmt.Errorf("%w: %s has no %s", ErrNotFound, r.Location(), name), found.unreadable)
	}
	if err := found.inconclusive(); err != nil {
		return Snapshot{}, err
	}
	for _, ownership := range []Ownership{Own, Unknown} {
		if candidates := found.only(ownership); len(candidates) > 0 {
			return candidates[max(slices.IndexFunc(candidates, Snapshot.clean), 0)], nil
		}
	}
	return Snapshot{}, fmt.Errorf("%w: %s has none of this cluster yet", ErrNotFound, r.Location())
}

// NewerUnknown returns the newest clean unknown snapshot of each ID, if it was taken after a time. Another state may know the
// cluster by that ID.
func (r *Repository) NewerUnknown(ctx context.Context, after time.Time) (newer []Snapshot, err error) {
	found, err := r.search(ctx)
	seen := map[string]bool{}
	for _, s := range found.only(Unknown) {
		if s.clean() && !seen[s.clusterID] && s.Taken.After(after) {
			newer, seen[s.clusterID] = append(newer, s), true
		}
	}
	return newer, err
}

// listing has the snapshots of several folders.
type listing struct {
	snapshots []Snapshot
	// unreadable is the error of the folders of former names.
	unreadable error
}

// only returns the snapshots with an ownership, newest first. One that was copied or linked into a second folder counts once.
func (l listing) only(ownerships ...Ownership) (selected []Snapshot) {
	seen := map[string]bool{}
	for _, s := range l.snapshots {
		if !seen[s.Name] && slices.Contains(ownerships, s.Ownership) {
			selected, seen[s.Name] = append(selected, s), true
		}
	}
	return newestFirst(selected)
}

// newest returns the newest own snapshot, or else the newest unknown one, or the zero value.
func (l listing) newest() Snapshot {
	if all := slices.Concat(l.only(Own), l.only(Unknown)); len(all) > 0 {
		return all[0]
	}
	return Snapshot{}
}

// inconclusive returns an error if the cluster's only snapshots may be in an unreadable folder (I14).
func (l listing) inconclusive() error {
	if len(l.only(Own)) > 0 {
		return nil
	}
	return l.unreadable
}

// search finds every snapshot that may be read: also the plain ones, and those under names that the state has not recorded.
func (r *Repository) search(ctx context.Context) (all listing, _ error) {
	owner, err := r.identify()
	if err != nil {
		return listing{}, err
	}
	for i, in := range []root{r.root, r.plain} {
		if in == nil {
			continue
		}
		encrypted := i == 0 && r.encrypts
		found, err := r.scan(ctx, owner, in, encrypted)
		if err != nil {
			return listing{}, err
		}
		all.snapshots = slices.Concat(all.snapshots, found.snapshots, r.scanOtherNames(ctx, owner, in, encrypted))
		all.unreadable = errors.Join(all.unreadable, found.unreadable)
	}
	return all, nil
}

// scan lists the folders of the cluster's names. Only that of the current name must be readable.
func (r *Repository) scan(ctx context.Context, owner Owner, in root, encrypted bool) (found listing, err error) {
	if found.snapshots, err = r.list(ctx, owner, in.storageOf(r.name), encrypted); err != nil {
		return listing{}, err
	}
	for _, name := range owner.FormerNames {
		former, err := r.list(ctx, owner, in.storageOf(name), encrypted)
		found.snapshots, found.unreadable = append(found.snapshots, former...), errors.Join(found.unreadable, err)
	}
	return found, nil
}

// scanOtherNames returns the own snapshots in all other folders, because a command without a daemon records no names, and
// neither does a lost state have them. Errors are ignored: these folders are other clusters', and may be closed to us.
func (r *Repository) scanOtherNames(ctx context.Context, owner Owner, in root, encrypted bool) (own []Snapshot) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	names, _ := in.clusters(ctx)
	slices.Sort(names)
	for _, name := range names {
		if name != r.name && !slices.Contains(owner.FormerNames, name) && ctx.Err() == nil {
			all, _ := r.list(ctx, owner, in.storageOf(name), encrypted)
			own = append(own, listing{snapshots: all}.only(Own)...)
		}
	}
	return own
}

func (r *Repository) list(ctx context.Context, owner Owner, from storage, encrypted bool) ([]Snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	sizes, err := from.list(ctx)
	if err != nil {
		return nil, storageError{fmt.Errorf("list the snapshots in %s: %w", from.location(""), err)}
	}
	var all []Snapshot
	for name, size := range sizes {
		if s, ours := parseName(name); ours && s.Encrypted == encrypted {
			s.Location, s.Size, s.Ownership, s.storage = from.location(name), size, owner.classify(s), from
			s.OtherMachines, s.Implicit = !owner.hasMachineOf(s), r.implicit && encrypted
			all = append(all, s)
		}
	}
	return all, nil
}

// byProgress puts the newer snapshot first, and trusts etcd's progress more than the clock. Otherwise the snapshots that a fast
// clock has named would displace all later ones, and a restore would choose one of them.
func byProgress(a, b Snapshot) int {
	return cmp.Or(cmp.Compare(b.Generation, a.Generation), cmp.Compare(b.raftIndex, a.raftIndex), b.Taken.Compare(a.Taken), cmp.Compare(a.Name, b.Name))
}

// newestFirst orders each series byProgress, and merges the series by time. A series has one ID and one folder: the
// generations of another may have been counted without seeing it.
func newestFirst(all []Snapshot) []Snapshot {
	type series struct{ clusterID, folder, machines string }
	slices.SortFunc(all, byProgress)
	// A snapshot ranks with the latest plausible time of its series so far, so the stable sort keeps the series' order.
	latest, rank := map[series]time.Time{}, map[string]time.Time{}
	for _, s := range slices.Backward(all) {
		key := series{clusterID: s.clusterID, folder: s.storage.location("")}
		if s.OtherMachines {
			key.machines = s.machines
		}
		if s.Taken.After(latest[key]) && !s.fromFuture() {
			latest[key] = s.Taken
		}
		rank[s.Name] = latest[key]
	}
	slices.SortStableFunc(all, func(a, b Snapshot) int { return rank[b.Name].Compare(rank[a.Name]) })
	return all
}
