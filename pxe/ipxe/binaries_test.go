package ipxe_test

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/pxe/ipxe"
)

func TestEveryNameIsServedByItsOwnFileFirst(t *testing.T) {
	t.Parallel()
	if len(ipxe.Names()) < 9 {
		t.Errorf("only %v", ipxe.Names())
	}
	for _, name := range ipxe.Names() {
		served := ipxe.Files(name)
		if !ipxe.Known(name) || len(served) == 0 || served[0] != name {
			t.Errorf("%s is served by %v", name, served)
		}
		for _, file := range served {
			// A machine must not get the binary for another processor or another kind of firmware.
			if path.Ext(file) != path.Ext(name) || strings.Contains(file, "arm64") != strings.Contains(name, "arm64") {
				t.Errorf("%s may be served by %s", name, file)
			}
			if !filepath.IsLocal(file) || file != strings.ToLower(file) {
				t.Errorf("%s is no plain path inside the folder", file)
			}
		}
	}
	for _, name := range []string{ipxe.Undionly, ipxe.SNPOnly, ipxe.ARM64} {
		if !slices.Contains(ipxe.Names(), name) {
			t.Errorf("DHCP names %s, which is not served", name)
		}
	}
}

func TestWhatIsNotInTheTableDoesNotExist(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"", "passwd", "SNPONLY.EFI", "../snponly.efi", ipxe.Autoexec} {
		if ipxe.Known(name) || len(ipxe.Files(name)) > 0 {
			t.Errorf("%q is known", name)
		}
	}
}

// If a caller changes a returned list, the table must stay the same.
func TestTheTableCannotBeChanged(t *testing.T) {
	t.Parallel()
	ipxe.Files(ipxe.SNPOnly)[0] = "evil.efi"
	if got := ipxe.Files(ipxe.SNPOnly)[0]; got != ipxe.SNPOnly {
		t.Errorf("it is %s now", got)
	}
}

func TestRedHatsFilesAreFoundUnderTheNamesThatMachinesAskFor(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, file := range map[string]string{ipxe.SNPOnly: "ipxe-snponly-x86_64.efi", ipxe.ARM64: "arm64-efi/snponly.efi"} {
		target := filepath.Join(dir, file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(target), 0o700), os.WriteFile(target, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := ipxe.Find(dir, name); got != file {
			t.Errorf("%s is served by %q, want %s", name, got, file)
		}
	}
}
