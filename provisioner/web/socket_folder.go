package web

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
)

// isShared reports whether others than the folder's owner can replace a socket in it.
func isShared(folder fs.FileInfo) bool {
	return folder.Mode().Perm()&0o022 != 0 && folder.Mode()&fs.ModeSticky == 0
}

func mayChmod(folder fs.FileInfo) bool {
	stat, known := folder.Sys().(*syscall.Stat_t)
	return !known || os.Geteuid() == 0 || os.Geteuid() == int(stat.Uid)
}

// checkSocketFolder refuses a shared folder that this user could make private. A pod has no such choice: its volumes
// belong to root, and the kubelet makes them writable for fsGroup or for all. A private subfolder would not help,
// because whoever can write to the volume can rename it. So dialSocket checks who listens there.
func checkSocketFolder(folder string) error {
	info, err := os.Stat(folder)
	if err != nil {
		return fmt.Errorf("check the socket directory: %w", err)
	}
	if isShared(info) && mayChmod(info) {
		return fmt.Errorf("other users can write to the socket directory %s (%s): `chmod 700` it, or give another path", folder, info.Mode())
	}
	return nil
}

// dialSocket connects to a daemon's socket.
func dialSocket(ctx context.Context, dialer *net.Dialer, path string) (net.Conn, error) {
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
	if !isShared(info) {
		return nil
	}
	uid, err := peerUID(conn)
	if err != nil {
		return err
	}
	if uid != 0 && uid != os.Geteuid() {
		return fmt.Errorf("other users can write to %s, and the process that listens there belongs to uid %d", folder, uid)
	}
	return nil
}
