package bmc

// supermicro: the boards of a Twin or MicroCloud chassis share the serials of system and chassis.
// Only the board serial, an OEM property of the chassis, tells them apart. A boot override without
// a mode falls back to Legacy (Redfishtool#106). X10 boards show no mode and refuse it
// (metal-operator#982). Newer firmware shows Pxe as UefiBootNext (NVIDIA libredfish supermicro.rs).
// The BMC of the GB300 is an OpenBMC, and shows the board serial at the chassis BMC_0.
func supermicro() vendor {
	return vendor{
		name:     "Supermicro",
		makers:   []string{"supermicro", "super micro"},
		oem:      []string{"Supermicro"},
		board:    []source{{in: inChassis, keys: []string{"Oem", "Supermicro", "BoardSerialNumber"}}},
		boardBox: []string{"BMC_0"},
		mode:     modeWhenShown,
		kept:     []string{"UefiBootNext"},
		bios: biosNames{ // the names end in _ or # and a number that differs between boards
			secureBoot: "SecureBootEnable*",
			switches: []biosSwitch{
				{name: "NetworkStack*"},
				{name: "IPv4PXESupport*", kind: BootPXE},
				{name: "IPv4HTTPSupport*", kind: BootHTTP},
			},
		},
		eventLogs: []string{"Log1"},
		bootOrder: bootOrderSource{link: []string{"Oem", "Supermicro", "FixedBootOrder"}, property: "FixedBootOrder"},
		console:   shellConsole{enter: "cd system1/sol1; start", leave: "Enter, Esc, T"},
	}
}
