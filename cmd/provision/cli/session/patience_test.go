package session

import (
	"testing"
	"time"

	"github.com/talos-provision/provision/pxe/assets"
)

func TestTheAmountOfADownload(t *testing.T) {
	t.Parallel()
	const mib = 1 << 20
	for want, got := range map[string]string{
		"[==========          ] 50.0 MiB of 100.0 MiB, 50 %, 4.0 MiB/s": amount(50*mib, 100*mib, true, 40*mib, 10*time.Second),
		"[====================] 100.0 MiB of 100.0 MiB, 100 %":          amount(100*mib, 100*mib, true, 0, 0),
		"50.0 MiB, 5.0 MiB/s": amount(50*mib, 50*mib, false, 50*mib, 10*time.Second), // the server does not say how long the file is
		"0 B":                 amount(0, 0, true, 0, 0),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDownloadsAreToldTogether(t *testing.T) {
	t.Parallel()
	var p pulls
	kernel, initramfs := assets.Ref{Name: "kernel-amd64"}, assets.Ref{Name: "initramfs-amd64.xz"}
	p.Progress(kernel, 1<<20, 4<<20)
	p.Progress(initramfs, 0, 4<<20)
	p.Progress(kernel, 2<<20, 4<<20)
	if got, want := p.Text(), "fetching boot files: [=====               ] 2.0 MiB of 8.0 MiB, 25 %"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
