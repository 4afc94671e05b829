package servicecmd

import (
	"context"
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
)

// HealthzCommand is for the health checks of containers that have no other HTTP client.
func HealthzCommand(a *session.App) *cobra.Command {
	var (
		ready   bool
		timeout time.Duration
	)
	c := &cobra.Command{
		Use:   "healthz",
		Short: "Check the daemon's health, for example in a container health check",
		Long: `healthz queries /healthz of the daemon on this host (through its socket) or at --server:
whether the process is working or should be restarted. With --ready, it queries
/readyz: whether the daemon is working and is the leader of its site.

Exit status: 0 healthy; 1 unhealthy or unreachable; 2 usage or configuration error.`,
		Example: `  provision healthz
  provision healthz --ready --config /etc/provision/provision.yaml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), timeout)
			defer cancel()
			return healthz(ctx, a, ready)
		},
	}
	c.Flags().BoolVar(&ready, "ready", false, "check that the daemon is working and is the leader of its site")
	c.Flags().DurationVar(&timeout, "timeout", 5*time.Second, "how long to wait for the response")
	return c
}

func healthz(ctx context.Context, a *session.App, ready bool) error {
	asJSON, c, err := a.Reading()
	if err != nil {
		return err
	}
	remote, err := c.Remote()
	if err != nil {
		return err
	}
	if remote == nil {
		s := &session.Session{App: a, Config: c}
		if others, _ := s.FindOtherDaemons(); len(others) > 0 && !session.Exists(c.Socket()) {
			return s.ExplainNoDaemon()
		}
		if remote, err = client.New(client.Endpoint{Socket: c.Socket()}); err != nil {
			return session.UsageError("%v", err)
		}
	}
	defer remote.Close()
	ask := remote.Alive
	if ready {
		ask = remote.Ready
	}
	health, err := ask(ctx)
	switch {
	case errors.Is(err, context.Canceled):
		return err
	case err != nil:
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	if err := printHealth(a, health, asJSON); err != nil {
		return err
	}
	if !health.OK {
		return session.ExitWith(session.ExitFailed, "") // the table says what is wrong
	}
	return nil
}

func printHealth(a *session.App, health api.Health, asJSON bool) error {
	if asJSON {
		return a.PrintJSON(health)
	}
	return session.TableOf(a.Out, []string{"CHECK", "STATE", "WHAT"}, health.Checks, func(check api.Check) []string {
		verdict := "ok"
		if !check.OK {
			verdict = "not ok"
		}
		return []string{check.Name, verdict, check.What}
	})
}
