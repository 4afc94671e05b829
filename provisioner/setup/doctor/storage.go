package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/pxe"
	"github.com/talos-provision/provision/pxe/assets"
	"github.com/talos-provision/provision/pxe/ipxe"
)

// Required space, in bytes. Kernel and initramfs of one version need about 150 MB.
const (
	littleRoom = 2 << 30
	noRoom     = 512 << 20
	stateRoom  = 64 << 20
)

func checkIPXE(_ context.Context, h *host) []Finding {
	if h.IPXEDir == "" {
		return nil
	}
	const hint = "run `provision assets ipxe`"
	if err := pxe.CheckIPXEDir(h.IPXEDir); err != nil {
		return []Finding{fail(h.IPXEDir, err.Error(), hint)}
	}
	found := []Finding{ok(h.IPXEDir, "the iPXE binaries are present and recent")}
	// The check of the folder treats this file as optional.
	if slices.Contains(h.Archs, "arm64") {
		if ipxe.Find(h.IPXEDir, ipxe.ARM64) == "" {
			found = append(found, fail(h.IPXEDir, "the inventory has arm64 nodes, and "+ipxe.ARM64+" is missing", hint))
		}
	}
	return found
}

func checkCache(_ context.Context, h *host) []Finding {
	if h.Cache == "" {
		return nil
	}
	return []Finding{room(h.Cache, noRoom, littleRoom, "assets.cache")}
}

func checkState(_ context.Context, h *host) []Finding {
	if h.State == "" {
		return nil
	}
	return []Finding{room(h.State, stateRoom, stateRoom, "state")}
}

// room reports whether a folder can be written to, and how much space it has. The folder need not
// exist yet.
func room(dir string, least, little int64, setting string) Finding {
	existing, err := nearest(dir)
	if err != nil {
		return fail(dir, err.Error(), "choose another directory with "+setting)
	}
	if err := unix.Access(existing, unix.W_OK|unix.X_OK); err != nil {
		f := fail(dir, fmt.Sprintf("%s is not writable: %v", existing, err), "run as root, or fix the directory's owner or its mount")
		if errors.Is(err, fs.ErrPermission) && existing != filepath.Clean(dir) {
			return needsRoot(f, "create "+dir)
		}
		return f
	}
	disk, err := system.MeasureDisk(existing)
	if err != nil {
		return fail(dir, fmt.Sprintf("read the free space: %v", err), "choose another directory with "+setting)
	}
	free := disk.Free
	message := assets.Bytes(free) + " free"
	switch {
	case free < least:
		return fail(dir, message, "free up space, or choose another directory with "+setting)
	case free < little:
		return warn(dir, message+"; one version of Talos takes about 150 MB", "free up space, or choose another directory with "+setting)
	}
	return ok(dir, message)
}

// nearest returns the folder, or the first existing one above it.
func nearest(dir string) (string, error) {
	for at := filepath.Clean(dir); ; at = filepath.Dir(at) {
		info, err := os.Stat(at)
		switch {
		case err == nil && info.IsDir():
			return at, nil
		case err == nil:
			return "", fmt.Errorf("%s is a file, not a directory", at)
		case !errors.Is(err, fs.ErrNotExist) || at == filepath.Dir(at):
			return "", err
		}
	}
}
