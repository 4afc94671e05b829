package redfishtest

// Intel is the BMC of an S2600BP, after mockups/Intel of Cray-HPE/csm-redfish-interface-emulator, which
// has the chassis names RackMount and StandAlone. The board serial is that of the card Baseboard below
// the chassis. It is not among [Profiles], because the dump does not show how it handles writes.
func Intel(chassis string) Profile {
	p := Generic()
	p.Name, p.Manufacturer, p.Vendor, p.Product = "intel", "Intel Corporation", "", ""
	p.ChassisID, p.ManagerID, p.SystemIDIsSerial = chassis, "BMC", true
	p.Boot.Targets = []string{"None", "Pxe", "Hdd", "Cd", "BiosSetup", "UefiShell", "Usb"}
	p.Reset.Types = []string{"PushPowerButton", "On", "GracefulShutdown", "ForceRestart", "Nmi", "ForceOn", "ForceOff"}
	p.Decorate = nil // it has no Assembly
	return p.withExtra(func(p Profile, h Hardware) []Extra {
		path := "/redfish/v1/Chassis/" + chassis + "/Baseboard"
		return []Extra{{Path: path, Document: Document{
			"@odata.id": path, "@odata.type": "#Chassis.v1_6_0.Chassis", "Id": "Baseboard", "Name": "Computer System Card",
			"ChassisType": "Card", "Manufacturer": p.Manufacturer, "SerialNumber": h.BoardSerial,
			"Links": Document{"ComputerSystems": []Document{link(p.systemOf(h))}},
		}}}
	})
}
