package record

// Installing is an installation that this program has begun, and whose node it has not seen Ready yet.
type Installing struct {
	// Disk describes the install disk, and OtherBootDisks those that the firmware may prefer. They are empty if unknown.
	Disk           string `json:"disk,omitempty"`
	OtherBootDisks string `json:"otherBootDisks,omitempty"`
	// MayKexec means that a boot does not show that the firmware finds the installation (I28).
	MayKexec bool `json:"mayKexec,omitempty"`
	// RebootedFrom is the ID of the last boot that a run has told to end.
	RebootedFrom string `json:"rebootedFrom,omitempty"`
}
