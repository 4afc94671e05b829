package doctor

import (
	"strings"
	"testing"
)

func TestMissingRightsAreOneWarningAndHideNoOtherFailure(t *testing.T) {
	t.Parallel()
	denied := []Finding{{Result: Fail, rootOnly: "open DHCP 67/udp"}, {Result: Fail, rootOnly: "create /var/lib/provision"}}
	found := foldRights(denied)
	if len(found) != 1 || found[0].Result != Warn || !strings.Contains(found[0].Hint, "67/udp, create /var/lib/provision") {
		t.Errorf("found %+v, want one warning that names both", found)
	}
	taken := fail("HTTP 8080/tcp", "held by nginx", "stop it")
	if found := foldRights([]Finding{denied[0], denied[1], taken}); len(found) != 2 || found[0] != taken {
		t.Errorf("found %+v, want the failure and the warning", found)
	}
}
