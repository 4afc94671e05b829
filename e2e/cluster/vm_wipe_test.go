package cluster_test

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// The data disks. Those with 1 are wiped in maintenance mode, and those with 2 on the running node.
var (
	lvm1, lvm2   = taloslab.VMDisk{Serial: "LVM-1", Size: 64 * mib}, taloslab.VMDisk{Serial: "LVM-2", Size: 64 * mib}
	ceph1, ceph2 = taloslab.VMDisk{Serial: "CEPH-1", Size: 1040 * mib}, taloslab.VMDisk{Serial: "CEPH-2", Size: 1040 * mib}
	gpt1, mbr1   = taloslab.VMDisk{Serial: "GPT-1", Size: 32 * mib}, taloslab.VMDisk{Serial: "MBR-1", Size: 32 * mib}
	bystander    = taloslab.VMDisk{Serial: "BYSTANDER", Size: 16 * mib}
)

func TestAVirtualMachinesDataDisksAreCleaned(t *testing.T) {
	disks := []taloslab.VMDisk{lvm1, lvm2, ceph1, ceph2, gpt1, mbr1, bystander}
	for _, version := range []string{taloslab.TalosVersion, taloslab.PreviousTalos} {
		t.Run(version, func(t *testing.T) {
			runVM(t, taloslab.VMSpec{Talos: version, Disks: disks}, (*vmSite).cleanDataDisks)
		})
	}
}

func (s *vmSite) cleanDataDisks() {
	s.fillDisks()
	content := s.writeRandom(bystander)

	s.followReadme(s.wipeInMaintenance)
	s.wipeWhileRunning()
	s.wipeActiveVolume()
	s.expectHistory(`[["CEPH-1","zeroes"],["CEPH-2","zeroes"],["GPT-1","fast"],["LVM-1","fast"],["LVM-2","fast"],["MBR-1","fast"]]`)

	if after, err := os.ReadFile(bystander.File()); err != nil || !bytes.Equal(after, content) {
		s.Errorf("the disk that no command has named has changed (%v)", err)
	}
}

// fillDisks writes nothing but signatures, so a disk without any is all zeroes.
func (s *vmSite) fillDisks() {
	s.lab.WriteLVM(lvm1, "old-1", "data")
	s.lab.WriteLVM(lvm2, "old-2", "osd-block")
	s.writeAt(ceph1, []byte(cephLabel), cephLabels...)
	s.writeAt(ceph2, []byte(cephLabel), cephLabels...)
	s.writeSwapInGPT(gpt1)
	s.writeSwapInMBR(mbr1)
}

const wipeVM = "provision wipe " + vmName + " --cluster k8s-prod "

// wipe expects that the command leaves nothing on the disks.
func (s *vmSite) wipe(flags string, disks ...taloslab.VMDisk) {
	s.Helper()
	for _, d := range disks {
		flags += " --disk " + d.Serial
		if s.firstData(d) != 0 {
			s.Fatalf("%s has lost its signature before its wipe", d.Serial)
		}
	}
	s.enter(wipeVM + flags)
	for _, d := range disks {
		if offset := s.firstData(d); offset >= 0 {
			s.Errorf("%s still has data at %d MiB", d.Serial, offset/mib)
		}
	}
}

// expectRefusal expects the exit status of a refusal, and a name in its output.
func (s *vmSite) expectRefusal(flags, name string) {
	s.Helper()
	s.enter(fmt.Sprintf("%s%s --yes 2>&1 | tee refusal.txt; test ${PIPESTATUS[0]} = 3 && grep -qF '%s' refusal.txt", wipeVM, flags, name))
}

// wipeInMaintenance finds no logical volume active, because Talos is not installed.
func (s *vmSite) wipeInMaintenance() {
	s.wipe("", lvm1, gpt1, mbr1)
	s.expectRefusal("--disk "+ceph1.Serial, "ceph-labels")
	s.wipe("--method zeroes", ceph1)
}

// osd has a raw device open, as Ceph does. It does not use O_EXCL, so Talos itself would wipe the disk.
const osd = `
apiVersion: v1
kind: Pod
metadata: {name: osd}
spec:
  nodeName: ` + vmName + `
  automountServiceAccountToken: false
  volumes: [{name: dev, hostPath: {path: /dev}}]
  containers:
  - name: osd
    image: "` + taloslab.WorkloadImage + `"
    command: [sh, -c, 'exec sleep $((86399 + 1)) </dev/disk/by-id/virtio-CEPH-2']
    securityContext: {privileged: true}
    volumeMounts: [{name: dev, mountPath: /dev}]
`

func (s *vmSite) wipeWhileRunning() {
	runs := s.talosctlLine("processes") + " 2>/dev/null | grep 'sleep 86400'"
	create(s.T, s.kubernetes(), "/api/v1/namespaces/kube-system/pods", osd)
	s.expectRefusal("--disk /dev/vda", "no-data-disk")
	s.expectRefusal("--disk /dev/vdb", "u-data")
	s.enter("until " + runs + "; do sleep 3; done")
	s.expectRefusal("--method zeroes --disk "+ceph2.Serial, "(PID ")

	if err := s.kubernetes().Delete().Namespace("kube-system").Resource("pods").Name("osd").Param("gracePeriodSeconds", "1").Do(s.Context()).Error(); err != nil {
		s.Fatal(err)
	}
	s.enter("while " + runs + "; do sleep 3; done")
	s.awaitSteady()
	s.wipe("--method zeroes", ceph2)
}

// wipeActiveVolume needs no reboot, because Talos can deactivate the volume since 1.14.
func (s *vmSite) wipeActiveVolume() {
	s.awaitSteady()
	s.wipe("", lvm2)
	s.expect(s.ready(s.lab.Talos, s.lab.Talos))
	if disks := s.talosctl("get disks"); !strings.Contains(disks, lvm2.Serial) || strings.Contains(disks, "dm-0") {
		s.Errorf("want %s without a mapped device:\n%s", lvm2.Serial, disks)
	}
}

// expectHistory compares the serials and methods of the verified wipes.
func (s *vmSite) expectHistory(want string) {
	s.Helper()
	const query = `provision history --cluster k8s-prod -o json | jq -cM '[.[].wiped.disks[]? | select(.verified) | [.disk.serial, .method]] | sort'`
	if got := strings.TrimSpace(s.lab.Type(query, time.Minute, lab.NewUser(""))); got != want {
		s.Errorf("the history has %s, want %s", got, want)
	}
}
