package render_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestAStaticScriptGivesTheAddressToTheCardThatBoots(t *testing.T) {
	t.Parallel()
	macs := []string{"0c:c4:7a:5e:10:20", "0c:c4:7a:5e:10:22"}
	for _, vlan := range []string{"", "120"} {
		n := node("n", func(n *inventory.Node) { n.Serial, n.MACs, n.Interface, n.VLAN = "S1", macs, "", vlan })
		text, problems := script(t, n)
		for _, mac := range macs {
			want, err := n.BootedFrom(mac).KernelCommandLine()
			if got := follow(t, text, machine{serial: "S1", mac: mac}, always).kernel; err != nil || !strings.HasSuffix(got, want+" talos.halt_if_installed=1") {
				t.Errorf("got  %s\nwant %s (%v, %v)", got, want, err, problems)
			}
		}
		if got := follow(t, text, machine{serial: "S1", mac: "0c:c4:7a:5e:10:99"}, always); (got.kernel == "") != (vlan != "") {
			t.Errorf("a card that the inventory lacks, with vlan %q: %+v", vlan, got)
		}
	}
}
