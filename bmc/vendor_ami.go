package bmc

// ami: MegaRAC firmware, as Gigabyte, ASRock Rack and others use it. It needs all three properties
// of an override at once (ironic's VENDORS_REQUIRING_FULL_BOOT_REQUEST; community.general#11542),
// and accepts them at the future state resource SD (Redfish-Tacklebox#144).
func ami() vendor {
	return vendor{
		name:   "AMI",
		makers: []string{"ami", "american megatrends", "gigabyte", "giga computing", "asrock"},
		oem:    []string{"Ami"},
		board:  []source{{in: inChassis, keys: []string{"Oem", "GBTChassisOemProperty", "Board Serial Number"}}}, // Gigabyte
		mode:   modeAlways,
		bios: biosNames{
			secureBoot: "SecureBootSupport",
			switches: []biosSwitch{
				{name: "NetworkStack"},
				{name: "Ipv4Pxe", kind: BootPXE},
				{name: "Ipv4Http", kind: BootHTTP},
				// Gigabyte has codes, whose meaning is known from one board.
				{name: "NWSK000", unsure: true},
				{name: "NWSK001", kind: BootPXE, unsure: true},
			},
		},
	}
}
