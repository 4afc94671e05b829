package session

import (
	"net"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestTheURLOfADaemonIsOneThatOtherHostsCanVerify(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ listens, certified, want string }{
		{"192.0.2.5", "192.0.2.5", "https://192.0.2.5:9090"},
		{"::", "2001:db8::5", "https://[2001:db8::5]:9090"},
		{"0.0.0.0", "127.0.0.1", ""},
		{"127.0.0.1", "", ""},
	} {
		var admin settings.Admin
		if c.certified != "" {
			admin.CertFile, admin.KeyFile = clitest.WriteCertificate(t, t.TempDir(), c.certified)
		}
		if got := serverURL(admin, &net.TCPAddr{IP: net.ParseIP(c.listens), Port: 9090}, "boot-1"); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}
