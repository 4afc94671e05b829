package ipxe

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// The boot services serve only the file names of this table.

// The binaries that DHCP names. snponly and undionly use the firmware's own driver, which keeps the
// link up (ipxe#1337).
const (
	Undionly = "undionly.kpxe"  // BIOS
	SNPOnly  = "snponly.efi"    // x64 UEFI
	ARM64    = "ipxe-arm64.efi" // arm64 UEFI
)

// Autoexec is the script that a UEFI iPXE loads from the folder of its own binary.
const Autoexec = "autoexec.ipxe"

// files lists the files that may hold each binary, best first. Debian, Red Hat, tinkerbell and
// upstream use different names for the same builds. Names are in lower case.
var files = map[string][]string{
	Undionly:            {Undionly},
	"ipxe.pxe":          {"ipxe.pxe"},
	SNPOnly:             {SNPOnly, "snp.efi", "ipxe-snponly-x86_64.efi"},
	"snp.efi":           {"snp.efi", SNPOnly, "ipxe-snponly-x86_64.efi"},
	"ipxe.efi":          {"ipxe.efi", "ipxe-amd64.efi", "ipxe-x86_64.efi"},
	"ipxe-amd64.efi":    {"ipxe-amd64.efi", "ipxe.efi", "ipxe-x86_64.efi"},
	ARM64:               {ARM64, "snponly-arm64.efi", "snp-arm64.efi", "arm64-efi/snponly.efi"},
	"snponly-arm64.efi": {"snponly-arm64.efi", "snp-arm64.efi", ARM64, "arm64-efi/snponly.efi"},
	"snp-arm64.efi":     {"snp-arm64.efi", "snponly-arm64.efi", ARM64, "arm64-efi/snponly.efi"},
}

// Names lists the names of binaries, sorted.
func Names() []string { return slices.Sorted(maps.Keys(files)) }

// Known says whether a name is in the table.
func Known(name string) bool { return len(files[name]) > 0 }

// Files returns the files that may hold the binary with this name, best first. It returns none for
// an unknown name.
func Files(name string) []string { return slices.Clone(files[name]) }

// Find returns the file in dir that is served under this name, or "" if there is none.
func Find(dir, name string) string {
	for _, file := range files[name] {
		if _, err := os.Stat(filepath.Join(dir, file)); err == nil {
			return file
		}
	}
	return ""
}
