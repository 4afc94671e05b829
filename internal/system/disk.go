package system

import (
	"math"
	"os"

	"golang.org/x/sys/unix"
)

// Disk has the sizes of a file system in bytes. Some network file systems report a Size of 0.
type Disk struct {
	Size, Free int64
	// Writable is Free with the blocks that are reserved for root, if this process may use them.
	Writable int64
}

// MeasureDisk returns the sizes of the file system that has a path.
func MeasureDisk(path string) (Disk, error) {
	var s unix.Statfs_t
	if err := unix.Statfs(path, &s); err != nil {
		return Disk{}, &os.PathError{Op: "statfs", Path: path, Err: err}
	}

	toBytes := func(blocks uint64) int64 {
		return int64(min(blocks*uint64(s.Bsize), math.MaxInt64/2)) //nolint:gosec // block sizes are positive, and the result is limited
	}

	disk := Disk{Size: toBytes(s.Blocks), Free: toBytes(s.Bavail), Writable: toBytes(s.Bavail)}
	if os.Geteuid() == 0 {
		disk.Writable = toBytes(s.Bfree)
	}

	return disk, nil
}
