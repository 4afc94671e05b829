package backup

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Snapshot is a complete, stored snapshot of etcd.
type Snapshot struct {
	// Name is the file's name, and Location its path or s3:// URL.
	Name, Location string
	Taken          time.Time
	// Size is that of the stored file.
	Size      int64
	Encrypted bool
	// Generation counts from 1, and rises when etcd was bootstrapped again, be it empty or from a snapshot. It is 0 for a
	// plain snapshot.
	Generation int
	Ownership  Ownership
	// OtherMachines means that its name has none of the cluster's control planes.
	OtherMachines bool
	// Alarm is the gravest alarm that etcd had, or "" for a clean snapshot. A restore brings it back.
	Alarm string
	// Implicit means that it is one of the backups that nobody has configured.
	Implicit bool

	// clusterID is "" in a name from before clusters had IDs.
	clusterID string
	// machines has the tags of the control planes. It is "" in a plain snapshot, and in those of earlier releases.
	machines  string
	raftIndex uint64
	// beforeRollout is only set if it is encrypted and clean.
	beforeRollout bool
	// storage has the file.
	storage storage
}

// A name has all that retention needs, so that it works without the private key and without the state. Plain snapshots
// have neither a generation nor a Raft index.
var (
	snapshotName = regexp.MustCompile(`^etcd-(\d{8}T\d{6}\.\d{3}Z)(?:-([0-9a-f]{16}))?(?:-m([0-9a-f_]{6,20}))?(?:-g(\d{1,9})-i(\d{1,19}))?(?:-(nospace|corrupt)|-(rollout))?\.snapshot(?:\.age)?$`)
	// ownUpload matches the start of the names that this package writes, also with the dot of a temporary file.
	ownUpload = regexp.MustCompile(`^\.?(?:etcd|remains)-(\d{8}T\d{6}\.\d{3}Z)`)
)

const stampLayout = "20060102T150405.000Z"

func stamp(t time.Time) string { return t.UTC().Format(stampLayout) }

// fromFuture reports whether a wrong clock has named the snapshot.
func (s Snapshot) fromFuture() bool { return time.Until(s.Taken) >= time.Minute }

func (s Snapshot) clean() bool { return s.Alarm == "" }

func (s Snapshot) fileName() string {
	name := "etcd-" + stamp(s.Taken)
	if s.clusterID != "" {
		name += "-" + s.clusterID
	}
	if s.machines != "" {
		name += "-m" + s.machines
	}
	extension := ".snapshot"
	if s.Encrypted {
		name, extension = fmt.Sprintf("%s-g%d-i%d", name, s.Generation, s.raftIndex), ".snapshot.age"
	}
	if s.Alarm != "" {
		name += "-" + strings.ToLower(s.Alarm)
	}
	if s.beforeRollout && s.Encrypted {
		name += "-rollout"
	}
	return name + extension
}

// parseName returns false for a name that fileName cannot have made.
func parseName(name string) (Snapshot, bool) {
	parts := snapshotName.FindStringSubmatch(name)
	if parts == nil {
		return Snapshot{}, false
	}
	s := Snapshot{Name: name, clusterID: parts[2], machines: parts[3], Encrypted: parts[4] != "", Alarm: strings.ToUpper(parts[6]), beforeRollout: parts[7] != ""}
	s.Taken, _ = time.Parse(stampLayout, parts[1]) // an error fails the comparison below
	s.Generation, _ = strconv.Atoi(parts[4])
	s.raftIndex, _ = strconv.ParseUint(parts[5], 10, 64)
	return s, s.fileName() == name
}

// abandoned reports whether an unfinished upload is ours, and so old that no process can still be writing it.
func abandoned(name string) bool {
	parts := ownUpload.FindStringSubmatch(name)
	if parts == nil {
		return false
	}
	began, err := time.Parse(stampLayout, parts[1])
	return err == nil && time.Since(began) > uploadTimeout
}
