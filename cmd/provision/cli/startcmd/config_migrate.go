package startcmd

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/migrate"
)

// ConfigMigrateCommand returns `provision config migrate`, which rewrites patches for the documents of a newer Talos.
func ConfigMigrateCommand(a *session.App) *cobra.Command {
	var dryRun bool
	c := &cobra.Command{
		Use:   "migrate",
		Short: "Rewrite a cluster's patches for the config documents of its Talos; touches no node",
		Long: `migrate moves the v1alpha1 keys of a cluster's patches into the documents of its Talos, 1.14
or newer, and raises its versionContract. Comments, templates and encryption are kept. New
patches write out what v1alpha1 implied, and switch off the new defaults of the contract.
A section that would change stays in v1alpha1, with a note on how to move it.

It shows a diff, and writes only if every node's config is valid and has the same effective
settings as before. For a patch that it cannot rewrite, such as a command's output, it
prints the replacement. Commit the result, and roll it out with config apply.
See ` + wording.ManualURL("migration.md#migrate-to-talos-114-documents") + `

Exit status: 0 done, or nothing to do; 1 a file cannot be written; 2 usage,
configuration or inventory error; 3 refused, or not confirmed. It writes all files or none.`,
		Example: `  provision config migrate --cluster k8s-prod --dry-run
  provision config migrate --cluster k8s-prod`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := configMigrate(cmd.Context(), a, dryRun)
			if errors.Is(err, migrate.ErrRefused) {
				return session.ExitWith(session.ExitRefused, err.Error())
			}
			return err
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show the diff, and write nothing")
	a.AddYes(c, "write the files without asking")
	return c
}

func configMigrate(ctx context.Context, a *session.App, dryRun bool) error {
	s, err := a.OpenForCluster(ctx)
	if err == nil && !dryRun {
		err = finishInterruptedWrites(ctx, s.App, s.Config.Inventory)
	}
	if err == nil {
		err = s.ReadNodes("")
	}
	if err != nil {
		return err
	}
	var rendered atomic.Int64
	progress := func() string { return english.Plural(int(rendered.Load()), "machine config", "") + " rendered" }
	o := migrate.Options{Cluster: a.Flags.Cluster, Inventory: s.Config.Inventory, Nodes: s.Tree.Nodes, Progress: func() { rendered.Add(1) }}
	var plan *migrate.Plan
	if s.Meanwhile(progress, func() { plan, err = migrate.Prepare(ctx, o) }); err != nil {
		return err
	}
	writes := !dryRun && len(plan.Files) > 0
	if !s.AsJSON {
		printMigration(s.Out, plan)
	} else if writes && !s.Flags.Yes && s.Terminal {
		printMigration(s.ErrOut, plan)
	}
	if writes {
		if err := confirmMigration(ctx, s, plan); err != nil {
			return err
		}
		s.Meanwhile(progress, func() { err = plan.Write(ctx) })

		if tree, _, errTree := inventory.Load(s.Config.Inventory); err == nil && errTree == nil { // secrets may have moved to new files
			session.SyncRecoveryCopies(s.App, s.Config.Inventory, tree.Nodes)
		}
	}
	switch {
	case err != nil:
		return session.ExitWith(session.ExitFailed, err.Error())
	case s.AsJSON:
		return s.PrintJSON(struct {
			*migrate.Plan
			Written bool `json:"written"`
		}{plan, writes})
	case len(plan.Files) == 0:
		return session.Tell(s.Out, "Nothing to migrate: %s has contract %s, and every key that can move has moved.\n", plan.Cluster, plan.VersionContract)
	case dryRun:
		return session.Tell(s.Out, "Nothing was written.\n")
	}
	return session.Tell(s.Out, "Wrote %s. Commit them, then:\n  %s\n  %s\n", english.Plural(len(plan.Files), "file", ""),
		advice.ConfigDiff.Of(plan.Cluster).String(), advice.ConfigApply.Of(plan.Cluster).String())
}

func confirmMigration(ctx context.Context, s *session.Session, plan *migrate.Plan) error {
	if s.Flags.Yes {
		return nil
	}
	files := english.Plural(len(plan.Files), "file", "")
	if !s.Terminal {
		return session.ExitWith(session.ExitRefused, files+" would be written, and there is no terminal to confirm: pass --yes")
	}
	session.Say(s.ErrOut, "Write %s? Type yes: ", files)
	return s.AskYes(ctx)
}

func printMigration(w io.Writer, p *migrate.Plan) {
	for _, f := range p.Files {
		if f.Diff != "" {
			session.Say(w, "%s\n", session.Lines(f.Diff))
			continue
		}
		session.Say(w, "%s\n\n", strings.TrimSuffix(f.Action+" "+f.Path+describeProtection(f.Protection, f.Recipients)+": "+strings.Join(f.Kinds, ", "), ": "))
	}
	for _, k := range p.Kept {
		session.Say(w, "%s stays in v1alpha1: %s.\n", k.Section, k.Reason)
		if k.Remedy != "" {
			session.Say(w, "%s\n", session.Lines(strings.TrimSpace(k.Remedy)))
		}
		session.Say(w, "\n")
	}
	for _, note := range p.Notes {
		session.Say(w, "%s\n", session.Lines(note))
	}
	if len(p.Defaults) > 0 {
		session.Say(w, "These new defaults stay off. To turn one on, remove its document in a later commit:\n")
	}
	for _, d := range p.Defaults {
		session.Say(w, "  %s in %s: %s\n", d.Kind, d.File, d.Effect)
	}
	if len(p.Inherent) > 0 {
		session.SayList(w, "Talos changes these with the documents, and no setting prevents it", migrate.Explain(p.Inherent))
	}
	if len(p.Files) > 0 {
		session.Say(w, "Every other effective setting of %s is unchanged.\n", english.Plural(p.Nodes, "node", ""))
	}
}
