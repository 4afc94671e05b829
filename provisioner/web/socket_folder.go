package web

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/talos-provision/provision/provisioner/api/transport"
)

func mayChmod(folder fs.FileInfo) bool {
	stat, known := folder.Sys().(*syscall.Stat_t)
	return !known || os.Geteuid() == 0 || os.Geteuid() == int(stat.Uid)
}

// checkSocketFolder refuses a shared folder that this user could make private. A pod has no such choice: its volumes
// belong to root, and the kubelet makes them writable for fsGroup or for all. A private subfolder would not help,
// because whoever can write to the volume can rename it. So DialSocket checks who listens there.
func checkSocketFolder(folder string) error {
	info, err := os.Stat(folder)
	if err != nil {
		return fmt.Errorf("check the socket directory: %w", err)
	}
	if transport.IsShared(info) && mayChmod(info) {
		return fmt.Errorf("other users can write to the socket directory %s (%s): `chmod 700` it, or give another path", folder, info.Mode())
	}
	return nil
}
