package bmc

import "testing"

func TestTheBoardSerialOfFruInfoIsReadWhereItIsNeeded(t *testing.T) {
	t.Parallel()
	const fru, serial, uuid = "/redfish/v1/Systems/1/FruInfo", "M80-D4012345678", `"7a1e0000-0000-4000-8000-0cc47a000001"`
	for name, tt := range map[string]struct{ uuid, inventory, want string }{
		"nothing else identifies it": {"null", "", serial},
		"the inventory has it":       {uuid, serial, serial},
		"the UUID is enough":         {uuid, "", ""},
	} {
		documents := one(machineShowing("ASRockRack", restingUEFI, `,"SerialNumber":"","UUID":`+tt.uuid+`,"FruInfo":{"@odata.id":"`+fru+`"}`), nil)
		documents[fru] = `{"Board":{"SerialNumber":"` + serial + `"}}`
		cfg := newScript(t, documents).config(t)
		cfg.Expected.BoardSerial = tt.inventory
		if id, err := dial(t, cfg).Identify(t.Context()); err != nil || id.Facts.BoardSerial != tt.want {
			t.Errorf("%s: the board serial is %q, want %q; error %v", name, id.Facts.BoardSerial, tt.want, err)
		}
	}
}
