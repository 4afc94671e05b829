package derive_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/derive"
)

func TestAnInstallerOfOnesOwnStaysInAPatch(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ contract, runs, gets, upgraded string }{
		{"v1.13", "kiln/talos:v1.14.1-zfs", "kiln/talos:v1.14.1-zfs", "kiln/talos:v1.14.2-zfs"},
		{"v1.13", "kiln/talos:stable", "kiln/talos:stable", "kiln/talos:stable"},
		{"v1.14", "kiln/installer:v1.13.0-zfs", "kiln/installer:v1.14.1-zfs", "kiln/installer:v1.14.2-zfs"},
	} {
		running := madeByOthers{contract: c.contract}.running(t)[:1]
		var err error
		if running[0].Config, err = machineconfig.Parse([]byte(strings.Replace(string(running[0].Config.Data()), running[0].Config.Install().Image, c.runs, 1))); err != nil {
			t.Fatal(err)
		}
		d, err := derive.Patches(running)
		if err != nil {
			t.Fatal(err)
		}
		n := d.Nodes[0].Node
		got := regenerated(t, d, n)
		if found := got.Check(n); got.Install().Image != c.gets || found.HasErrors() || len(d.Files) > 5 || d.Files[len(d.Files)-1].Secret {
			t.Errorf("%s becomes %s: %s", c.runs, got.Install().Image, found)
		}
		if n.TalosVersion = "v1.14.2"; regenerated(t, d, n).Install().Image != c.upgraded {
			t.Errorf("%s does not become %s", c.runs, c.upgraded)
		}
	}
}
