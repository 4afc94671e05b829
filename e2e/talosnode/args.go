package talosnode

import (
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// args is a kernel command line.
type args []string

func argsOf(cmdline string) args { return strings.Fields(cmdline) }

func (a args) String() string { return strings.Join(a, " ") }

// first returns the value of the first argument with this name.
func (a args) first(name string) (value string, found bool) {
	for _, arg := range a {
		key, value, _ := strings.Cut(arg, "=")
		if key == name {
			return value, true
		}
	}
	return "", false
}

// halts reports whether the node must not run if Talos is installed on its disk. Talos does not ask where it has booted from
// (Initialize in v1alpha1_sequencer.go).
func (a args) halts() bool {
	value, _ := a.first(constants.KernelParamHaltIfInstalled)
	halts, _ := strconv.ParseBool(value)
	return halts
}

// wipes returns what the node erases instead of booting: the whole disk, or only the listed
// partitions.
func (a args) wipes() (all bool, partitions []string) {
	value, found := a.first(constants.KernelParamWipe)
	what, labels, partial := strings.Cut(value, ":")
	switch {
	case !found || what != "system":
		return false, nil
	case !partial:
		return true, nil
	default:
		return false, strings.Split(labels, ",")
	}
}

// hostname returns the fifth field of the first ip= argument that has one
// (ip=client:server:gateway:netmask:hostname:device:…).
func (a args) hostname() string {
	for _, arg := range a {
		value, found := strings.CutPrefix(arg, "ip=")
		if !found || strings.Contains(value, "[") {
			continue
		}
		if fields := strings.Split(value, ":"); len(fields) > 4 {
			return fields[4]
		}
	}
	return ""
}
