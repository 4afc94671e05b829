package assets

// Cmdline returns the text file with the kernel arguments of the schematic.
//
// Deprecated: The inventory computes the kernel command line of a node.
func Cmdline(schematic, version, arch string, secureBoot bool) Ref {
	return Ref{Schematic: schematic, Version: version, Name: "cmdline-metal-" + arch + signed(secureBoot)}
}
