package cli

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/status/health"
)

func configCommand(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "config",
		Short: "Compare the machine configs of running nodes with the inventory, and change them",
		Long: `A node's machine config is generated from the inventory, the cluster's secrets and your
patches. diff shows the drift of running nodes, apply fixes it,
and render writes the config for talosctl.
See ` + wording.ManualURL("configs.md"),
		Example: `  provision config diff --cluster k8s-prod`,
	}, configDiffCommand(a), configApplyCommand(a), configRenderCommand(a), configMigrateCommand(a))
}

func configDiffCommand(a *app) *cobra.Command {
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
		RunE: func(cmd *cobra.Command, _ []string) error { return a.configDiff(cmd.Context()) },
	}
}

func (a *app) configDiff(ctx context.Context) error {
	s, err := a.openForCluster(ctx)
	if err != nil {
		return err
	}
	if err := s.readNodes(a.flags.nodes); err != nil {
		return err
	}
	var r *health.Cluster
	a.meanwhile(func() string { return "generating the machine configs" }, func() {
		r, err = configured(health.Open(a.flags.cluster, s.selected, machineconfig.Source{Inventory: s.config.Inventory}))
	})
	if err != nil {
		return err
	}
	s.tellFolder()
	a.recallMachines(ctx, r)
	r.SetPeers(s.tree.Nodes)
	var done atomic.Int64
	var diffs []health.ConfigDiff
	a.meanwhile(func() string { return english.Plural(int(done.Load()), "node", "") + " compared" }, func() { diffs, err = r.Diff(ctx, func() { done.Add(1) }) })
	if err == nil {
		err = s.refuseInvalid(diffs)
	}
	switch {
	case err != nil:
		return err
	case len(diffs) == 0:
		return usageError("no selected member of %s has a machine config in the inventory: set secretsBundle or machineConfig, or use `provision cluster adopt`", r.Name)
	case s.asJSON:
		err = a.printJSON(diffs)
	default:
		printDiffs(a.out, diffs, paletteOf(a.out))
		printPending(a.out, diffs)
	}
	if err == nil && slices.ContainsFunc(diffs, func(d health.ConfigDiff) bool { return len(d.Keys) > 0 || d.Unknown != "" }) {
		return &statusError{status: exitFailed}
	}
	return err
}

func configApplyCommand(a *app) *cobra.Command {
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
		RunE: func(cmd *cobra.Command, _ []string) error { return a.upgrade(cmd, f) },
	}
	f.registerRollout(c, a, "config change", rebootFlags)
	c.Flags().Var(timeFlag{&f.TryTimeout}, "try-timeout", "try mode timeout, after which a node rolls back its config (default from provision.yaml)")
	c.Flags().StringVar(&f.Manifests, "manifests", "", "how to sync the Talos bootstrap manifests: apply updates them even if no key has changed, prune also deletes the obsolete objects listed in the plan, skip leaves them pending (default upgrade.manifests or apply, after a change)")
	c.Flags().BoolVar(&f.Retry, "retry", false, "retry a config that a node has rolled back")
	c.Flags().StringVar(&f.AllowBreaking, "allow-breaking", "", "breaking changes to accept, separated by commas: endpoint, issuer, subnets, dns-domain, hostname, volumes, kubeprism, host-dns, trust, scheduling")
	return c
}

func configRenderCommand(a *app) *cobra.Command {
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
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.configRender(cmd.Context(), out) },
	}
	c.Flags().StringVar(&out, "out", "", "file to write, with mode 0600 (default standard output)")
	return c
}

func (a *app) configRender(ctx context.Context, out string) error {
	s, err := a.openForCluster(ctx)
	if err != nil {
		return err
	}
	if err := s.readNodes(a.flags.nodes); err != nil {
		return err
	}
	if len(s.selected) != 1 {
		return usageError("specify one node")
	}
	if out, err = resolveOut(out); err != nil {
		return err
	}
	if out == "" && terminalOf(a.out) != nil {
		return usageError("a machine config contains the cluster's keys: write it to a file with --out, or into a pipe")
	}
	config, err := s.render(ctx, s.selected[0])
	if err != nil {
		return err
	}
	if out == "" || out == "-" {
		return a.printDocument(config.Data())
	}
	if err := a.keepOutOfGit(ctx, out); err != nil {
		return err
	}
	if err := replaceFile(out, config.Data()); err != nil {
		return &statusError{exitFailed, fmt.Sprintf("write %s: %v", out, err)}
	}
	if s.asJSON {
		return a.printJSON(map[string]string{"cluster": a.flags.cluster, "node": s.selected[0].Name, "file": out})
	}
	return tell(a.out, "wrote %s\n", out)
}

// render returns the config of a node. If that depends on the card that has booted, it asks the state.
func (s *session) render(ctx context.Context, n inventory.Node) (machineconfig.Config, error) {
	config, ok, err := machineconfig.Source{Inventory: s.config.Inventory, Registry: s.config.Upgrade.Registry}.Render(n)
	switch {
	case err != nil:
		return configured(config, err)
	case !ok:
		return config, usageError("%s has no machine config in the inventory: set secretsBundle or machineConfig", n.ID())
	}
	if certain, err := config.ForCard(n, ""); err == nil {
		return certain, nil
	}
	records, err := s.readNodeRecords(ctx, n.Cluster)
	if err != nil {
		return config, err
	}
	mac := ""
	if i := slices.IndexFunc(records, func(r store.Node) bool { return r.Name == n.Name }); i >= 0 {
		mac = records[i].BootMAC
	}
	return configured(config.ForCard(n, mac))
}
