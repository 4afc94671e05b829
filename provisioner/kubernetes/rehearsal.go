package kubernetes

import (
	"maps"
	"slices"
)

// Rehearsal is what a dry run of SyncManifests has found. A real run with it deletes nothing else (I16), although the
// manifests may have changed since. A nil Rehearsal limits nothing.
type Rehearsal struct {
	// Deletes are the keys in Talos' inventory of the objects that the dry run would delete.
	Deletes []string
	// Left names the obsolete objects that the real run has not deleted.
	Left []string

	objects map[string]bool // of the dry run
}

// begin forgets what an earlier run of the same sort has found.
func (r *Rehearsal) begin(objects map[string]bool, dryRun bool) {
	switch {
	case r == nil:
	case dryRun:
		*r = Rehearsal{objects: objects}
	default:
		r.Left = nil
	}
}

func (r *Rehearsal) mayDelete(key string, dryRun bool) bool {
	if r != nil && dryRun {
		r.Deletes = append(r.Deletes, key)
	}
	return r == nil || slices.Contains(r.Deletes, key)
}

func (r *Rehearsal) leave(what string, o SyncOptions) {
	if r != nil && !o.DryRun {
		r.Left = append(r.Left, what)
	}
}

// nameDropped is for Talos 1.12 and older. Without an inventory, only the dry run shows what Talos has made before.
func (r *Rehearsal) nameDropped(objects map[string]bool, o SyncOptions, tell func(string)) {
	if r == nil || o.Partial {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(r.objects)) {
		if kind, _, name := readInventoryKey(key); !objects[key] {
			r.leave(kind.Kind+" "+name, o)
			tell(kind.Kind + " " + name + obsoleteStays)
		}
	}
}

const obsoleteStays = " is kept, although it is no longer in the Talos manifests"
