package api

import "time"

// RestoreRequest contains the flags of `provision cluster restore`.
type RestoreRequest struct {
	Cluster string `json:"cluster"` // required
	// Snapshot is the name of a backup, or the absolute path of a file on the daemon's host. Empty means the newest backup.
	Snapshot string `json:"snapshot,omitempty"`
	// Identities is the text of an age key file. It is neither stored nor logged.
	Identities Identities `json:"identities,omitempty"`
	// Lost names the unreachable control planes that will not come back with their data.
	Lost []string `json:"lost,omitempty"`
	// AcceptDataLoss allows a restore although etcd has a quorum.
	AcceptDataLoss bool `json:"acceptDataLoss,omitempty"`
	// WipeVolumes lists the user's volumes and directories that may be lost, with commas between their names.
	WipeVolumes string `json:"wipeVolumes,omitempty"`
	// NoSave wipes the old databases without a copy.
	NoSave bool `json:"noSave,omitempty"`
	// SaveRecipients are the public keys to which the old databases are encrypted, instead of backup.recipients.
	SaveRecipients []string `json:"saveRecipients,omitempty"`
	// SkipHashCheck accepts a database without a checksum, such as a copy of member/snap/db.
	SkipHashCheck bool `json:"skipHashCheck,omitempty"`
	// Digest names the confirmed plan. A start requires it.
	Digest string `json:"digest,omitempty"`
}

// Check refuses a request without a cluster.
func (r RestoreRequest) Check() error {
	if r.Cluster == "" {
		return errNoCluster()
	}
	return nil
}

// RestorePlan is what a restore would do.
type RestorePlan struct {
	Cluster  string          `json:"cluster"`
	Snapshot RestoreSnapshot `json:"snapshot"`
	// Continues is the run of the unfinished restore, if there is one.
	Continues     string         `json:"continues,omitempty"`
	ControlPlanes []RestorePlane `json:"controlPlanes"`
	Accepted      []RestoreRisk  `json:"accepted,omitempty"`
	Steps         []string       `json:"steps"`
	// Refusals forbid the restore. Notes do not.
	Refusals []Obstacle `json:"refusals"`
	Notes    []string   `json:"notes,omitempty"`
	// Locked has the age headers for which the request had no key.
	Locked []AgeHeader `json:"locked,omitempty"`
	// Digest changes if the restore would use another snapshot or destroy anything else.
	Digest string `json:"digest,omitempty"`
}

// RestoreRisk is a risk that a flag accepts.
type RestoreRisk struct {
	// Flag is as on the command line, with its value.
	Flag string `json:"flag"`
	Text string `json:"text"`
	// Remembered means that the flag is from the unfinished restore, and not from this request.
	Remembered bool `json:"remembered,omitempty"`
}

// RestoreSnapshot is the snapshot of a plan.
type RestoreSnapshot struct {
	Location string `json:"location"`
	// Taken is missing for a file that is not one of the cluster's backups.
	Taken time.Time `json:"taken,omitzero"`
	// Size is in bytes. Checksum is etcd's SHA-256, and is missing unless the snapshot is intact.
	Size     int64  `json:"size,omitempty"`
	Checksum string `json:"checksum,omitempty"`
	// HashSkipped means that the file has no checksum, so that Checksum only identifies it.
	HashSkipped bool `json:"hashSkipped,omitempty"`
}

// RestorePlane is a control plane in a plan.
type RestorePlane struct {
	Node string `json:"node"`
	// State is has-data, empty, rebooting, maintenance, powered-off, lost or unreachable.
	State string `json:"state"`
	// Destroys names the volumes that are wiped on it (I16).
	Destroys []string `json:"destroys,omitempty"`
}

// RestoreInfo is a restore that this daemon has begun.
type RestoreInfo struct {
	ID      string `json:"run"`
	Cluster string `json:"cluster"`
	By      string `json:"by,omitempty"`
	// After is the number of the newest event before the restore.
	After  uint64 `json:"after"`
	Active bool   `json:"active"`
	// Outcome is how it ended: done, failed or refused. It is empty if it was stopped.
	Outcome string `json:"outcome,omitempty"`
	Error   string `json:"error,omitempty"`
	// Snapshot, Empty and Recovering are only set for an abandoned restore. Empty has the control planes that it wiped or found
	// without data, and Recovering is the one that was then told to recover etcd, if any.
	Snapshot   string   `json:"snapshot,omitempty"`
	Empty      []string `json:"empty,omitempty"`
	Recovering string   `json:"recovering,omitempty"`
}
