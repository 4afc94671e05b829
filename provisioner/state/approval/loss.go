package approval

import "slices"

// Disk names a disk. Its path may change with each boot, so it only counts if there is nothing better.
type Disk struct {
	WWID   string `json:"wwid,omitempty"`
	Serial string `json:"serial,omitempty"`
	Path   string `json:"path,omitempty"`
}

func (d Disk) is(other Disk) bool {
	switch {
	case d.WWID != "" && other.WWID != "":
		return d.WWID == other.WWID
	case d.Serial != "" && other.Serial != "":
		return d.Serial == other.Serial
	}
	return d.Path == other.Path
}

// Loss is what is destroyed on one disk.
type Loss struct {
	Disk Disk `json:"disk"`
	// Whole means that all of the disk is wiped, and not only Volumes.
	Whole   bool     `json:"whole,omitempty"`
	Volumes []string `json:"volumes,omitempty"`
	// Unread stands for whatever is on disks that could not be read when the plan was made.
	Unread bool `json:"unread,omitempty"`
	// Survivor marks the loss of a step if the disk has data that outlived the wipe of the system disk. The plan of a
	// reinstallation only announces that wipe, so Unread does not stand for it.
	Survivor bool `json:"-"`
}

// within reports whether approved losses name everything that l destroys.
func (l Loss) within(approved []Loss) bool {
	return slices.ContainsFunc(approved, func(a Loss) bool {
		unnamed := slices.ContainsFunc(l.Volumes, func(v string) bool { return !slices.Contains(a.Volumes, v) })
		return a.Unread && !l.Survivor || a.Disk.is(l.Disk) && (a.Whole || !l.Whole && !unnamed)
	})
}

// unapproved returns the first loss that the approved ones do not name, for people, or "".
func unapproved(losses, approved []Loss) string {
	for _, l := range losses {
		if !l.within(approved) {
			return "data on " + l.Disk.Path
		}
	}
	return ""
}
