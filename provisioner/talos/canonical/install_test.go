package canonical

import "testing"

func TestBothFormsOfTheInstallationAreEqual(t *testing.T) {
	t.Parallel()
	legacy := func(keys string) string { return "machine: install: {grubUseUKICmdline: true, image: a, " + keys + "}" }
	document := func(match string) string {
		return "UnattendedInstallConfig installer: {image: a}, provisioning: {wipe: false, diskSelector: {match: '" + match + "'}}"
	}
	const other = "UnattendedInstallConfig.provisioning.diskSelector.match"
	checkOn(t, server(), []hardwareCase{
		{legacy("disk: /dev/sda"), document(`"/dev/sda"==disk.dev_path`), "", ""},
		{legacy("disk: /dev/disk/by-id/nvme-S1"), document(`"/dev/disk/by-id/nvme-S1" in disk.symlinks`), "", ""},
		{legacy("disk: /dev/sda, diskSelector: {model: SYS}"), document(`disk.model == "SYS"`), "", ""},
		{legacy("diskSelector: {model: 'S*', type: nvme}"), document(`disk.transport == "nvme" && glob("S*", disk.model)`), "", ""},
		{legacy("diskSelector: {model: 'S*'}"), document(`disk.model == "S*"`), other, other},
		{legacy("diskSelector: {model: '*'}"), document(`glob("*", disk.model)`), other, other},
		{legacy("diskSelector: {size: '< 1TB'}"), document(`disk.size < 1000000000000u`), other, other}, // a loop device is that small too
		{legacy("diskSelector: {size: '< 1TB'}"), document(`!disk.cdrom && !disk.readonly && disk.size < 1000000000000u && disk.transport != ""`), "", ""},
		{legacy("diskSelector: {model: SYS}"), document(`disk.serial == "S1"`), other, ""},
		{legacy("disk: /dev/disk/by-id/nvme-S1"), document(`system_disk`), other, ""},
		{legacy("diskSelector: {model: DATA}"), document(`disk.serial == "D1"`), other, other},
		{legacy("diskSelector: {model: GONE}"), document(`disk.serial == "GONE"`), other, other},
		{document(`disk.rotational && (disk.cdrom || disk.readonly)`), document(`disk.cdrom || disk.readonly && disk.rotational`), other, other},
	})
	const sda = `disk.dev_path == "/dev/sda"`
	checkDiffs(t, []diffCase{
		{legacy("disk: /dev/sda"), "UnattendedInstallConfig installer: {image: a}, provisioning: {diskSelector: {match: '" + sda + "'}}", "UnattendedInstallConfig.provisioning.wipe"},
		{legacy("disk: /dev/sda, extraKernelArgs: [a], legacyBIOSSupport: true"), document(sda), "machine.install.extraKernelArgs machine.install.legacyBIOSSupport"},
		{"machine: install: {image: a, disk: /dev/sda}", document(sda), "machine.install.grubUseUKICmdline"},
		{legacy("diskSelector: {name: a}"), legacy("diskSelector: {name: b}"), "machine.install.diskSelector.name"},
		{legacy("wipe: false"), "", ""},
	})
}
