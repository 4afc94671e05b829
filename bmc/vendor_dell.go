package bmc

// dell: the service tag is the SKU. SMBIOS and labels call it the serial, and SerialNumber is that
// of the board (ironic bug 2146585). A blade also knows the tag of its enclosure. If a request
// names the boot mode that is set already, a Lifecycle Controller job starts that makes PXE
// unreliable (metal-operator#80, #107). The BIOS setting HttpDev1Uri replaces HttpBootUri (NVIDIA
// libredfish#75).
func dell() vendor {
	system := []string{"Oem", "Dell", "DellSystem"}
	return vendor{
		name:   "Dell",
		makers: []string{"dell"},
		oem:    []string{"Dell"},
		// An iDRAC 8 without a brand shows no maker and no Oem.
		resembles: func(s *systemDocument) bool { return s.id() == "System.Embedded.1" },
		serial: []source{
			{in: inSystem, keys: []string{"SKU"}},
			{in: inSystem, keys: append(system[:3:3], "NodeID")},
		},
		board: []source{{in: inSystem, keys: []string{"SerialNumber"}}},
		chassis: []source{
			{in: inSystem, keys: append(system[:3:3], "ChassisServiceTag")},
			{in: inSystem, keys: []string{"SKU"}},
		},
		boardEntry: []string{"Dell", "DellAssembly", "SerialNumber"}, // the standard property is null
		mode:       modeWhenDifferent,
		modeIsBIOS: true, // Ironic changes the BIOS by this property; metal-operator#81
		bootURI:    uriSetting{attribute: "HttpDev1Uri", with: map[string]string{"HttpDev1EnDis": "Enabled"}, onReset: true},
		mediaBoot:  dellMediaBoot,
		bios: biosNames{
			mode: "BootMode", secureBoot: "SecureBoot",
			switches: []biosSwitch{
				{name: "PxeDev#EnDis", kind: BootPXE, port: "PxeDev#Interface"},
				{name: "HttpDev#EnDis", kind: BootHTTP, port: "HttpDev#Interface"},
			},
		},
		readStage:  readDellStatus,
		readUpdate: readDellUpdate,
		faultLog:   "FaultList",
		rollups:    rollupTable{in: system, suffix: "RollupStatus", ignored: []string{"SEL", "SystemHealth", "Licensing"}},
		console:    shellConsole{enter: "console com2", leave: `Ctrl-\`, unlisted: true},
	}
}
