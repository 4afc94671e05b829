package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

func TestTheRemedyForAManagedClusterKeepsWhatWasAskedFor(t *testing.T) {
	t.Parallel()
	for given, want := range map[string]string{
		"--cluster c -y --state s --inventory i --reinstall a --reinstall b": "install --cluster c --reinstall a,b",
		"reboot -n n[1-2] --cluster c --kubeconfig k --drain-timeout 90s":    "reboot --cluster c --node n[1-2] --drain-timeout 1m30s",
		"cluster restore c --lost a --lost b --no-save --yes":                "cluster restore --cluster c --lost a,b --no-save",
		"remove n1 --dead=false -o json":                                     "remove --node n1 --dead=false --output json",
	} {
		a := &session.App{}
		root := rootCommand(a)
		var got []string
		session.EachCommand(root, func(c *cobra.Command) {
			c.RunE = func(c *cobra.Command, args []string) (err error) {
				for _, name := range args {
					err = a.TakeName(c, a.Rule, name)
				}
				got = a.CommandWithout()
				return err
			}
		})
		root.SetArgs(strings.Fields(given))
		if err := root.ExecuteContext(t.Context()); err != nil || !slices.Equal(got, strings.Fields("provision "+want)) {
			t.Errorf("%s: got %q, %v; want %s", given, got, err, want)
		}
	}
}
