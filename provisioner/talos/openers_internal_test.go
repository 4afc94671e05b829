package talos

import (
	"reflect"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/resources/block"
)

const mountinfo = `20 1 7:0 / / ro,relatime shared:1 - squashfs /dev/loop0 ro
31 20 8:17 / /var/mnt/a\040b rw - xfs /dev/root rw
32 20 0:44 /sub /data rw shared:2 master:3 - btrfs /dev/sdc rw
33 20 0:5 /sdd /var/lib/kubelet/plugins/pv/pod rw - devtmpfs devtmpfs rw
34 20 0:5 / /dev rw - devtmpfs  rw
35 20 0:45 /sdb1 /tmp rw - tmpfs tmpfs rw`

func TestAMountIsFoundByNumberBySourceAndByABoundNode(t *testing.T) {
	t.Parallel()
	s := procScan{mounts: uses{}, bound: map[string]string{}, stack: &blockStack{devices: map[string]*block.DeviceSpec{
		"/dev/sdb1": {Major: 8, Minor: 17}, "/dev/sdc": {Major: 8, Minor: 32}, "/dev/sdd": {Major: 8, Minor: 48},
	}}}
	mounts, err := parseMountinfo(mountinfo)
	for _, m := range mounts {
		s.noteMount(m)
	}
	want := uses{"/dev/sdb1": {"/var/mnt/a b"}, "/dev/sdc": {"/data"}, "/dev/sdd": {"/var/lib/kubelet/plugins/pv/pod"}}
	if err != nil || !reflect.DeepEqual(s.mounts, want) {
		t.Errorf("got %q, want %q: %v", s.mounts, want, err)
	}
}

func FuzzParseMountinfoSkipsNoLine(f *testing.F) {
	f.Add(mountinfo)
	f.Add("20 1 7:0 / /\n")
	f.Fuzz(func(t *testing.T, text string) {
		if mounts, err := parseMountinfo(text); err == nil && len(mounts) < strings.Count(text, "\n") {
			t.Errorf("%d mounts in %q", len(mounts), text)
		}
	})
}

// The name of a group decides which one is removed.
func FuzzSplitMappedNameUndoesLVMsJoin(f *testing.F) {
	f.Add("ceph-1f", "osd-block-2")
	f.Add("vg-", "lv")
	f.Fuzz(func(t *testing.T, group, volume string) {
		if group == "" || volume == "" || group[0] == '-' || volume[0] == '-' || strings.Contains(group+volume, "/") {
			t.Skip("LVM refuses the name")
		}
		name := strings.ReplaceAll(group, "-", "--") + "-" + strings.ReplaceAll(volume, "-", "--")
		if g, v, ok := splitMappedName(name); !ok || g != group || v != volume {
			t.Errorf("%q is %q and %q (%t)", name, g, v, ok)
		}
	})
}
