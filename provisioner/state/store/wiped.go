package store

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// DataDisk is a disk as a plan has shown it.
type DataDisk struct {
	// Path may change with each boot, so it identifies nothing.
	Path    string `json:"path"`
	Model   string `json:"model,omitempty"`
	Serial  string `json:"serial,omitempty"`
	WWID    string `json:"wwid,omitempty"`
	BusPath string `json:"busPath,omitempty"`
	// ID is a value of `wipe --disk` that fitted only this disk of the node. Records of earlier releases have none.
	ID string `json:"id,omitempty"`
	// Size is in bytes.
	Size uint64 `json:"size"`
	// Contents are its partitions, signatures and active LVM volumes or arrays.
	Contents []string `json:"contents,omitempty"`
}

// Name returns the path, with model, size and the best identity that the disk has.
func (d DataDisk) Name() string {
	id := "no serial or WWID"
	switch {
	case d.Serial != "":
		id = "serial " + d.Serial
	case d.WWID != "":
		id = "WWID " + d.WWID
	}
	if !slices.Contains([]string{"", cmp.Or(d.Serial, d.WWID), d.Path}, d.ID) {
		id += ", " + d.ID
	}
	return fmt.Sprintf("%s (%s, %s)", d.Path, strings.TrimPrefix(d.Model+", "+humanize.Bytes(d.Size), ", "), id)
}

// String returns the name and the contents.
func (d DataDisk) String() string {
	return d.Name() + ": " + cmp.Or(strings.Join(d.Contents, "; "), "no signature that Talos knows")
}

// Is reports whether two observations are of one disk. The bus path only counts without a serial and a WWID, because Linux may
// number the controllers differently at the next boot.
func (d DataDisk) Is(other DataDisk) bool {
	same := d.Model == other.Model && d.Serial == other.Serial && d.WWID == other.WWID && d.Size == other.Size
	return same && (d.Serial != "" || d.WWID != "" || d.BusPath == other.BusPath)
}

// DataWipe is the wipe of a node's data disks, as the plan of its reinstallation has shown it.
type DataWipe struct {
	// Method is fast or zeroes.
	Method  string        `json:"method"`
	Disks   []DataDisk    `json:"disks"`
	Skipped []SkippedDisk `json:"skipped,omitempty"`
}

// SkippedDisk is a disk that a wipe of all data disks leaves out.
type SkippedDisk struct {
	Node string   `json:"node"`
	Disk DataDisk `json:"disk"`
	// Reason completes a sentence about the disk.
	Reason string `json:"reason"`
	// Command wipes it while Talos runs on the machine. It is missing if no command does.
	Command string `json:"command,omitempty"`
}

// String names the disk, the reason and the command.
func (s SkippedDisk) String() string {
	text := s.Disk.Name() + " is NOT wiped: it " + s.Reason
	if s.Command != "" {
		text += "; while Talos runs, `" + s.Command + "` wipes it"
	}
	return text
}

// WipedDisks are the data disks that a job has wiped, or begun to wipe.
type WipedDisks struct {
	Disks   []WipedDisk   `json:"disks"`
	Skipped []SkippedDisk `json:"skipped,omitempty"`
}

// WipedDisk is the record of one wipe.
type WipedDisk struct {
	Node string   `json:"node"`
	Disk DataDisk `json:"disk"`
	// Method is fast or zeroes.
	Method string `json:"method"`
	// Time is when the wipe was verified, or else when it was ordered.
	Time time.Time `json:"time"`
	// Verified means that the wipe has ended, and that Talos then found nothing on the disk.
	Verified bool `json:"verified"`
}

// NoteWiped adds disks to a job in the history, or updates them. A job that no daemon has started has no entry there.
func (s *Store) NoteWiped(cluster, run string, disks []WipedDisk) error {
	err := s.updateWiped(cluster, run, func(wiped *WipedDisks) {
		for _, next := range disks {
			wiped.Skipped = slices.DeleteFunc(wiped.Skipped, func(s SkippedDisk) bool { return next.isOf(s.Node, s.Disk) })
			if i := slices.IndexFunc(wiped.Disks, func(w WipedDisk) bool { return next.isOf(w.Node, w.Disk) }); i >= 0 {
				wiped.Disks[i] = next
			} else {
				wiped.Disks = append(wiped.Disks, next)
			}
		}
		slices.SortStableFunc(wiped.Disks, func(a, b WipedDisk) int { // a retried disk returns to its place
			return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Disk.Path, b.Disk.Path))
		})
	})
	for _, w := range disks {
		if err == nil && w.Verified {
			err = s.forgetContents(cluster, w)
		}
	}
	return err
}

func (w WipedDisk) isOf(node string, d DataDisk) bool {
	return w.Node == node && w.Disk.Is(d) && w.Disk.ID == d.ID
}

// forgetContents keeps `describe` and `cluster init` from asking for a wipe that is done.
func (s *Store) forgetContents(cluster string, w WipedDisk) error {
	return s.db.update(func(tx writer) error {
		var n Node
		if _, err := getJSON(tx, bucketNodes, nodeKey(cluster, w.Node), &n); err != nil || n.Hardware == nil {
			return err
		}
		for i, d := range n.Hardware.Disks {
			if d.Serial == w.Disk.Serial && d.WWID == w.Disk.WWID && (d.WWID != "" || d.Path == w.Disk.Path) {
				n.Hardware.Disks[i].Contents, n.Hardware.Disks[i].WipeWith = "", ""
			}
		}
		return putJSON(tx, bucketNodes, nodeKey(cluster, w.Node), n)
	})
}

// NoteSkipped replaces the disks of a node that a job in the history has left out.
func (s *Store) NoteSkipped(cluster, run, node string, disks []SkippedDisk) error {
	return s.updateWiped(cluster, run, func(wiped *WipedDisks) {
		others := slices.DeleteFunc(wiped.Skipped, func(d SkippedDisk) bool { return d.Node == node })
		wiped.Skipped = slices.Concat(others, disks)
	})
}

func (s *Store) updateWiped(cluster, run string, change func(*WipedDisks)) error {
	err := s.db.update(func(tx writer) error {
		var all []Past
		_, err := getJSON(tx, bucketHistory, []byte(cluster), &all)
		at := slices.IndexFunc(all, func(p Past) bool { return p.ID == run })
		if err != nil || at < 0 {
			return err
		}
		wiped := cmp.Or(all[at].Wiped, &WipedDisks{Disks: []WipedDisk{}})
		change(wiped)
		all[at].Wiped = wiped
		return putHistory(tx, cluster, all)
	})
	if err != nil {
		return fmt.Errorf("write the wiped disks of %s into the history of %s in the state %s: %w", run, cluster, s.path, err)
	}
	return nil
}

// NoteWipeFailed moves a disk whose wipe was ordered to those that are not wiped.
func (s *Store) NoteWipeFailed(cluster, run string, failed SkippedDisk) error {
	return s.updateWiped(cluster, run, func(wiped *WipedDisks) {
		wiped.Disks = slices.DeleteFunc(wiped.Disks, func(w WipedDisk) bool { return w.isOf(failed.Node, failed.Disk) })
		wiped.Skipped = append(wiped.Skipped, failed)
	})
}
