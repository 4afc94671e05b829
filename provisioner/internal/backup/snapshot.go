package backup

import (
	"fmt"
	"regexp"
	"strconv"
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

	raftIndex uint64
}

// A name has all that retention needs, so that it works without the private key and without the state. Plain snapshots
// have the names of upgrade.snapshots.
var (
	snapshotName = regexp.MustCompile(`^etcd-(\d{8}T\d{6}\.\d{3}Z)(?:\.snapshot|-g(\d{1,9})-i(\d{1,19})\.snapshot\.age)$`)
	// ownUpload matches the start of the names that this package writes, also with the dot of a temporary file.
	ownUpload = regexp.MustCompile(`^\.?(?:etcd|remains)-(\d{8}T\d{6}\.\d{3}Z)`)
)

const stampLayout = "20060102T150405.000Z"

func stamp(t time.Time) string { return t.UTC().Format(stampLayout) }

func (s Snapshot) fileName() string {
	if !s.Encrypted {
		return "etcd-" + stamp(s.Taken) + ".snapshot"
	}
	return fmt.Sprintf("etcd-%s-g%d-i%d.snapshot.age", stamp(s.Taken), s.Generation, s.raftIndex)
}

// parseName returns false for a name that fileName cannot have made.
func parseName(name string) (Snapshot, bool) {
	parts := snapshotName.FindStringSubmatch(name)
	if parts == nil {
		return Snapshot{}, false
	}
	s := Snapshot{Name: name, Encrypted: parts[2] != ""}
	s.Taken, _ = time.Parse(stampLayout, parts[1]) // an error fails the comparison below
	s.Generation, _ = strconv.Atoi(parts[2])
	s.raftIndex, _ = strconv.ParseUint(parts[3], 10, 64)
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
