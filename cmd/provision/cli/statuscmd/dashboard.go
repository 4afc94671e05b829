package statuscmd

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
)

// DashboardCommand returns `provision dashboard`, which prints a link that signs in to the dashboard.
func DashboardCommand(a *session.App) *cobra.Command {
	var readOnly bool
	c := &cobra.Command{
		Use:   "dashboard",
		Short: "Print a link that opens the dashboard and signs you in",
		Long: `dashboard gets a sign-in link from the daemon on this host, or the one at --server.
The link works once, expires after a minute, and is a secret until then. The browser
gets the same permissions as this command, or read-only access with --read-only.

The dashboard is served at admin.listen, which is 127.0.0.1:9090 by default. To use
another computer, forward that port first: ssh -L 9090:127.0.0.1:9090 HOST

Exit status: 0 done; 1 no daemon responds, or access is denied; 2 usage or configuration error.`,
		Example: `  provision dashboard
  provision dashboard --read-only`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return dashboard(cmd.Context(), a, readOnly) },
	}
	c.Flags().BoolVar(&readOnly, "read-only", false, "give the browser read-only access")
	return c
}

func dashboard(ctx context.Context, a *session.App, readOnly bool) error {
	s, err := a.Open()
	if err != nil {
		return err
	}
	client, err := s.RunningDaemon(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	role := "admin"
	if readOnly {
		role = "read"
	}
	link, err := client.Login(ctx, role)
	if err != nil {
		return session.WebStatus(err)
	}
	if s.AsJSON {
		return a.PrintJSON(link)
	}
	session.Say(a.Out, "%s\n", link.URL)
	session.Say(a.ErrOut, "the link works once, until %s\n", link.Expires.Local().Format(time.TimeOnly))
	return nil
}
