package diskwipe

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// FailedError names the disks that Talos could not wipe. The others of the wipe are done.
type FailedError struct {
	Disks []store.DataDisk
	Err   error
}

func (e *FailedError) Error() string {
	return fmt.Sprintf("%s could not be wiped, and may still have data: %v", Names(e.Disks), e.Err)
}

func (e *FailedError) Unwrap() error { return e.Err }

// InPlace wipes the disks of a permit while the machine runs. It returns nil when Talos finds nothing on them (I21).
// The history has a result for each.
func (j Job) InPlace(ctx context.Context, permit preflight.Permit, node preflight.DiskClient) error {
	if len(permit.DataWipe().Disks) == 0 {
		return nil
	}
	done, err := j.readVerified(permit)
	if err != nil {
		return err
	}
	w := &wipeInPlace{job: j, permit: permit, done: done, ordered: map[string]store.DataDisk{}}
	err = permit.WipeDataDisks(ctx, node, w.begin, meters{j.Tell, map[string]*meter{}}.report)
	failed, isPartial := errors.AsType[fault.Parts](err)
	if err != nil && !isPartial {
		return err
	}
	return w.noteResults(failed)
}

// readVerified returns the disks that the attempts right before this one have wiped with the same method. Any other job
// since then may have put the node to work again.
func (j Job) readVerified(permit preflight.Permit) (ids []string, err error) {
	node, method := permit.Machine().Node, string(permit.DataWipe().Method)
	history, err := j.State.History(node.Cluster)
	for _, past := range history {
		if past.ID != j.Run && (past.Wiped == nil || past.Outcome != store.PastFailed) {
			break
		}
		if past.Wiped == nil {
			continue
		}
		for _, w := range past.Wiped.Disks {
			if w.Node == node.Name && w.Verified && w.Method == method {
				ids = append(ids, w.Disk.ID)
			}
		}
	}
	return ids, err
}

// wipeInPlace leaves out the disks that are done, because zeroes take hours.
type wipeInPlace struct {
	job    Job
	permit preflight.Permit
	done   []string
	// ordered has the other disks by their present paths.
	ordered map[string]store.DataDisk
}

// begin gets the paths of the permit's disks in their order, and returns those to leave out.
func (w *wipeInPlace) begin(paths []string, usage []talos.DiskUsage) (finished []string, err error) {
	wipe := w.permit.DataWipe()
	var disks []store.DataDisk
	for i, disk := range wipe.Disks {
		isEmpty := slices.ContainsFunc(usage, func(u talos.DiskUsage) bool {
			return u.Disk.DevPath == paths[i] && len(u.Signatures) == 0 && len(u.Holders) == 0
		})
		if isEmpty && slices.Contains(w.done, disk.ID) {
			finished = append(finished, paths[i])
			continue
		}
		disks = append(disks, disk)
		w.ordered[paths[i]] = disk
	}
	if len(disks) == 0 {
		return finished, nil
	}
	wipe.Disks = disks
	return finished, w.job.note(w.permit.Machine().Node, disks, wipe.Method, false, "wiping "+Describe(wipe))
}

func (w *wipeInPlace) noteResults(failed fault.Parts) error {
	node, wipe := w.permit.Machine().Node, w.permit.DataWipe()
	wiped := slices.Clone(wipe.Disks)
	result := &FailedError{Err: failed}
	for _, path := range slices.Sorted(maps.Keys(failed)) {
		disk := w.ordered[path]
		wiped = slices.DeleteFunc(wiped, func(d store.DataDisk) bool { return d.ID == disk.ID })
		result.Disks = append(result.Disks, disk)
		skipped := store.SkippedDisk{Node: node.Name, Disk: disk, Reason: "failed its wipe: " + failed[path].Error()}
		if err := w.job.State.NoteWipeFailed(node.Cluster, w.job.Run, skipped); err != nil {
			return err
		}
	}
	if len(wiped) > 0 {
		if err := w.job.note(node, wiped, wipe.Method, true, "wiped "+Names(wiped)+"; Talos finds no partition or signature there now"); err != nil {
			return err
		}
	}
	if len(failed) == 0 {
		return nil
	}
	return result
}

// AdviseWithout says how a job ends without the disks that have failed. It returns "" for any other error.
func AdviseWithout(err error, commands ...string) string {
	failed, is := errors.AsType[*FailedError](err)
	if !is {
		return ""
	}
	return "to finish without " + Names(failed.Disks) + ", which you must then destroy or wipe elsewhere, run `" + strings.Join(commands, "`, and then `") + "`"
}
