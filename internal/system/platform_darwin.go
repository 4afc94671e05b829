package system

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The requests that read the settings of a terminal, and that write them and drop its unread input.
const (
	GetTermios = unix.TIOCGETA
	SetTermios = unix.TIOCSETAF
)

// OpenEntry are the flags that open a symbolic link itself, and do not wait for a named pipe.
const OpenEntry = unix.O_SYMLINK | unix.O_NONBLOCK

// ChownEntry changes the owner of a file that was opened with OpenEntry.
func ChownEntry(fd, uid, gid int) error { return unix.Fchown(fd, uid, gid) }

// Changed returns when the inode of a file last changed.
func Changed(stat *syscall.Stat_t) time.Time { return time.Unix(stat.Ctimespec.Unix()) }

// PeerUID returns the user at the other end of a unix socket.
func PeerUID(fd int) (int, error) {
	peer, err := unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(peer.Uid), nil
}

// Delivery is only needed by the boot services.
func Delivery(int) (pending, reset bool, err error) { return false, false, ErrNeedsLinux }
