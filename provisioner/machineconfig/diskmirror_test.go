package machineconfig_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

const bootArray = "/dev/disk/by-id/md-name-talos:boot"

func mirrorOf(match string) string {
	return ofKind("RAIDArrayConfig", "name: boot\nlevel: raid1\nprovisioning:\n  volumeSelector:\n    match: |\n      "+match)
}

func TestI16TheDisksOfAMirrorAreCheckedInItsPlace(t *testing.T) {
	t.Parallel()
	const nvme, link = `disk.transport == "nvme"`, `"` + bootArray + `" in disk.symlinks`
	array := func(name string, members ...string) []talos.Disk {
		return []talos.Disk{{DevPath: "/dev/md127", Virtual: true, Symlinks: []string{"/dev/disk/by-id/md-name-" + name}, Members: members}}
	}
	for name, tc := range map[string]struct {
		members, install string
		more             []talos.Disk
		want, refusal    string
	}{
		"two disks":            {members: nvme, install: link, want: bootArray + " /dev/nvme0n1 /dev/nvme1n1"},
		"the array exists":     {members: nvme, install: link, more: array("talos:boot", "/dev/nvme0n1", "/dev/nvme1n1"), want: "/dev/md127 /dev/nvme0n1 /dev/nvme1n1"},
		"a disk was replaced":  {members: nvme, install: link, more: array("talos:boot", "/dev/nvme1n1"), want: "/dev/md127 /dev/nvme0n1 /dev/nvme1n1"},
		"three by name":        {members: `disk.serial in ["S1", "S2", 'D1']`, install: link, want: bootArray + " /dev/nvme0n1 /dev/nvme1n1 /dev/sdb"},
		"an array for data":    {members: nvme, install: `disk.serial == "D1"`, want: "/dev/sdb"},
		"one disk":             {members: `disk.serial == "S1"`, install: link, refusal: "matches 1 "},
		"a data disk too":      {members: `disk.size > 900u * GB`, install: link, refusal: "matches 3 "},
		"a CD":                 {members: `disk.transport == "usb"`, install: link, refusal: "/dev/sdc, which"},
		"partitions too":       {members: `disk.size < 100u * GB`, install: link, refusal: "every partition"},
		"volumes":              {members: `volume.size > 1u`, install: link, refusal: "whole disks"},
		"another name":         {members: nvme, install: strings.Replace(link, "boot", "root", 1), refusal: "none of the node's disks"},
		"Talos is elsewhere":   {members: nvme, install: link, more: []talos.Disk{{DevPath: "/dev/sdd", System: true}}, refusal: "would stay there"},
		"another array":        {members: nvme, install: link, more: array("debian:0", "/dev/nvme0n1", "/dev/sda"), refusal: "md127 on /dev/nvme0n1 and /dev/sda"},
		"other members":        {members: nvme, install: link, more: array("talos:boot", "/dev/sda", "/dev/sdb"), refusal: "does not match /dev/sda"},
		"back to a plain disk": {members: nvme, install: `disk.serial == "S1"`, more: array("talos:boot", "/dev/nvme0n1", "/dev/nvme1n1"), refusal: "md127 on /dev/nvme0n1 and /dev/nvme1n1"},
	} {
		c := install(t, mirrorOf(tc.members)+"---\n"+ofKind("UnattendedInstallConfig", "provisioning:\n  diskSelector:\n    match: '"+tc.install+"'"))
		disk, err := c.SelectDisk(append(theDisks(), tc.more...))
		if got := strings.Join(append([]string{disk.DevPath}, disk.Members...), " "); got != tc.want {
			t.Errorf("%s: %q, want %q: %v", name, got, tc.want, err)
		}
		if tc.refusal != "" && (!errors.Is(err, machineconfig.ErrInstallDisk) || !strings.Contains(err.Error(), tc.refusal)) {
			t.Errorf("%s: %v, want %q", name, err, tc.refusal)
		}
	}
}

func TestValidationWarnsOfAMirrorThatCannotWork(t *testing.T) {
	t.Parallel()
	for _, patch := range []string{mirrorOf("!disk.rotational"), mirrorOf("disk.rotational") + `metadata: "1.2"`} {
		if found := initialized(t, "v1.14.1", "v1.14", "installDisk: "+bootArray+"\n", inAll(patch)).Check(t); configtest.Having(found, inventory.RuleConfigDisk, inventory.Warning, "") != 3 {
			t.Errorf("%s: %s", patch, found)
		}
	}
}

func TestAnAmbiguousSelectorIsNarrowedToTheEmptyDisk(t *testing.T) {
	t.Parallel()
	config, err := machineconfig.Parse([]byte("version: v1alpha1\nmachine: {type: worker, install: {diskSelector: {type: ssd}}}\n"))
	if err != nil {
		t.Fatal(err)
	}
	_, err = config.SelectDisk([]talos.Disk{
		{DevPath: "/dev/nvme0n1", Transport: "nvme", Serial: "USED", Signatures: []talos.Signature{{Format: "bluestore"}}},
		{DevPath: "/dev/sda", Transport: "sata", Serial: "EMPTY"},
	})
	if err == nil || !strings.Contains(err.Error(), "serial: EMPTY") || !strings.Contains(err.Error(), "bluestore") {
		t.Error(err)
	}
}
