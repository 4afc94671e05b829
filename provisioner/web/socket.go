package web

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/provisioner/api/transport"
)

// probeTimeout is how long a daemon may take to accept a connection on an existing socket.
const probeTimeout = time.Second

// listenSocket opens a socket that only its owner can use. It replaces the socket of a killed
// daemon, but not one that a daemon still uses, and no other file.
func listenSocket(ctx context.Context, path string) (net.Listener, error) {
	if err := transport.CheckSocketPath(path); err != nil {
		return nil, err
	}
	folder := filepath.Dir(path)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return nil, fmt.Errorf("create the directory of the socket %s: %w; specify another path", path, err)
	}
	if err := checkSocketFolder(folder); err != nil {
		return nil, err
	}
	unlock, err := lockFolder(ctx, folder)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := clearSocket(ctx, path); err != nil {
		return nil, err
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "unix", path)
	if err != nil {
		return nil, fmt.Errorf("open the socket %s: %w; specify a path that this user can write to", path, err)
	}
	// Until now the socket has the mode of the umask. This is safe, because the server also checks
	// the user.
	if err := os.Chmod(path, 0o600); err != nil {
		return nil, errors.Join(fmt.Errorf("restrict the socket %s to its owner: %w", path, err), listener.Close())
	}
	return listener, nil
}

// lockFolder lets one process at a time look for an old socket, so that none removes a socket that
// another has just opened.
func lockFolder(ctx context.Context, folder string) (unlock func(), err error) {
	dir, err := os.Open(folder)
	if err != nil {
		return nil, fmt.Errorf("open the socket directory: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for {
		err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return func() { _ = dir.Close() }, nil // closing unlocks
		}
		if !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
			return nil, errors.Join(fmt.Errorf("lock the socket directory %s: %w", folder, err), dir.Close())
		}
		select {
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("lock the socket directory %s: another process has locked it; see `fuser %s`", folder, folder), dir.Close())
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// clearSocket removes a socket that no daemon uses.
func clearSocket(ctx context.Context, path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("check for an old socket: %w", err)
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%s exists and is not a socket: move it", path)
	}
	dialer := net.Dialer{Timeout: probeTimeout}
	conn, err := dialer.DialContext(ctx, "unix", path)
	switch {
	case err == nil:
		_ = conn.Close()
		return fmt.Errorf("a daemon is already listening on the socket %s: stop it first, or give this daemon another state", path)
	case !errors.Is(err, unix.ECONNREFUSED):
		return fmt.Errorf("check whether a daemon uses the socket %s: %w; stop the daemon first, or remove the file if there is none", path, err)
	}
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("remove the socket of a killed daemon: %w; remove it manually", err)
	}
	return nil
}
