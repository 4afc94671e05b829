package api

import "time"

// Snapshot is a stored snapshot of a cluster's etcd.
type Snapshot struct {
	Name string `json:"name"`
	// Location is a path on the daemon's host, or an s3:// URL.
	Location  string    `json:"location"`
	Taken     time.Time `json:"taken"`
	Size      int64     `json:"size"`
	Encrypted bool      `json:"encrypted"`
	// Generation rises when etcd was bootstrapped again or restored. An unencrypted snapshot has none.
	Generation int `json:"generation,omitempty"`
	// Ownership is own if the name has the cluster's ID, foreign if it has that of another cluster in the state, and otherwise
	// unknown. Retention only deletes own snapshots, and lists omit foreign ones.
	Ownership string `json:"ownership,omitempty"`
	// Alarm is NOSPACE or CORRUPT if etcd had that alarm. Such a snapshot never displaces a clean one, and a restore prefers a clean one.
	Alarm string `json:"alarm,omitempty"`
	// Implicit means that it is in the default folder of a daemon whose settings name no recipients, folder or bucket.
	Implicit bool `json:"implicit,omitempty"`
}

// TakenSnapshot is a new snapshot.
type TakenSnapshot struct {
	Snapshot
	Warnings []string `json:"warnings,omitempty"`
}

// Identities is the text of an age key file. It prints as a placeholder, because requests go to the audit log (I9).
type Identities string

// String implements fmt.Stringer.
func (Identities) String() string { return "[secret]" }

// AgeHeader is that of a file for which the request had no native identity. The daemon takes no SSH key or passphrase, and runs
// no plugin. A client that can unwrap the file key repeats its request with the line AGE-FILE-KEY-ID-KEY in its identities. ID is
// the SHA-256 of the first stanza's body, and both parts are in lower-case hex.
type AgeHeader struct {
	Stanzas []AgeStanza `json:"stanzas"`
}

// AgeStanza is the file key, wrapped for one recipient.
type AgeStanza struct {
	Type string   `json:"type"`
	Args []string `json:"args,omitempty"`
	// Body is in hex.
	Body string `json:"body,omitempty"`
}

// VerifyRequest names a snapshot, or the newest one by no name.
type VerifyRequest struct {
	// Name is that of a backup, or the absolute path of a file on the daemon's host.
	Name       string     `json:"name,omitempty"`
	Identities Identities `json:"identities,omitempty"`
	// SkipHashCheck accepts a database without a checksum, such as a copy of member/snap/db.
	SkipHashCheck bool `json:"skipHashCheck,omitempty"`
}

// Check accepts every request, because no field is required.
func (VerifyRequest) Check() error { return nil }

// VerifiedSnapshot is a snapshot that was decrypted, and matches its checksum.
type VerifiedSnapshot struct {
	Snapshot
	// SHA256 is the checksum with which etcd has ended it.
	SHA256 string `json:"sha256"`
	// HashSkipped means that it has no checksum, so that SHA256 proves nothing.
	HashSkipped bool `json:"hashSkipped,omitempty"`
	// OwnerChecked is false if no control plane has answered, so that it may be of another cluster.
	OwnerChecked bool `json:"ownerChecked"`
}

// BackupStatus is how the scheduled backups of a cluster are doing.
type BackupStatus struct {
	Cluster string `json:"cluster"`
	// Newest is the time of the newest complete snapshot, if one is known.
	Newest time.Time `json:"newest,omitzero"`
	// IntervalSeconds is 0 without a schedule.
	IntervalSeconds float64 `json:"intervalSeconds"`
	// Overdue means that Newest is more than two intervals old.
	Overdue bool `json:"overdue"`
	// Error is why the last attempt failed.
	Error        string    `json:"error,omitempty"`
	FailingSince time.Time `json:"failingSince,omitzero"`
	// Remedy is what to do about Error or Overdue, and Command the whole command that follows it.
	Remedy  string `json:"remedy,omitempty"`
	Command string `json:"command,omitempty"`
}
