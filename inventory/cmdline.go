package inventory

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/meta"

	"github.com/talos-provision/provision/inventory/commandline"
)

// KernelCommandLine returns the kernel arguments of the node, without the initrd= that iPXE adds:
//
//	ip=IP::GATEWAY:NETMASK:HOSTNAME:INTERFACE.VLAN::DNS0:DNS1:NTP vlan=INTERFACE.VLAN:INTERFACE KERNELARGS
//
// A bond adds bond=, and the schematic adds its arguments and META values. Without an ip, Talos uses
// DHCP. If the address goes to the card that boots, the line is complete only after BootedFrom.
//
// It returns "" for a node with secureBoot, because the signed image contains its arguments and
// ignores others.
func (n Node) KernelCommandLine() (string, error) {
	if n.SecureBoot {
		return "", nil
	}
	w, err := n.Network()
	if err != nil {
		return "", fmt.Errorf("kernel command line of %s: %w: fix it", n.Name, err)
	}
	parts := w.Args()
	for _, arg := range parts {
		// Each value must be one word. Otherwise it could add arguments.
		if _, value, _ := strings.Cut(arg, "="); strings.ContainsAny(value, " \t\r\n") {
			return "", fmt.Errorf("kernel command line of %s: %q contains white space: fix the field", n.Name, value)
		}
	}
	if args := oneLine(n.KernelArgs); args != "" {
		parts = append(parts, args)
	}
	line := strings.Join(append(parts, n.schematicArgs()...), " ")
	if len(line) >= commandline.Max {
		return "", fmt.Errorf("kernel command line of %s has %d bytes, the kernel limit is %d: shorten kernelArgs", n.Name, len(line), commandline.Max-1)
	}
	return line, nil
}

// BootCommandLine is KernelCommandLine without a time server that is a name. Talos cannot parse
// such a name ("error parsing NTP IP"), and would ignore all of ip= and vlan= and use DHCP. Without
// it, Talos uses its own time server.
func (n Node) BootCommandLine() (string, error) {
	if !n.timeServerIsAddress() {
		n.NTP = ""
	}
	return n.KernelCommandLine()
}

func (n Node) timeServerIsAddress() bool {
	_, err := netip.ParseAddr(n.NTP)
	return err == nil
}

// imageArgs returns the arguments that the schematic adds to the installed image.
func (n Node) imageArgs() string {
	if n.Schematic == nil {
		return ""
	}
	return strings.Join(n.Schematic.Customization.ExtraKernelArgs, " ")
}

// schematicArgs returns what a boot script must add for the schematic, because the factory puts
// neither arguments nor META values into a kernel or an initramfs. Its own script adds them in the
// same form (buildCmdline in pkg/imager of Talos).
func (n Node) schematicArgs() []string {
	if n.Schematic == nil || n.SecureBoot || n.bootsISO() {
		return nil
	}
	var args []string
	if given := n.Schematic.Customization.Meta; len(given) > 0 {
		values := make(meta.Values, 0, len(given))
		for _, m := range given {
			values = append(values, meta.Value(m))
		}
		args = append(args, "talos.environment=INSTALLER_META_BASE64="+values.Encode(true))
	}
	own := strings.Fields(n.KernelArgs)
	for arg := range strings.FieldsSeq(n.imageArgs()) {
		// A minus removes one of the factory's default arguments, and our script has none of those.
		if !strings.HasPrefix(arg, "-") && !slices.Contains(own, arg) {
			args = append(args, arg)
		}
	}
	return args
}

func (n Node) bootsISO() bool { return n.BMC.Boot == "virtual-media" }

// oneLine joins the lines of a block scalar. Spaces inside of a line stay.
func oneLine(args string) string {
	if strings.ContainsAny(args, "\r\n\t") {
		return strings.Join(strings.Fields(args), " ")
	}
	return strings.TrimSpace(args)
}
