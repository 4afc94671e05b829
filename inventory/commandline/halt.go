package commandline

import (
	"slices"
	"strconv"
	"strings"
)

const (
	// HaltName is the argument that stops Talos before it reads its config, if any disk has an installation.
	HaltName = "talos.halt_if_installed"
	// Halt turns that on. The installer does not pass it on to the installed system.
	Halt = HaltName + "=1"
)

// Halts reports whether Talos stops at an installation with these arguments. It reads only the first value, and takes an
// invalid one for false (Initialize in v1alpha1_sequencer.go of siderolabs/talos).
func Halts(args []string) bool {
	first := slices.IndexFunc(args, isHalt)
	if first < 0 {
		return false
	}

	_, value, _ := strings.Cut(args[first], "=")
	halts, _ := strconv.ParseBool(value)

	return halts
}

// Halting returns a command line with Halt, in place of any other value.
func Halting(line string) string { return strings.Join(WithHalt(strings.Fields(line)), " ") }

// WithHalt is Halting for a list, which it does not change.
func WithHalt(args []string) []string {
	return append(slices.DeleteFunc(slices.Clone(args), isHalt), Halt)
}

func isHalt(arg string) bool {
	name, _, _ := strings.Cut(arg, "=")

	return name == HaltName
}
