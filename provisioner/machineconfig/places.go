package machineconfig

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// WholeKinds returns places that cover all documents of these kinds.
func WholeKinds(kinds ...string) (all []Place) {
	for _, kind := range kinds {
		all = append(all, Place{Kind: kind})
	}
	return all
}

var (
	// HostnamePlaces are where a config sets the hostname, in either form.
	HostnamePlaces = append(MainKeys("machine.network.hostname"), WholeKinds("HostnameConfig")...)
	// OwnNetwork is in a node's own patches, or shared with the values of the inventory: the hostname, and the links as a whole.
	OwnNetwork = slices.Concat(HostnamePlaces, MainKeys("machine.network.interfaces"), WholeKinds(strings.Fields(effective.LinkKinds)...), WholeKinds("EthernetConfig"))
)

// ItemKeys are the keys by which Talos merges the entries of machine.network.interfaces and of their VLANs. It appends to
// other lists.
var ItemKeys = []string{"interface", "deviceSelector", "vlanId"}

// KeyName returns the name of a key as `config diff` prints it.
func KeyName(id DocumentID, path []string) string {
	switch {
	case id.Kind == MainKind:
		return strings.Join(path, ".")
	case id.Name != "":
		id.Kind += "[" + id.Name + "]"
	}
	return strings.Join(append([]string{id.Kind}, path...), ".")
}

var (
	// HardwareWords select a disk or a NIC, or are only for machines with a GPU.
	HardwareWords = regexp.MustCompile(`(?i)serial(?-i:[^a-z]|$)|wwid|uuid|/dev/|bus_?path|([0-9a-f]{2}:){5}[0-9a-f]{2}|enx[0-9a-f]{12}|nvidia|amdgpu|i915|gpu`)
	// DiskPlaces are where a config names disks, apart from volumes.
	DiskPlaces = slices.Concat(MainKeys("machine.install.disk", "machine.install.diskSelector", "machine.disks"), WholeKinds(UnattendedKind, "RAIDArrayConfig", "LVMVolumeGroupConfig"))
	// ModulePlaces are where a config loads kernel modules.
	ModulePlaces = append(MainKeys("machine.kernel"), WholeKinds("KernelModuleConfig")...)
	// DriverPlaces are where a config sets up devices: kernel modules, udev and sysfs.
	DriverPlaces = slices.Concat(ModulePlaces, MainKeys("machine.udev", "machine.sysfs"), WholeKinds("UdevRulesConfig", "SysfsConfig"))
	// DiskInVolume finds a property of a disk in the selector of a volume.
	DiskInVolume = regexp.MustCompile(`\bdisk\.`)
	// CommonDevices mean the same on every machine. Any other device may be a disk (I14).
	CommonDevices = regexp.MustCompile(`/dev/(watchdog\d*|null|zero|u?random|std(in|out|err)|shm|kmsg)\b`)
	// EncodedData matches base64, such as a certificate, which has short words by chance.
	EncodedData = regexp.MustCompile(`[A-Za-z0-9+/]{64,}`)
)

// PlaceOf reads a dotted key. It begins with a kind if its first letter is upper case, and is in the v1alpha1 document otherwise.
func PlaceOf(key string) Place {
	if !unicode.IsUpper(rune(key[0])) {
		return At(MainKind, key)
	}
	kind, path, _ := strings.Cut(key, ".")
	return At(kind, path)
}

// MainKeys returns the places of keys of the v1alpha1 document.
func MainKeys(paths ...string) []Place {
	all := make([]Place, 0, len(paths))
	for _, path := range paths {
		all = append(all, At(MainKind, path))
	}
	return all
}

// Within reports whether p is one of the places in table, or lies below one.
func Within(table []Place, p Place) bool {
	return slices.ContainsFunc(table, func(row Place) bool { return row.Contains(p) })
}

// InstallerImages change nothing on an installed node, and every upgrade leaves them behind.
var InstallerImages = []Place{At(MainKind, "machine.install.image"), At(UnattendedKind, "installer.image")}
