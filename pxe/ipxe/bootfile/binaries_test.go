package bootfile_test

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/pxe/ipxe/bootfile"
)

func TestEveryNameIsServedByItsOwnFileFirst(t *testing.T) {
	t.Parallel()
	if len(bootfile.Names()) < 9 {
		t.Errorf("only %v", bootfile.Names())
	}
	for _, name := range bootfile.Names() {
		served := bootfile.Files(name)
		if !bootfile.Known(name) || len(served) == 0 || served[0] != name {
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
	for _, name := range []string{bootfile.Undionly, bootfile.SNPOnly, bootfile.ARM64} {
		if !slices.Contains(bootfile.Names(), name) {
			t.Errorf("DHCP names %s, which is not served", name)
		}
	}
}

func TestWhatIsNotInTheTableDoesNotExist(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"", "passwd", "SNPONLY.EFI", "../snponly.efi", bootfile.Autoexec} {
		if bootfile.Known(name) || len(bootfile.Files(name)) > 0 {
			t.Errorf("%q is known", name)
		}
	}
}

// If a caller changes a returned list, the table must stay the same.
func TestTheTableCannotBeChanged(t *testing.T) {
	t.Parallel()
	bootfile.Files(bootfile.SNPOnly)[0] = "evil.efi"
	if got := bootfile.Files(bootfile.SNPOnly)[0]; got != bootfile.SNPOnly {
		t.Errorf("it is %s now", got)
	}
}

func TestRedHatsFilesAreFoundUnderTheNamesThatMachinesAskFor(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, file := range map[string]string{bootfile.SNPOnly: "ipxe-snponly-x86_64.efi", bootfile.ARM64: "arm64-efi/snponly.efi"} {
		target := filepath.Join(dir, file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(target), 0o700), os.WriteFile(target, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if got := bootfile.Find(dir, name); got != file {
			t.Errorf("%s is served by %q, want %s", name, got, file)
		}
	}
}
