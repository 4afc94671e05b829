package commandline

import (
	"slices"
	"strings"
)

// WipeName is the argument with which Talos wipes its system disk and reboots.
const WipeName = "talos.experimental.wipe"

// IsWipe reports whether an argument wipes a disk, with any value.
func IsWipe(arg string) bool { return strings.HasPrefix(arg, WipeName+"=") }

// DescribeFatal names the argument with which an installed system would never run again, and says why. It returns "" if there
// is none.
func DescribeFatal(args []string) string {
	switch words := strings.Fields(strings.Join(args, " ")); {
	case slices.ContainsFunc(words, IsWipe):
		return WipeName + "=, which makes Talos wipe the disk and reboot on every boot"
	case Halts(words):
		return HaltName + "=, which also makes the installed Talos halt on every boot"
	}

	return ""
}
