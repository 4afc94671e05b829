package inventory

import "testing"

func TestWhatIPMICannotDoIsRefused(t *testing.T) {
	const address = "IPMI://10.0.0.1"
	for _, tc := range []struct {
		node  Node
		field string
	}{
		{Node{BMC: BMC{Address: address, Boot: "pxe", Username: "sixteen-bytes-16"}}, ""},
		{Node{BMC: BMC{Address: "10.0.0.1", Boot: "uefi-http", Username: "seventeen-bytes17"}}, ""},
		{Node{BMC: BMC{Address: address, Boot: "uefi-http"}}, "bmc.boot"},
		{Node{BMC: BMC{Address: address, Boot: "virtual-media"}}, "bmc.boot"},
		{Node{BMC: BMC{Address: address}, SecureBoot: true}, "secureBoot"},
		{Node{BMC: BMC{Address: address, Username: "seventeen-bytes17"}}, "bmc.username"},
		{Node{BMC: BMC{Address: address, System: "2"}}, "bmc.system"},
	} {
		var got string
		for _, f := range fitsIPMI(tc.node) {
			got += f.Field
		}
		if got != tc.field {
			t.Errorf("%+v: %q is refused, want %q", tc.node.BMC, got, tc.field)
		}
	}
	if a, b := (BMC{Address: address}).Key(), (BMC{Address: "ipmi://10.0.0.1:623"}).Key(); a != b {
		t.Errorf("one BMC has the keys %q and %q", a, b)
	}
}
