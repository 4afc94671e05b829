package bmc

// nvidia: GB200, GH200 and DGX systems. They also show a baseboard with accelerators as a system.
// The machine's system has no serial. The serial on the label is that of the enclosure. The chassis
// to which the system links may be the board with the BMC, whose serial is that of a part. The
// override is written to the settings resource. UefiHttp is accepted, although it is not listed
// (NVIDIA libredfish).
func nvidia() vendor {
	return vendor{
		name:         "NVIDIA",
		makers:       []string{"nvidia"},
		oem:          []string{"Nvidia"},
		boardBox:     []string{"BMC_0", "CPUBaseboard"}, // the second is that of a DGX H100
		bios:         ami().bios,
		unlisted:     []string{targetHTTP},
		enclosureBox: []string{"Chassis_0"},
	}
}
