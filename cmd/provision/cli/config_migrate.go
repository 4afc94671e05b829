package cli

import (
	"context"
	"errors"
	"io"
	"strings"
	"sync/atomic"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/migrate"
)

func configMigrateCommand(a *app) *cobra.Command {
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
			err := a.configMigrate(cmd.Context(), dryRun)
			if errors.Is(err, migrate.ErrRefused) {
				return &statusError{exitRefused, err.Error()}
			}
			return err
		},
	}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show the diff, and write nothing")
	a.addYes(c, "write the files without asking")
	return c
}

func (a *app) configMigrate(ctx context.Context, dryRun bool) error {
	s, err := a.openForCluster(ctx)
	if err == nil && !dryRun {
		err = s.finishInterruptedWrites(ctx, s.config.Inventory)
	}
	if err == nil {
		err = s.readNodes("")
	}
	if err != nil {
		return err
	}
	var rendered atomic.Int64
	progress := func() string { return english.Plural(int(rendered.Load()), "machine config", "") + " rendered" }
	o := migrate.Options{Cluster: a.flags.cluster, Inventory: s.config.Inventory, Nodes: s.tree.Nodes, Progress: func() { rendered.Add(1) }}
	var plan *migrate.Plan
	if s.meanwhile(progress, func() { plan, err = migrate.Prepare(ctx, o) }); err != nil {
		return err
	}
	writes := !dryRun && len(plan.Files) > 0
	if !s.asJSON {
		printMigration(s.out, plan)
	} else if writes && !s.flags.yes && s.terminal {
		printMigration(s.errOut, plan)
	}
	if writes {
		if err := s.confirmMigration(ctx, plan); err != nil {
			return err
		}
		s.meanwhile(progress, func() { err = plan.Write(ctx) })

		if tree, _, errTree := inventory.Load(s.config.Inventory); err == nil && errTree == nil { // secrets may have moved to new files
			s.syncRecoveryCopies(s.config.Inventory, tree.Nodes)
		}
	}
	switch {
	case err != nil:
		return &statusError{exitFailed, err.Error()}
	case s.asJSON:
		return s.printJSON(struct {
			*migrate.Plan
			Written bool `json:"written"`
		}{plan, writes})
	case len(plan.Files) == 0:
		return tell(s.out, "Nothing to migrate: %s has contract %s, and every key that can move has moved.\n", plan.Cluster, plan.VersionContract)
	case dryRun:
		return tell(s.out, "Nothing was written.\n")
	}
	return tell(s.out, "Wrote %s. Commit them, then:\n  %s\n  %s\n", english.Plural(len(plan.Files), "file", ""),
		advice.ConfigDiff.Of(plan.Cluster).String(), advice.ConfigApply.Of(plan.Cluster).String())
}

func (s *session) confirmMigration(ctx context.Context, plan *migrate.Plan) error {
	if s.flags.yes {
		return nil
	}
	files := english.Plural(len(plan.Files), "file", "")
	if !s.terminal {
		return &statusError{exitRefused, files + " would be written, and there is no terminal to confirm: pass --yes"}
	}
	say(s.errOut, "Write %s? Type yes: ", files)
	return s.askYes(ctx)
}

func printMigration(w io.Writer, p *migrate.Plan) {
	for _, f := range p.Files {
		if f.Diff != "" {
			say(w, "%s\n", lines(f.Diff))
			continue
		}
		say(w, "%s\n\n", strings.TrimSuffix(f.Action+" "+f.Path+describeProtection(f.Protection, f.Recipients)+": "+strings.Join(f.Kinds, ", "), ": "))
	}
	for _, k := range p.Kept {
		say(w, "%s stays in v1alpha1: %s.\n", k.Section, k.Reason)
		if k.Remedy != "" {
			say(w, "%s\n", lines(strings.TrimSpace(k.Remedy)))
		}
		say(w, "\n")
	}
	for _, note := range p.Notes {
		say(w, "%s\n", lines(note))
	}
	if len(p.Defaults) > 0 {
		say(w, "These new defaults stay off. To turn one on, remove its document in a later commit:\n")
	}
	for _, d := range p.Defaults {
		say(w, "  %s in %s: %s\n", d.Kind, d.File, d.Effect)
	}
	if len(p.Inherent) > 0 {
		sayList(w, "Talos changes these with the documents, and no setting prevents it", migrate.Explain(p.Inherent))
	}
	if len(p.Files) > 0 {
		say(w, "Every other effective setting of %s is unchanged.\n", english.Plural(p.Nodes, "node", ""))
	}
}
