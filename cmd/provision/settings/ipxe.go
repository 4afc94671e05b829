package settings

import (
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/pxe/ipxe"
)

// systemIPXE belongs to the package manager, so the program only reads it.
const systemIPXE = "/usr/lib/ipxe"

func ipxeBeside(file string) string { return filepath.Join(filepath.Dir(file), "ipxe") }

// defaultIPXEDir prefers the binaries that `provision assets ipxe` has fetched.
func defaultIPXEDir(file string) string {
	if dir := ipxeBeside(file); exists(filepath.Join(dir, ipxe.Undionly)) {
		return dir
	}
	return systemIPXE
}

// IPXETarget returns the folder for fetched iPXE binaries. file is the path of the configuration, or "".
func (c *File) IPXETarget(file string) string {
	switch {
	case c.IPXEDir == "" || filepath.Clean(c.IPXEDir) == systemIPXE:
		return ipxeBeside(file)
	case filepath.IsAbs(c.IPXEDir) || exists(c.IPXEDir) || os.Getenv("PROVISION_IPXE_DIR") != "":
		return c.IPXEDir
	}
	return filepath.Join(filepath.Dir(file), c.IPXEDir) // there it is found from every folder
}
