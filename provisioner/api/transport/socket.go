// Package transport has what the API's server and its client both need for a connection: tokens, certificates and the unix socket.
package transport

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/internal/system"
)

// IsLoopbackHost accepts addresses and localhost. Any other name can have any address.
func IsLoopbackHost(host string) bool {
	if host == "localhost" {
		return true
	}
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.Unmap().IsLoopback()
}

// PeerUID asks the kernel which user opened a connection.
func PeerUID(c *net.UnixConn) (int, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, fmt.Errorf("identify the socket peer: %w", err)
	}
	var (
		uid     int
		errPeer error
	)
	err = raw.Control(func(fd uintptr) { uid, errPeer = system.PeerUID(int(fd)) })
	if err != nil || errPeer != nil {
		return 0, fmt.Errorf("identify the socket peer: %w", errors.Join(err, errPeer))
	}
	return uid, nil
}

// maxSocketPath is the limit of Linux: 108 bytes with the NUL at the end.
const maxSocketPath = 107

// CheckSocketPath returns an error if a path is too long for a socket.
func CheckSocketPath(path string) error {
	if len(path) <= maxSocketPath {
		return nil
	}
	return fmt.Errorf("the socket path %s has %d bytes, and the maximum is %d: use a state directory with a shorter path", path, len(path), maxSocketPath)
}

// IsShared reports whether others than the folder's owner can replace a socket in it.
func IsShared(folder fs.FileInfo) bool {
	return folder.Mode().Perm()&0o022 != 0 && folder.Mode()&fs.ModeSticky == 0
}

// DialSocket connects to a daemon's socket.
func DialSocket(ctx context.Context, dialer *net.Dialer, path string) (net.Conn, error) {
	conn, err := dialer.DialUnix(ctx, "unix", nil, &net.UnixAddr{Net: "unix", Name: path})
	if err != nil {
		return nil, err
	}
	if err := checkListener(conn, filepath.Dir(path)); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// checkListener trusts a socket in a shared folder only if root or this user listens on it.
func checkListener(conn *net.UnixConn, folder string) error {
	info, err := os.Stat(folder)
	if err != nil {
		return fmt.Errorf("check the socket directory: %w", err)
	}
	if !IsShared(info) {
		return nil
	}
	uid, err := PeerUID(conn)
	if err != nil {
		return err
	}
	if uid != 0 && uid != os.Geteuid() {
		return fmt.Errorf("other users can write to %s, and the process that listens there belongs to uid %d", folder, uid)
	}
	return nil
}
