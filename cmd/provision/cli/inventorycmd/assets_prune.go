package inventorycmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/daemon/host"
	"github.com/talos-provision/provision/pxe/assets"
)

type pruneFlags struct {
	unusedFor time.Duration
	all       bool
	dryRun    bool
}

func assetsPrune(a *session.App) *cobra.Command {
	var flags pruneFlags
	c := &cobra.Command{
		Use:   "prune",
		Short: "Remove boot files from the cache that no node of the inventory needs",
		Long: `prune keeps the files for all nodes of the whole inventory, installed or not, and
removes the others. With --unused-for, it also keeps files that were used recently.
--all ignores the inventory and removes everything that the other flags allow. You
can fetch or import removed files again.

Exit status: 0 done; 1 a file could not be removed; 2 usage, configuration or inventory
error.`,
		Example: `  provision assets prune --dry-run
  provision assets prune --unused-for 720h`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			r, err := newAssetsRun(a, assets.Options{})
			if err != nil {
				return err
			}
			return r.prune(cmd.Context(), flags)
		},
	}
	f := c.Flags()
	f.DurationVar(&flags.unusedFor, "unused-for", 0, "keep files that were used within this duration, such as 720h")
	f.BoolVar(&flags.all, "all", false, "also remove files that nodes of the inventory need")
	f.BoolVar(&flags.dryRun, "dry-run", false, "only show what would be removed")
	return c
}

func (r *assetsRun) prune(ctx context.Context, flags pruneFlags) error {
	if flags.unusedFor < 0 {
		return session.UsageError("--unused-for %v: use a duration such as 720h", flags.unusedFor)
	}
	o := assets.PruneOptions{UnusedFor: flags.unusedFor, DryRun: flags.dryRun}
	if !flags.all {
		tree, err := r.LoadInventory(r.config)
		if err != nil {
			return err
		}
		if len(tree.Nodes) == 0 {
			return session.UsageError("the inventory %s has no nodes, so every file would be removed; pass --all to confirm", r.config.Inventory)
		}
		needed := host.Images(tree.Nodes)
		o.Keep = func(ref assets.Ref) bool { return slices.Contains(needed, ref) }
	}
	removed, freed, err := r.cache.Prune(ctx, o)
	if err != nil {
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	files := make([]asset, 0, len(removed))
	for _, e := range removed {
		files = append(files, r.fromEntry(e, flags.dryRun))
	}
	if r.asJSON {
		return r.PrintJSON(struct {
			Removed []asset `json:"removed"`
			Freed   int64   `json:"freed"`
			DryRun  bool    `json:"dryRun"`
		}{files, freed, flags.dryRun})
	}
	verb, total := "removed", "files removed"
	if flags.dryRun {
		verb, total = "would remove", "files that would be removed"
	}
	for _, e := range removed {
		session.Say(r.Out, "%s %s, %s, used %s\n", verb, e.Ref, assets.Bytes(e.Size), e.LastUsed.Format(time.DateOnly))
	}
	session.Say(r.Out, "%s: %d, freed: %s\n", total, len(removed), assets.Bytes(freed))
	return nil
}
