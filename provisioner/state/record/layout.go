package record

import "time"

// Layout is what was last seen on the disks of an installation. It says what a wipe destroys while the machine does not respond.
type Layout struct {
	Seen       time.Time      `json:"seen,omitzero"`
	SystemDisk string         `json:"systemDisk,omitempty"`
	Volumes    []LayoutVolume `json:"volumes,omitempty"`
}

// LayoutVolume is a partition, a file system on a whole disk, or a directory of EPHEMERAL. Its fields are those of talos.Volume.
type LayoutVolume struct {
	Name          string `json:"name"`
	Kind          string `json:"kind"`
	Disk          string `json:"disk"`
	Device        string `json:"device"`
	Mount         string `json:"mount,omitempty"`
	LockedToState bool   `json:"lockedToState,omitempty"`
}
