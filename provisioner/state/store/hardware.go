package store

import "time"

// Hardware is what Talos reported about the disks and network cards of a machine when it was last
// confirmed in maintenance.
type Hardware struct {
	Disks []Disk `json:"disks"`
	Cards []Card `json:"cards"`
	// Seen is when the machine has reported its disks. Records of earlier releases have no time.
	Seen time.Time `json:"seen,omitzero"`
}

// Disk is a physical disk of a machine.
type Disk struct {
	// Path is, for example, /dev/nvme0n1.
	Path string `json:"path"`
	// Size is in bytes.
	Size uint64 `json:"size"`
	// Type is nvme, ssd, hdd, sd or cd.
	Type string `json:"type,omitempty"`
	// Transport is, for example, sata or usb.
	Transport string `json:"transport,omitempty"`
	Model     string `json:"model,omitempty"`
	Serial    string `json:"serial,omitempty"`
	WWID      string `json:"wwid,omitempty"`
	// StablePath is a name below /dev/disk that means this disk after every boot, if Talos knows one.
	StablePath string `json:"stablePath,omitempty"`
	// ReadOnly is also true for a CD-ROM.
	ReadOnly bool `json:"readOnly,omitempty"`
	// System means that Talos was installed on the disk before.
	System bool `json:"system,omitempty"`
	// Attachment is local, remote or unknown. Records of earlier releases have none.
	Attachment string `json:"attachment,omitempty"`
	// Contents says what Talos has found on it.
	Contents string `json:"contents,omitempty"`
	// Protected means that it has contents, and that the machine has been a member of a cluster.
	Protected bool `json:"protected,omitempty"`
	// WipeWith is set if an array or another device holds it. It names all their disks, as a value of `wipe --disk`.
	WipeWith string `json:"wipeWith,omitempty"`
}

// Card is a physical network port of a machine.
type Card struct {
	Name string `json:"name"`
	// MAC is the permanent address, which a bond does not change.
	MAC string `json:"mac"`
	// Carrier means that the port has a cable with a switch at its other end.
	Carrier bool `json:"carrier"`
	// Speed is in Mbit/s, or 0 if it is unknown.
	Speed  int    `json:"speed,omitempty"`
	Driver string `json:"driver,omitempty"`
}
