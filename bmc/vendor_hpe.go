package bmc

// hpe: the board serial is that of the printed circuit assembly. It is in Hpe on iLO 5 and later,
// and in Hp on iLO 4. The boot mode is shown, but usually cannot be written (metal-operator#606).
// The BIOS setting UrlBootFile replaces HttpBootUri (NVIDIA libredfish#76). BootProgress always says
// OSRunning (check_redfish#170).
func hpe() vendor {
	return vendor{
		name:   "HPE",
		makers: []string{"hpe", "hewlett"},
		oem:    []string{"Hpe", "Hp"},
		board: []source{
			{in: inSystem, keys: []string{"Oem", "Hpe", "PCASerialNumber"}},
			{in: inSystem, keys: []string{"Oem", "Hp", "PCASerialNumber"}},
		},
		adapters: []source{
			{in: inSystem, keys: []string{"Oem", "Hpe", "Links", "NetworkAdapters", "@odata.id"}},
			{in: inSystem, keys: []string{"Oem", "Hp", "links", "NetworkAdapters", "href"}},
		},
		progress: []source{
			{in: inSystem, keys: []string{"Oem", "Hpe", "PostState"}},
			{in: inSystem, keys: []string{"Oem", "Hp", "PostState"}},
		},
		mode:    modeWhenDifferent,
		bootURI: uriSetting{attribute: "UrlBootFile"},
		console: shellConsole{enter: "vsp", leave: "Esc ("},
	}
}
