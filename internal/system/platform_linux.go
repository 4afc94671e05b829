package system

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The requests that read the settings of a terminal, and that write them and drop its unread input.
const (
	GetTermios = unix.TCGETS
	SetTermios = unix.TCSETSF
)

// OpenEntry are the flags that open a file of any kind only to refer to it, and a symbolic link itself.
const OpenEntry = unix.O_PATH | unix.O_NOFOLLOW

// ChownEntry changes the owner of a file that was opened with OpenEntry.
func ChownEntry(fd, uid, gid int) error {
	return unix.Fchownat(fd, "", uid, gid, unix.AT_EMPTY_PATH|unix.AT_SYMLINK_NOFOLLOW)
}

// Changed returns when the inode of a file last changed.
func Changed(stat *syscall.Stat_t) time.Time { return time.Unix(stat.Ctim.Unix()) }

// PeerUID returns the user at the other end of a unix socket.
func PeerUID(fd int) (int, error) {
	peer, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	if err != nil {
		return 0, err
	}
	return int(peer.Uid), nil
}

// Delivery reports whether a TCP connection has bytes that its other end has not acknowledged, and
// whether it was reset.
func Delivery(fd int) (pending, reset bool, err error) {
	const tcpClose = 7 // TCP_CLOSE in net/tcp_states.h
	info, err := unix.GetsockoptTCPInfo(fd, unix.SOL_TCP, unix.TCP_INFO)
	if err != nil {
		return false, false, err
	}
	return info.Unacked > 0 || info.Notsent_bytes > 0, info.State == tcpClose, nil
}
