package bmc

// lenovo: XClarity controllers show the board serial as an OEM property of the chassis, and on
// multi-node machines also that of the enclosure. Their settings resource "Pending" has no Boot. Of
// the virtual drives, RDOC are for uploads, and Remote are for mounts by an OEM action. EXT accept
// a URI by PATCH (lenovo/python-redfish-lenovo).
func lenovo() vendor {
	return vendor{
		name:    "Lenovo",
		makers:  []string{"lenovo"},
		oem:     []string{"Lenovo"},
		board:   []source{{in: inChassis, keys: []string{"Oem", "Lenovo", "SystemBoardSerialNumber"}}},
		chassis: []source{{in: inChassis, keys: []string{"Oem", "Lenovo", "SysEncloseSerialNum"}}},
		bios: biosNames{
			mode: "BootModes_SystemBootMode", secureBoot: "SecureBootConfiguration_SecureBootSetting",
			switches: []biosSwitch{
				{name: "NetworkStackSettings_NetworkStack"},
				{name: "NetworkStackSettings_IPv4PXESupport", kind: BootPXE},
				{name: "NetworkStackSettings_IPv4HTTPSupport", kind: BootHTTP},
			},
		},
		progress: []source{
			{in: inSystem, keys: []string{"Oem", "Lenovo", "SystemStatus"}},
			standardProgress,
		},
		eventLogs: []string{"PlatformLog", "StandardLog"},
		faultLog:  "ActiveLog",
		drives:    []string{"EXT"},
		console:   shellConsole{enter: "console 1", leave: "Esc ("},
	}
}
