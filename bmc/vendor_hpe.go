package bmc

import "context"

// hpe: the board serial is that of the printed circuit assembly. It is in Hpe on iLO 5 and later.
// The only dump of an iLO 4 has none in Hp. The boot mode is shown, but usually cannot be written (metal-operator#606).
// The BIOS setting UrlBootFile replaces HttpBootUri (NVIDIA libredfish#76). bootProgress always says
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
			{in: inSystem, keys: []string{"Oem", "Hp", "Links", "NetworkAdapters", "@odata.id"}},
			{in: inSystem, keys: []string{"Oem", "Hp", "links", "NetworkAdapters", "href"}},
		},
		progress: []source{
			{in: inSystem, keys: []string{"Oem", "Hpe", "PostState"}},
			{in: inSystem, keys: []string{"Oem", "Hp", "PostState"}},
		},
		bios: biosNames{
			mode: "BootMode", secureBoot: "SecureBootStatus",
			switches: []biosSwitch{
				{name: "*NicBoot*", unsure: true}, // a card of another maker may have no such setting
				{name: "HttpSupport", kind: BootHTTP},
			},
		},
		eventLogs:  []string{"IML"},
		readUpdate: readILOUpdate,
		rollups:    rollupTable{in: []string{"Oem", "Hpe", "AggregateHealthStatus"}, ignored: []string{"Network", "AggregateServerHealth"}},
		mode:       modeWhenDifferent,
		bootURI:    uriSetting{attribute: "UrlBootFile"},
		console:    shellConsole{enter: "vsp", leave: "Esc ("},
	}
}

// readILOUpdate reads the flash state of HpeiLOUpdateServiceExt.
func readILOUpdate(ctx context.Context, e *examination) bool {
	document, err := e.c.readIfPresent(ctx, string(e.c.root.UpdateService))
	e.noteUnread(err)

	service := descend(document, "Oem", "Hpe")

	state := lookup(service, "State")
	if state == "Writing" || state == "Updating" {
		e.Update = e.c.plain(addPercent("the iLO is "+state, lookup(service, "FlashProgressPercent")))
	}

	return state != ""
}
