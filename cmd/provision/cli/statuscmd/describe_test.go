package statuscmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestDescribeShowsTheInventorysValuesOnlyForAReplacedPart(t *testing.T) {
	t.Parallel()
	const oldUUID, newUUID = "7a1e0000-0000-4000-8000-0cc47a000005", "7a1e0000-0000-4000-8000-0cc47a100005"
	seen := identity.Facts{Serial: "S1", BoardSerial: "OLD-BOARD", UUID: oldUUID, MACs: []string{"0c:c4:7a:00:00:05", "0c:c4:7a:00:00:06"}}
	for name, tc := range map[string]struct {
		label  string
		listed identity.Facts
		value  string
		shown  bool
	}{
		"a new board":          {"Board serial:", identity.Facts{BoardSerial: "NEW-BOARD"}, "NEW-BOARD", true},
		"a new server":         {"Serial:", identity.Facts{Serial: "S2"}, "S2", true},
		"a new UUID":           {"UUID:", identity.Facts{UUID: newUUID}, newUUID, true},
		"a new NIC":            {"MACs:", identity.Facts{MACs: []string{"0c:c4:7a:10:00:05"}}, "0c:c4:7a:10:00:05", true},
		"one new NIC of two":   {"MACs:", identity.Facts{MACs: []string{"0c:c4:7a:00:00:05", "0c:c4:7a:10:00:06"}}, "0c:c4:7a:10:00:06", true},
		"one NIC with hyphens": {"MACs:", identity.Facts{MACs: []string{"0C-C4-7A-00-00-06"}}, "0C-C4-7A-00-00-06", false},
		"the other byte order": {"UUID:", identity.Facts{UUID: identity.SwapUUID(oldUUID)}, identity.SwapUUID(oldUUID), false},
	} {
		rows := detailRows(api.NodeDetail{Record: &store.Node{Facts: seen}, Inventory: &api.InventoryNode{Facts: tc.listed}})
		row := rows[slices.IndexFunc(rows, func(row []string) bool { return row[0] == tc.label })]
		if shown := strings.Contains(row[1], tc.value); shown != tc.shown {
			t.Errorf("%s: the row %q shows %s: %t, want %t", name, row, tc.value, shown, tc.shown)
		}
	}
}
