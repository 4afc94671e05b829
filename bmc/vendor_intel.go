package bmc

// intel: the boards of an S2600BP share a chassis. Each shows its own serial at a card below the
// chassis, to which the system has no link. Its BIOS settings are numbers of unknown meaning.
func intel() vendor {
	return vendor{
		name: "Intel Corporation",
		// Newer boards have the firmware of AMI or OpenBMC, whose habits count then.
		resembles: func(s *systemDocument) bool { return s.Manufacturer == "Intel Corporation" },
		boardCard: "Baseboard",
	}
}
