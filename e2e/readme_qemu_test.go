package e2e_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/cavaliergopher/cpio"
	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/qemu"
	"github.com/talos-provision/provision/e2e/qemu/disk"
	"github.com/talos-provision/provision/e2e/qemu/image"
)

// Firmware, iPXE and Linux are real here. The guest finds its installer by DNS behind the router.
func TestTheReadmeInstallsAMachineWhoseSecondCardHasTheCable(t *testing.T) {
	t.Parallel()
	commands := readmeCommands(t, false)
	lab.Run(t, func(files string) { writeGuest(t, files) }, func(l *lab.Lab) {
		l.ServeInternet(guestFiles(t, l.Files))
		machine := plugIntoLab(t, l)
		for _, command := range commands {
			l.Type(regexp.MustCompile(`--control-planes \S+`).ReplaceAllString(command, "--control-planes node-01"), 6*time.Minute, newUser)
		}
		checkKubeconfig(t, "10.40.0.10")
		if diff := cmp.Diff([]redfishtest.Boot{{Target: "Pxe", Mode: "UEFI"}, {Mode: "UEFI"}}, machine.Boots()); diff != "" || machine.BMC.PowerOns() != 1 {
			t.Errorf("%d power-ons, want 1; boots (-want +got):\n%s", machine.BMC.PowerOns(), diff)
		}
		for _, want := range []string{"guest: eno2 has the address 10.40.0.11/24, gateway 10.40.0.1\n", "booted from the disk\n"} {
			if !strings.Contains(machine.SerialLog(), want) {
				t.Errorf("the console of the installed system does not show %q", want)
			}
		}
	})
}

// writeGuest fills a folder with the guest's boot files and the system that it installs.
func writeGuest(t *testing.T, dir string) {
	t.Helper()
	b := needQEMU(t)
	if b.image.Replaced {
		t.Skip("not with real Talos files: the lab has no registry")
	}
	for _, file := range []string{b.image.Kernel, b.image.Initramfs} {
		if err := os.Symlink(file, filepath.Join(dir, filepath.Base(file))); err != nil {
			t.Fatal(err)
		}
	}
	writeSystem(t, b.image, dir, strings.Replace(installedArgs, " net.ifnames=0", "", 1))
}

// guestFiles serves the folder of writeGuest as an Image Factory and a registry. The initramfs gets a
// second archive, which tells the guest the version of Talos that was asked for.
func guestFiles(t *testing.T, dir string) http.Handler {
	t.Helper()
	mux := http.NewServeMux()
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFile(w, r, filepath.Join(dir, filepath.Base(r.URL.Path)))
	})
	mux.HandleFunc("/image/{schematic}/{version}/"+image.InitramfsName, func(w http.ResponseWriter, r *http.Request) {
		first, readErr := os.ReadFile(filepath.Join(dir, image.InitramfsName))
		both, version := bytes.NewBuffer(first), r.PathValue("version")
		compressed := gzip.NewWriter(both)
		archive := cpio.NewWriter(compressed)
		headerErr := archive.WriteHeader(&cpio.Header{Name: "version", Mode: cpio.TypeReg | 0o644, Size: int64(len(version))})
		_, writeErr := io.WriteString(archive, version)
		if err := errors.Join(readErr, headerErr, writeErr, archive.Close(), compressed.Close()); err != nil {
			t.Error(err)
		}
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(both.Bytes()))
	})
	return mux
}

// plugIntoLab creates a machine that is off, with two cards, an empty disk and a BMC.
func plugIntoLab(t *testing.T, l *lab.Lab) server {
	t.Helper()
	network := l.ConnectQEMU()
	l.Shell("ip address add 10.99.0.2/32 dev lo")
	config := board("node-01", 1, qemu.UEFI)
	config.Dir, config.UnpluggedMAC, config.MAC = t.TempDir(), "52:54:00:00:00:01", "52:54:00:00:00:02"
	config.Disk = filepath.Join(config.Dir, "empty.img")
	if err := disk.WriteEmpty(config.Disk, 120<<30); err != nil {
		t.Fatal(err)
	}
	var s server
	config.WarmReset = func() redfishtest.Boot { return s.BMC.WarmReset() }
	s.Machine = newMachine(t, network, config)
	s.BMC = newBMC(config, s.Machine)
	if err := s.BMC.Start("10.99.0.2:443"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.BMC.Close)
	return s
}
