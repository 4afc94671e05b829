package canonical

import "testing"

func existing(match string) string {
	return "ExistingVolumeConfig name: data, discovery: {volumeSelector: {match: '" + match + "'}}"
}

func TestVolumeSelectorsAreEvaluatedOnThePartitions(t *testing.T) {
	t.Parallel()
	const other = "ExistingVolumeConfig[data].discovery.volumeSelector.match"
	byUUID := existing(`volume.uuid == "a1"`)
	checkOn(t, server(), []hardwareCase{
		{byUUID, existing(`"a1"==volume.uuid`) + ", mount: {readOnly: false}", "", ""},
		{byUUID, existing(`disk.serial == "D1" && volume.name == "xfs"`), other, ""},
		{byUUID, existing(`volume.partition_label == "u-data"`), other, other},
	})
}

func TestAMountHasADeviceOnlyIfTheHardwareShowsIt(t *testing.T) {
	t.Parallel()
	disks := func(device string) string {
		return "machine: disks: [{device: " + device + ", partitions: [{mountpoint: /var/mnt/data/}]}]"
	}
	for config, want := range map[string]string{
		disks("/dev/sda"): "/dev/sda1", disks("/dev/disk/by-id/ata-D1"): "/dev/sda1", disks("/dev/sdz"): "",
		existing(`volume.uuid == "a1"`): "/dev/sda1", existing(`disk.serial == "D1"`): "", existing(`volume.uuid == "b"`): "",
		"UserVolumeConfig name: data":                                                                                 "/dev/sdb1",
		"UserVolumeConfig name: data, filesystem: {type: ext4}":                                                       "",
		"UserVolumeConfig name: data, volumeType: directory":                                                          "",
		"UserVolumeConfig name: data, encryption: {provider: luks2, keys: [{slot: 0, nodeID: {}}]}":                   "",
		`UserVolumeConfig name: data, volumeType: disk, provisioning: {diskSelector: {match: 'disk.serial == "D3"'}}`: "/dev/sdc",
	} {
		if mounts, err := Mounts(configOf(config), server()); err != nil || len(mounts) != 1 || mounts[0].Path != "/var/mnt/data" || mounts[0].Device != want {
			t.Errorf("%s mounts %v (%v), want the device %q", config, mounts, err, want)
		}
		if mounts, err := Mounts(configOf(config), Hardware{}); err != nil || len(mounts) != 1 || mounts[0].Device != "" {
			t.Errorf("without hardware, %s mounts %v (%v)", config, mounts, err)
		}
	}
}
