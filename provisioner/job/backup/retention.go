package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
)

// rank says which snapshots may displace one: only those of its own rank, or of a lower number.
type rank int

const (
	rankScheduled rank = iota // or taken by a command
	rankRollout
	rankAlarm
	ranks
)

func (s Snapshot) rank() rank {
	switch {
	case !s.clean():
		return rankAlarm
	case s.beforeRollout:
		return rankRollout
	}
	return rankScheduled
}

// retain applies the retention to one generation of snapshots, which are newest first. So those of a cluster that was
// bootstrapped empty never displace those with its data. Each rank is counted apart, so a day of rollouts or alarms leaves the
// scheduled history alone.
func (r *Repository) retain(own []Snapshot, generation int) (kept, surplus []Snapshot) {
	var newer [ranks]int
	for _, s := range own {
		switch {
		case s.Generation != generation:
		case slices.Max(newer[:s.rank()+1]) >= r.keep:
			surplus = append(surplus, s)
		default:
			kept = append(kept, s)
			newer[s.rank()]++
		}
	}
	return kept, surplus
}

// spare splits off the kept snapshots that a full storage gives up: those before rollouts, as far as there are more clean ones
// than keep. The newest stays, because its rollout may still need it.
func (r *Repository) spare(kept []Snapshot) (protected, spared []Snapshot) {
	count := [ranks]int{}
	for _, s := range kept {
		count[s.rank()]++
	}
	room := max(r.keep-count[rankScheduled], 1)
	for _, s := range kept {
		if s.rank() == rankRollout {
			if room--; room < 0 {
				spared = append(spared, s)
				continue
			}
		}
		protected = append(protected, s)
	}
	return protected, spared
}

// listExpendable returns the kept snapshots that implicit backups give up for a new one, oldest first: all but the newest good one.
func (r *Repository) listExpendable(kept []Snapshot) []Snapshot {
	if !r.implicit || len(kept) == 0 {
		return nil
	}

	best := max(slices.IndexFunc(kept, Snapshot.clean), 0)

	expendable := slices.Concat(kept[:best], kept[best+1:])
	slices.Reverse(expendable)

	return expendable
}

// findDisplaced returns the expendable snapshots that must go for a database of a size. It returns none if even all of them
// would not make enough room.
func (r *Repository) findDisplaced(ctx context.Context, kept []Snapshot, size int64) []Snapshot {
	expendable := r.listExpendable(kept)
	size += size / 16 // for the encryption, and for its growth meanwhile

	var freed int64

	for i, s := range expendable {
		if !isFull(r.storage.check(ctx, size, freed)) {
			return expendable[:i]
		}

		freed += s.Size
	}

	if len(expendable) == 0 || isFull(r.storage.check(ctx, size, freed)) {
		return nil
	}

	return expendable
}

func removeAll(ctx context.Context, snapshots []Snapshot) error {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	for _, s := range snapshots {
		if err := s.storage.remove(ctx, s.Name); err != nil {
			return err
		}
	}
	return nil
}

// explainWrite adds the remedy to the error of a write.
func (r *Repository) explainWrite(err error) error {
	if !isFull(err) {
		return explainAccess(err)
	}
	if r.implicit { // it has given up all that a lower keep would
		return fmt.Errorf("%w: free up space, or set backup.folder; earlier generations and unknown snapshots are never pruned: see %s",
			err, advice.BackupList.Of(r.name).Inline())
	}
	remedy := "free up space, or lower upgrade.keepSnapshots"
	if r.encrypts {
		remedy = "free up space, or lower backup.keep"
	}
	remedy += fmt.Sprintf(" and restart the daemon; earlier generations and unknown snapshots are never pruned: see `%s`",
		advice.BackupList.Of(r.name).String())
	if _, isBucket := r.root.(bucket); isBucket {
		remedy += "; a versioned bucket needs a lifecycle rule"
	}
	return fmt.Errorf("%w: %s", err, remedy)
}
