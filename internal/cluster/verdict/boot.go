package verdict

import (
	"strings"

	"github.com/talos-provision/provision/internal/config/versions"
	"github.com/talos-provision/provision/internal/util/advice"
	"github.com/talos-provision/provision/provisioner/talos"
)

// DiscardHint makes the entry that a node runs its default again.
var DiscardHint = advice.Format("drain it, and discard that installation with %s, which reboots it", advice.TalosctlDirect("rollback"))

// EntryTag reads the name of a UKI, such as Talos-v1.13.9.efi, or Talos-v1.13.9~1.efi for a further one of that
// version. systemd-boot reports names in lower case.
func EntryTag(entry string) (tag string, isTalos bool) {
	name, isTalos := strings.CutPrefix(strings.ToLower(entry), "talos-")
	tag, _, _ = strings.Cut(strings.TrimSuffix(name, ".efi"), "~")
	return tag, isTalos
}

// FindUnbooted returns the default boot entry of a node that runs a version, if that is not the entry that it has booted.
// unknown is true if the node does not show whether it has one, as with GRUB.
func FindUnbooted(version string, d talos.Details) (entry string, unknown bool) {
	const firstToInstallWithoutReboot = 13
	next, isTalos := EntryTag(d.DefaultEntry)
	last, _ := EntryTag(d.BootedEntry)
	minor, _ := versions.Minor(version)
	switch {
	case !isTalos: // the first installer after a boot from a disk image sets the variable
		return "", d.DefaultEntryUnreadable || d.BootedEntry == ""
	case strings.EqualFold(d.DefaultEntry, d.BootedEntry):
		// Also after a boot from the network, which reports the entry that was the default then.
		return "", false
	case last != "" && strings.EqualFold(last, version):
		return d.DefaultEntry, false
	case strings.EqualFold(next, version), d.BootedEntry == "" && minor < firstToInstallWithoutReboot:
		// The booted entry is missing, or stale after a kexec, so the default may be the one that runs. An old Talos does
		// not wait between installing and rebooting, and its variable may be left from an earlier system.
		return "", true
	}
	return d.DefaultEntry, false
}

// UnbootedEntry is FindUnbooted for what every look at a node shows.
func UnbootedEntry(r talos.Running) string {
	entry, _ := FindUnbooted(r.Version, talos.Details{BootedEntry: r.BootedEntry, DefaultEntry: r.DefaultEntry})
	return entry
}

func (n Node) findUnbooted() []Finding {
	entry := UnbootedEntry(n.Talos)
	if entry == "" {
		return nil
	}
	return []Finding{find(Unbooted, n.Name, "it runs %s, but its next boot starts %s, which is not known to work", n.Talos.Version, entry)}
}
