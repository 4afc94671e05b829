package startcmd

import (
	"net/netip"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/setup/doctor"
)

func TestTheDoctorOnlyWarnsOfAnAddressThatAnotherControllerMayHave(t *testing.T) {
	t.Parallel()
	c := settings.Default()
	c.State = "etcd://127.0.0.1:2379"
	c.Assets.Cache = t.TempDir()
	c.IPXEDir = t.TempDir()
	for _, name := range []string{"snponly.efi", "undionly.kpxe"} {
		clitest.WriteFile(t, filepath.Join(c.IPXEDir, name), "autoexec.ipxe")
	}
	c.Network.Interface = "lo"
	c.Network.Address = netip.MustParseAddr("192.0.2.9")
	c.DHCP.Mode = settings.ModeProxy
	if d := examineSettings(&c); d.Result != doctor.Warn || !strings.Contains(d.Message, "not an address of this host") {
		t.Errorf("the doctor says %+v", d)
	}
}
