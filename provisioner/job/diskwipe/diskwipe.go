// Package diskwipe carries out a permitted wipe of data disks, for `wipe`, `remove` and `install --reinstall`. It reports the
// progress, and writes each disk into the history.
package diskwipe

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Job is the job that a wipe belongs to.
type Job struct {
	State *store.Store
	Run   string
	// Tell stores and publishes an event about the node.
	Tell func(message string) error
}

// InReset orders a reset that also wipes the disks of a permit. Nothing shows its effect, so the history has them as unverified.
func (j Job) InReset(ctx context.Context, permit preflight.Permit, node preflight.DiskResetter) error {
	return permit.ResetDataDisks(ctx, node, func() error {
		return j.note(permit.Machine().Node, permit.DataWipe().Disks, talos.WipeFast, false, "wiping "+Names(permit.DataWipe().Disks)+" with the method fast, during a reset")
	})
}

func (j Job) note(node inventory.Node, disks []store.DataDisk, method talos.WipeMethod, verified bool, message string) error {
	records := make([]store.WipedDisk, 0, len(disks))
	for _, d := range disks {
		records = append(records, store.WipedDisk{Node: node.Name, Disk: d, Method: string(method), Time: time.Now().UTC(), Verified: verified})
	}
	if err := j.State.NoteWiped(node.Cluster, j.Run, records); err != nil {
		return err
	}
	return j.Tell(message)
}

// ReportSkipped names the disks of a node that the job leaves out, in the history and in events.
func (j Job) ReportSkipped(n inventory.Node, skipped []store.SkippedDisk) error {
	if len(skipped) == 0 {
		return nil
	}
	if err := j.State.NoteSkipped(n.Cluster, j.Run, n.Name, skipped); err != nil {
		return err
	}
	for _, disk := range skipped {
		if err := j.Tell(disk.String()); err != nil {
			return err
		}
	}
	return nil
}

// Scope says which disks a wipe of all data disks is for. It is the subject of a sentence about the node.
func Scope(w preflight.DataWipe) string {
	if len(w.Skipped) == 0 {
		return "its data disks are"
	}
	if len(w.Disks) == 0 {
		return "none of its other disks is"
	}
	return fmt.Sprintf("only %d of its %d other disks %s", len(w.Disks), len(w.Disks)+len(w.Skipped), english.PluralWord(len(w.Disks), "is", "are"))
}

// SystemDiskCaveat is for a job that zeroes the data disks, whose operator may take the whole machine for clean.
const SystemDiskCaveat = "the disks with system volumes are not zeroed, so their data may be recoverable: `provision wipe` can zero them after a network boot into maintenance mode"

// Names lists disks for people.
func Names(disks []store.DataDisk) string {
	names := make([]string, 0, len(disks))
	for _, d := range disks {
		names = append(names, d.Name())
	}
	return strings.Join(names, " and ")
}

// assumedRate is that of a hard disk, in bytes a second. All disks are written at the same time.
const assumedRate = 150e6

// Describe names the disks and the method of a wipe, with an estimate for zeroes.
func Describe(w preflight.DataWipe) string {
	text := Names(w.Disks) + " with the method " + string(w.Method)
	if w.Method != talos.WipeZeroes {
		return text
	}
	var size uint64
	for _, d := range w.Disks {
		size = max(size, d.Size)
	}
	return fmt.Sprintf("%s, about %s at %s/s", text, timeFor(size, assumedRate), humanize.Bytes(assumedRate))
}

// Caveat says what a wipe may leave behind although it succeeds, or returns "".
func Caveat(w preflight.DataWipe) string {
	mayHideCeph := func(d store.DataDisk) bool {
		return len(d.Contents) == 0 || slices.ContainsFunc(d.Contents, func(c string) bool {
			return slices.ContainsFunc([]string{"lvm2-pv", "luks", "unknown"}, func(format string) bool { return strings.HasPrefix(c, format) })
		})
	}
	if w.Method != talos.WipeFast || !slices.ContainsFunc(w.Disks, mayHideCeph) {
		return ""
	}
	return "the method fast leaves the later copies of a Ceph label, which Talos cannot see: use zeroes for a disk that has been an OSD"
}

func timeFor(bytes uint64, rate float64) time.Duration {
	exact := time.Duration(float64(bytes) / rate * float64(time.Second))
	if exact > 10*time.Minute {
		return exact.Round(time.Minute)
	}
	return max(exact.Round(time.Second), time.Second)
}

// The time between two events about the progress of a disk doubles, because zeroes may take a day.
const (
	firstInterval = 5 * time.Second
	lastInterval  = 5 * time.Minute
)

// meters turn the bytes that were written into events, by the path of each disk.
type meters struct {
	tell  func(string) error
	disks map[string]*meter
}

type meter struct {
	began, next time.Time
	interval    time.Duration
}

func (all meters) report(disk talos.Disk, written uint64) {
	now, m := time.Now(), all.disks[disk.DevPath]
	if m == nil {
		all.disks[disk.DevPath] = &meter{began: now, next: now.Add(firstInterval), interval: firstInterval}
	}
	if m == nil || now.Before(m.next) || written >= disk.Size {
		return
	}
	m.interval = min(2*m.interval, lastInterval)
	m.next = now.Add(m.interval)
	took := now.Sub(m.began)
	message := fmt.Sprintf("zeroing %s for %s; the node reports no progress", disk.DevPath, took.Round(time.Second))
	if written > 0 {
		rate := float64(written) / took.Seconds()
		message = fmt.Sprintf("zeroing %s: %d%% of %s at %s/s, about %s left", disk.DevPath, 100*written/disk.Size, humanize.Bytes(disk.Size), humanize.Bytes(uint64(rate)), timeFor(disk.Size-written, rate))
	}
	_ = all.tell(message) // a wipe cannot be stopped, and the record after it reports a broken state
}

// StableNames are for the commands that we print, because a path may be another disk's after a reboot.
func StableNames(disks []store.DataDisk) (names []string) {
	for _, d := range disks {
		names = append(names, d.ID)
	}
	return names
}
