package migrate

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// Kept is a section that stays in v1alpha1.
type Kept struct {
	Section string `json:"section"`
	// Setting is the one that keeps it there.
	Setting string `json:"setting,omitempty"`
	Reason  string `json:"reason"`
	// Remedy says what a move would change, and how to make it. It may have several lines, and YAML after an empty one.
	Remedy string `json:"remedy,omitempty"`
}

// kept has the sections that stay, by their names.
type kept map[string]Kept

func sectionOf(kind string) string { return patches.SectionAt(kind, nil) }

func (k kept) hasSection(section string) bool { return k[section].Section != "" }

func (k kept) has(kind string) bool { return k.hasSection(sectionOf(kind)) }

// add notes the first reason for a section.
func (k kept) add(section, setting, reason string) {
	if section != "" && !k.hasSection(section) {
		k[section] = Kept{Section: section, Setting: setting, Reason: reason}
	}
}

func (k kept) kinds() (kinds []string) {
	for _, row := range patches.Table() {
		if k.has(row.Kind) {
			kinds = append(kinds, row.Kind)
		}
	}
	if k.has(authenticationKind) {
		kinds = append(kinds, authenticationKind)
	}
	return kinds
}

// leftKeys has the deprecated keys that a migration leaves in place without an obstacle, each with the reason.
var leftKeys = map[string]string{
	patches.Files:              "only containerd's customization and overwritten files in /etc have a document",
	inventory.LegacyInterfaces: "Talos runs DHCP on each NIC that it does not mention, and stops that beside any link document",
	"machine.disks":            "no document partitions and mounts a disk in the same way",
}

// listKept returns the sections that the migrated configs have in v1alpha1.
func (a *attempt) listKept() []Kept {
	all := maps.Clone(a.kept)
	delete(all, inventory.LegacyInterfaces) // its obstacles only follow from the reason in leftKeys
	for key, reason := range leftKeys {
		isLeft := slices.ContainsFunc(a.outcomes, func(o outcome) bool {
			list := legacyValue(o.config.Data(), key)
			return list != nil && len(list.Content) > 0
		})
		if isLeft {
			all.add(key, key, reason)
		}
	}
	list := make([]Kept, 0, len(all))
	for _, section := range slices.Sorted(maps.Keys(all)) {
		list = append(list, a.explainKept(all[section]))
	}
	return list
}

// impliedSwitch is a key of v1alpha1 that is always true with the documents.
type impliedSwitch struct{ key, fileName, consequence string }

var impliedSwitches = []impliedSwitch{
	{
		"machine.install.grubUseUKICmdline", "grub",
		"From its next upgrade, a node that boots with GRUB then takes its kernel arguments only from the schematic. With systemd-boot, nothing changes.",
	},
	{"machine.kubelet.disableManifestsDirectory", "static-pods", "The kubelet then ignores static pods in /etc/kubernetes/manifests."},
	{"cluster.discovery.registries.kubernetes.disabled", "discovery", "Nodes then find each other only through the discovery service, if that is enabled."},
}

// substitutes say what takes the place of a setting that has no document.
var substitutes = map[string]string{
	"machine.kubelet.extraMounts":     "The kubelet sees a UserVolumeConfig in /var/mnt without a mount. The section can move once the data is there.",
	"machine.install.extraKernelArgs": "The section can move once the arguments are in the inventory's schematic instead.",
	"machine.install.extensions":      "The section can move once the extensions are in the inventory's schematic instead.",
	"cluster.extraManifestHeaders":    "Write a KubeExternalManifestConfig with headers for each URL.",
}

// explainKept adds the remedy to a section, and a better reason if there is one.
func (a *attempt) explainKept(k Kept) Kept {
	for setting, remedy := range substitutes {
		if strings.HasPrefix(k.Setting, setting) {
			k.Remedy = remedy
		}
	}
	for _, s := range impliedSwitches {
		if k.Setting != k.Section && strings.HasPrefix(s.key+".", k.Setting+".") {
			k.Setting = s.key
			k.Reason = "its document would set " + s.key + " to true"
			k.Remedy = a.switchRemedy(s)
		}
	}
	switch k.Setting {
	case inventory.LegacyInterfaces:
		k.Remedy = a.linksRemedy()
	case oidcSetting:
		k.Remedy = a.oidcRemedy()
	}
	return k
}

func (a *attempt) switchRemedy(s impliedSwitch) string {
	path := strings.Split(s.key, ".")
	var files []string
	for _, f := range a.files {
		if legacyValue(f.Filled, s.key) != nil {
			files = append(files, f.name())
		}
	}
	removal := ""
	if len(files) > 0 {
		removal = "remove the key from " + strings.Join(files, ", ") + ", "
	}
	return fmt.Sprintf("%s\nTo accept that, %ssave this %s, and migrate again:\n\n%s",
		s.consequence, removal, a.suggestPatch(a.nodes, lastPrefix+s.fileName+".yaml"), encode(nest(path, scalar("true"))))
}
