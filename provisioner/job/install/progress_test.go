package install

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// A report about a download becomes an event only if it is worth one.
func TestProgressIsToldNowAndThen(t *testing.T) {
	t.Parallel()
	c := atWork(t, lifecycle.Booting, "script")
	n, start := c.env.active.nodes["a/node-1"], time.Unix(1700000000, 0)
	for _, s := range []struct {
		what  string
		after time.Duration
		file  string
		bytes int64
		told  bool
	}{
		{"the first", 0, "kernel-amd64", 10, true},
		{"too soon", 2 * time.Second, "kernel-amd64", 60, false},
		{"too little more", 4 * time.Second, "kernel-amd64", 19, false},
		{"enough of both", 5 * time.Second, "kernel-amd64", 20, true},
		{"another file, too soon", 6 * time.Second, "initramfs-amd64.xz", 1, false},
		{"another file", 9 * time.Second, "initramfs-amd64.xz", 21, true},
		{"the same file anew", 13 * time.Second, "initramfs-amd64.xz", 3, true},
	} {
		n.trace.advance(store.Progress{File: s.file, Bytes: s.bytes, Total: 100}, start.Add(s.after))
		if told := (&networkBoot{node: n}).followProgress().State != ""; told != s.told {
			t.Errorf("%s: told %v, want %v", s.what, told, s.told)
		}
	}
}

// A download does not name its node. It belongs to the node that last used this address, while the
// node is being installed.
func TestProgressIsTheNodesThatAskedFromThere(t *testing.T) {
	t.Parallel()
	const name = "s/v1.13.9/initramfs-amd64.xz"
	report := func(source string) httpboot.Progress {
		return httpboot.Progress{Source: netip.MustParseAddr(source), Name: name, Bytes: 32_800_000, Size: 82_000_000}
	}
	for what, tc := range map[string]struct {
		state  lifecycle.State
		report httpboot.Progress
		want   store.Node
	}{
		"its own": {lifecycle.Booting, report("10.0.0.77"), store.Node{
			State: string(lifecycle.Booting), Step: string(stageKernel), Message: "initramfs 40 % of 82 MB",
			Progress: &store.Progress{File: "initramfs-amd64.xz", Bytes: 32_800_000, Total: 82_000_000},
		}},
		"a stranger's":             {lifecycle.Booting, report("10.0.0.78"), store.Node{}},
		"it is no longer armed":    {lifecycle.Maintenance, report("10.0.0.77"), store.Node{}},
		"an iPXE binary":           {lifecycle.Booting, httpboot.Progress{Source: netip.MustParseAddr("10.0.0.77"), Name: "snponly.efi", Bytes: 1, Size: 9}, store.Node{}},
		"of a file without a size": {lifecycle.Booting, httpboot.Progress{Source: netip.MustParseAddr("10.0.0.77"), Name: name, Bytes: 1}, store.Node{}},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			c := atWork(t, lifecycle.Booting, step(stageKernel))
			n := pipelineOf(c, "a/node-1")
			c.Direct(t.Context(), ask(board1))
			n.record.State = string(tc.state)
			c.ObserveProgress(tc.report)
			next := n.networkBoot.followProgress()
			got := store.Node{State: string(next.State), Step: string(next.Step), Message: next.Message}
			if next.Change != nil {
				next.Change(&got)
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Error(diff)
			}
		})
	}
}

// A signed image contains kernel and initramfs.
func TestAWholeImageIsTheLastStageBeforeTalos(t *testing.T) {
	t.Parallel()
	c := atWork(t, lifecycle.PowerCycled, stepNone)
	n := pipelineOf(c, "a/node-1")
	c.Direct(t.Context(), ask(board1))
	c.ObserveHTTP(httpboot.Transfer{Source: netip.MustParseAddr("10.0.0.77"), Name: "s/v/metal-amd64-secureboot-uki.efi", Method: "GET", Bytes: 100, Size: 100})
	if got := n.trace.observed().stage; got != stageImage {
		t.Errorf("stage %q, want %q", got, stageImage)
	}
	if cause, reason := n.networkBoot.stuck(); cause != api.CauseMedium || reason != "last progress: its image was downloaded" {
		t.Errorf("stuck: %s: %s", cause, reason)
	}
}
