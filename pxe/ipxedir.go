package pxe

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/pxe/ipxe"
)

const getIPXE = "run `provision assets ipxe`, or set ipxeDir to a directory with your own binaries"

// autoexecMarker is in EFI binaries that load autoexec.ipxe by themselves. Builds from before 2022,
// such as Debian 12's, do not, and a UEFI machine would stop in iPXE without a script. BIOS
// binaries are compressed and do not show the marker. They get their script by DHCP.
const autoexecMarker = "autoexec.ipxe"

// maxBinary limits how much of a binary is read, in bytes. Real ones have about 1 MB.
const maxBinary = 16 << 20

// CheckIPXEDir checks that dir has the iPXE binaries for machines: snponly.efi (or snp.efi) for
// UEFI and undionly.kpxe for BIOS. It refuses EFI binaries that are too old to load autoexec.ipxe.
// arm64 binaries are optional.
func CheckIPXEDir(dir string) error {
	if dir == "" {
		return fmt.Errorf("check the iPXE binaries: no directory is configured; %s", getIPXE)
	}
	if err := checkNeeded(dir); err != nil {
		return fmt.Errorf("check the iPXE binaries in %s: %w; %s", dir, err, getIPXE)
	}
	var old []string
	for _, name := range ipxe.Names() {
		file := ipxe.Find(dir, name)
		if !strings.HasSuffix(file, ".efi") || slices.Contains(old, file) {
			continue
		}
		good, err := hasMarker(filepath.Join(dir, file))
		switch {
		case err != nil:
			return fmt.Errorf("check the iPXE binaries in %s: %w; %s", dir, err, getIPXE)
		case !good:
			old = append(old, file)
		}
	}
	if len(old) > 0 {
		return fmt.Errorf("check the iPXE binaries in %s: %s: too old to load autoexec.ipxe (an iPXE from before 2022, such as Debian 12's); %s", dir, strings.Join(old, ", "), getIPXE)
	}
	return nil
}

func checkNeeded(dir string) error {
	if _, err := os.Stat(dir); err != nil {
		return err
	}
	for _, name := range []string{ipxe.SNPOnly, ipxe.Undionly} {
		if ipxe.Find(dir, name) == "" {
			return fmt.Errorf("%s is missing", name)
		}
	}
	return nil
}

func hasMarker(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer func() { _ = f.Close() }()
	content, err := io.ReadAll(io.LimitReader(f, maxBinary))
	if err != nil {
		return false, err
	}
	return bytes.Contains(content, []byte(autoexecMarker)), nil
}
