package verdict

import (
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// DiscardHint makes the entry that a node runs its default again.
var DiscardHint = advice.Format("drain it, and discard that installation with %s, which reboots it", advice.TalosctlDirect("rollback"))

// RollbackHint is for a node that runs its previous Talos, and whose default boot entry is unknown. A second rollback would
// undo the first.
var RollbackHint = advice.Format("if somebody has selected this version in its boot menu, drain it, and make that the default with one %s, which reboots it",
	advice.TalosctlDirect("rollback"))

// SuspectHint also ends the doubt.
var SuspectHint = advice.Format("%s; after that, %s shows what it boots by itself", RollbackHint, advice.Reboot.OnNode("--powercycle"))

// FindSuspectDefault returns the failed upgrade that a node may boot next, unless its boot loader shows its default.
func FindSuspectDefault(last record.LastBoot, r talos.Running) (image string) {
	if _, unknown := FindUnbooted(r.Version, talos.Details{BootedEntry: r.BootedEntry, DefaultEntry: r.DefaultEntry}); !unknown {
		return ""
	}

	return last.FindSuspectDefault(r.Version)
}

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

func (n Node) findUnbooted(cluster string) []Finding {
	if image := FindSuspectDefault(n.Boot, n.Talos); image != "" {
		f := find(Unbooted, n.Name, "it runs %s, but its next boot may start %s, from which it has not come back before", n.Talos.Version, image)
		f.Hint = SuspectHint.For(advice.Subject{Cluster: cluster, Node: n.Name, Host: n.Talos.Host})

		return []Finding{f}
	}

	entry := UnbootedEntry(n.Talos)
	if entry == "" {
		return nil
	}
	return []Finding{find(Unbooted, n.Name, "it runs %s, but its next boot starts %s, which is not known to work", n.Talos.Version, entry)}
}
