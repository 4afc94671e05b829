package cli

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestTheRemedyForAManagedClusterKeepsWhatWasAskedFor(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{
		"--cluster c -y --state s --inventory i --reinstall a --reinstall b": "install --cluster c --reinstall a,b",
		"reboot -n n[1-2] --cluster c --kubeconfig k --drain-timeout 90s":    "reboot --cluster c --node n[1-2] --drain-timeout 1m30s",
		"cluster restore c --lost a --lost b --no-save --yes":                "cluster restore --cluster c --lost a,b --no-save",
		"remove n1 --dead=false -o json":                                     "remove --node n1 --dead=false --output json",
	} {
		a := &app{}
		root := rootCommand(a)
		var got []string
		eachCommand(root, func(c *cobra.Command) {
			c.RunE = func(c *cobra.Command, args []string) (err error) {
				for _, name := range args {
					err = a.takeName(c, a.rule, name)
				}
				got = a.commandWithout()
				return err
			}
		})
		root.SetArgs(strings.Fields(given))
		if err := root.ExecuteContext(t.Context()); err != nil || !slices.Equal(got, strings.Fields("provision "+want)) {
			t.Errorf("%s: got %q, %v; want %s", given, got, err, want)
		}
	}
}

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
