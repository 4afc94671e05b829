package inventory

import (
	"io/fs"
	"syscall"
	"time"

	"github.com/talos-provision/provision/internal/system"
)

// stamp shows whether a file has changed since it was read. It includes the change time of the
// inode, because the other times can be set freely (`cp -p`, `git checkout` of some tools, `touch
// -r`).
type stamp struct {
	modified, changed time.Time
	size              int64
	device, inode     uint64
	// settled means that the file had not changed for a while when it was read. A file that was
	// written in the same tick of the file system's clock could be written again with the same
	// time.
	settled bool
}

// settling is longer than one tick of any file system's clock (2 s on FAT).
const settling = 2 * time.Second

func stampOf(info fs.FileInfo) stamp {
	s := stamp{modified: info.ModTime(), size: info.Size()}
	if sys, ok := info.Sys().(*syscall.Stat_t); ok {
		s.changed = system.Changed(sys)
		s.device, s.inode = uint64(sys.Dev), sys.Ino //nolint:unconvert // 32 bits on some systems
	}
	return s
}

// olderThan reports whether the file had settled at a moment.
func (s stamp) olderThan(moment time.Time) bool {
	return s.modified.Before(moment) && s.changed.Before(moment)
}

// same compares with the current stamp.
func (s stamp) same(now stamp) bool {
	return s.settled && s.modified.Equal(now.modified) && s.changed.Equal(now.changed) &&
		s.size == now.size && s.device == now.device && s.inode == now.inode
}
