package talosnode

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
)

// Paths in this file are below internal/app/machined/pkg/runtime/v1alpha1/bootloader of Talos v1.13.9.

// defaultEntryFile is the EFI variable with the UKI that boots next.
const defaultEntryFile = "/sys/firmware/efi/efivars/LoaderEntryDefault-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"

// UKIs returns the sorted files in EFI/Linux of a disk with systemd-boot.
func (s DiskState) UKIs() (names []string) {
	if s.Installed() {
		names = append(names, s.defaultEntry(false))
	}
	if s.PreviousVersion != "" {
		names = append(names, cmp.Or(s.PreviousEntry, ukiName(s.PreviousVersion, nil)))
	}
	slices.Sort(names)
	return names
}

// defaultEntry names the slot that boots next. It is empty without an installation.
func (s DiskState) defaultEntry(grub bool) string {
	switch {
	case !s.Installed():
		return ""
	case grub:
		return cmp.Or(s.Entry, "A")
	}
	return cmp.Or(s.Entry, ukiName(s.Version, nil))
}

// writeSlot keeps the default slot, replaces the other one, and makes that the default. Neither boot
// loader asks which slot runs (Upgrade in sdboot/sdboot.go, and flip in grub/boot_label.go). The
// installer of v1.14.1 tries to keep the UKI that runs, but takes the default for it after a kexec
// (findBootedUKIFile). The emulator does not tell the two kinds of boot apart, and takes the worse.
func (s *DiskState) writeSlot(version, schematic string, grub bool) {
	kept, written := s.defaultEntry(grub), ukiName(version, s.UKIs())
	if grub {
		written = map[string]string{"A": "B", "B": "A"}[kept]
	}
	s.PreviousVersion, s.PreviousSchematic, s.PreviousEntry = s.Version, s.Schematic, kept
	s.Version, s.Schematic, s.Entry, s.Unproven = version, schematic, written, true
	setMeta(s, upgradeFallback, kept)
}

// ukiName numbers a further UKI of a version after the existing ones, also those that the installer
// is about to delete (generateNextUKIName in sdboot/sdboot.go).
func ukiName(version string, existing []string) string {
	next := 0
	for _, file := range existing {
		if name, index, _ := strings.Cut(strings.TrimSuffix(file, ".efi"), "~"); name == "Talos-"+version {
			taken, _ := strconv.Atoi(index) // the first one has no number
			next = max(next, taken+1)
		}
	}
	if next == 0 {
		return "Talos-" + version + ".efi"
	}
	return fmt.Sprintf("Talos-%s~%d.efi", version, next)
}

// efiVariable returns a text as efivarfs shows it: the attributes, and then UTF-16 with a NUL at
// the end (WriteVariable in sdboot/efivars.go).
func efiVariable(text string) string {
	const nonVolatileAtBootAndRuntime = 7
	data := binary.LittleEndian.AppendUint32(nil, nonVolatileAtBootAndRuntime)
	for _, unit := range utf16.Encode([]rune(text + "\x00")) {
		data = binary.LittleEndian.AppendUint16(data, unit)
	}
	return string(data)
}
