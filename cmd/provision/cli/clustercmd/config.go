package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/cli/statuscmd"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/health"
)

// ConfigDiffCommand returns `provision config diff`, which shows how the running configs differ from the inventory.
func ConfigDiffCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "diff",
		Short: "Show how the running nodes differ from the inventory, with values; touches nothing",
		Long: `diff reads the machine config that each node runs, and compares it with the inventory in
the local directory. For each key that differs, it shows the old and the new value, when the
change takes effect, and which file sets it. A value that may be secret is (hidden). The
installer and the Kubernetes versions are left to upgrades.

Exit status: 0 in sync; 1 a node is out of sync, or cannot be compared; 2 usage,
configuration or inventory error.`,
		Example: `  provision config diff --cluster k8s-prod
  provision config diff --cluster k8s-prod --node node-04 -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return configDiff(cmd.Context(), a) },
	}
}

func configDiff(ctx context.Context, a *session.App) error {
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	if err := s.ReadNodes(a.Flags.Nodes); err != nil {
		return err
	}
	var r *health.Cluster
	a.Meanwhile(func() string { return "generating the machine configs" }, func() {
		r, err = session.Configured(health.Open(a.Flags.Cluster, s.Selected, session.ConfigsOf(&s.Config)))
	})
	if err != nil {
		return err
	}
	s.TellFolder()
	statuscmd.RecallMachines(ctx, a, r)
	r.SetPeers(s.Tree.Nodes)
	var done atomic.Int64
	var diffs []health.ConfigDiff
	a.Meanwhile(func() string { return english.Plural(int(done.Load()), "node", "") + " compared" }, func() {
		ctx, end := memo.Share(ctx)
		defer end()
		defer a.TellAwaited(ctx, s.Selected)()

		diffs, err = r.Diff(ctx, func() { done.Add(1) })
	})
	if err == nil {
		err = refuseInvalid(s, diffs)
	}
	switch {
	case err != nil:
		return err
	case len(diffs) == 0:
		return session.UsageError("no selected member of %s has a machine config in the inventory: set secretsBundle or machineConfig, or use `provision cluster adopt`", r.Name)
	case s.AsJSON:
		err = a.PrintJSON(diffs)
	default:
		printDiffs(a.Out, diffs, paletteOf(a.Out))
		session.PrintPending(a.Out, diffs)
	}
	if err == nil && slices.ContainsFunc(diffs, func(d health.ConfigDiff) bool { return len(d.Keys) > 0 || d.Unknown != "" }) {
		return session.ExitWith(session.ExitFailed, "")
	}
	return err
}

// ConfigApplyCommand returns `provision config apply`, which rolls out the inventory's machine configs.
func ConfigApplyCommand(a *session.App) *cobra.Command {
	f := upgradeFlags{UpgradeRequest: api.UpgradeRequest{Config: true}}
	c := &cobra.Command{
		Use:   "apply",
		Short: "Apply the inventory's machine configs to the running nodes, one at a time",
		Long: `apply changes each node whose machine config differs from the inventory's. It has the
plan and the guards of an upgrade, and one node goes first.

A change that needs no reboot is applied in try mode. It is kept if the node accepts a
new connection and stays healthy. Otherwise it is rolled back, and the rollout stops.
A change that needs a reboot is staged after a drain. If it breaks a node, revert it
and run apply again: it repairs the node even if the cluster is unhealthy. apply
never changes a node's role or a version, and a CA or key only in the steps of a
rotation. A change that breaks something in the running cluster, such as another
endpoint, needs --allow-breaking.

Exit status: 0 done; 1 a node failed; 2 usage, configuration or inventory error;
3 refused for safety; 130 interrupted (provision resume continues the job).`,
		Example: `  provision config apply --cluster k8s-prod --dry-run
  provision config apply --cluster k8s-prod --canary node-04`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return upgrade(a, cmd, f) },
	}
	f.registerRollout(c, a, "config change", rebootFlags)
	c.Flags().Var(TimeFlag{&f.TryTimeout}, "try-timeout", "try mode timeout, after which a node rolls back its config (default from provision.yaml)")
	c.Flags().StringVar(&f.Manifests, "manifests", "", "how to sync the Talos bootstrap manifests: apply updates them even if no key has changed, prune also deletes the obsolete objects listed in the plan, skip leaves them pending (default upgrade.manifests or apply, after a change)")
	c.Flags().BoolVar(&f.Retry, "retry", false, "retry a config that a node has rolled back")
	c.Flags().StringVar(&f.AllowBreaking, "allow-breaking", "", "breaking changes to accept, separated by commas: endpoint, issuer, subnets, dns-domain, hostname, volumes, kubeprism, host-dns, trust, scheduling")
	return c
}

// ConfigRenderCommand returns `provision config render`, which writes a node's machine config with its secrets.
func ConfigRenderCommand(a *session.App) *cobra.Command {
	var out string
	c := &cobra.Command{
		Use:   "render",
		Short: "Write the machine config of a node, with its secrets, for talosctl",
		Long: `render generates the machine config that an installation would send to a node. It contains
the cluster's keys, so it is written to a file that only you can read and that git
ignores, or into a pipe, and never to a terminal.

Exit status: 0 done; 1 the file cannot be written; 2 usage, configuration or inventory
error.`,
		Example: `  provision config render node-04 --cluster k8s-prod --out node-04.yaml`,
		Args:    cobra.NoArgs,
		RunE:    func(cmd *cobra.Command, _ []string) error { return configRender(cmd.Context(), a, out) },
	}
	c.Flags().StringVar(&out, "out", "", "file to write, with mode 0600 (default standard output)")
	return c
}

func configRender(ctx context.Context, a *session.App, out string) error {
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	if err := s.ReadNodes(a.Flags.Nodes); err != nil {
		return err
	}
	if len(s.Selected) != 1 {
		return session.UsageError("specify one node")
	}
	if out, err = session.ResolveOut(out); err != nil {
		return err
	}
	if out == "" && session.TerminalOf(a.Out) != nil {
		return session.UsageError("a machine config contains the cluster's keys: write it to a file with --out, or into a pipe")
	}
	config, err := render(ctx, s, s.Selected[0])
	if err != nil {
		return err
	}
	if out == "" || out == "-" {
		return session.PrintDocument(a, config.Data())
	}
	if err := keepOutOfGit(ctx, a, out); err != nil {
		return err
	}
	if err := replaceFile(out, config.Data()); err != nil {
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("write %s: %v", out, err))
	}
	if s.AsJSON {
		return a.PrintJSON(map[string]string{"cluster": a.Flags.Cluster, "node": s.Selected[0].Name, "file": out})
	}
	return session.Tell(a.Out, "wrote %s\n", out)
}

// render returns the config of a node. If that depends on the card that has booted, it asks the state.
func render(ctx context.Context, s *session.Session, n inventory.Node) (machineconfig.Config, error) {
	config, ok, err := session.ConfigsOf(&s.Config).Render(n)
	switch {
	case err != nil:
		return session.Configured(config, err)
	case !ok:
		return config, session.UsageError("%s has no machine config in the inventory: set secretsBundle or machineConfig", n.ID())
	}
	if certain, err := config.ForCard(n, ""); err == nil {
		return certain, nil
	}
	records, err := s.ReadNodeRecords(ctx, n.Cluster)
	if err != nil {
		return config, err
	}
	mac := ""
	if i := slices.IndexFunc(records, func(r store.Node) bool { return r.Name == n.Name }); i >= 0 {
		mac = records[i].BootMAC
	}
	return session.Configured(config.ForCard(n, mac))
}
