package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

// planStorage finds out who can read a new bundle. It refuses one, or a renewed talosconfig, that would reach the wrong people.
func (s *session) planStorage(ctx context.Context, file *bundlefile.File, next *rotation.Bundle, changing []string) (bundlefile.Storage, error) {
	storage, err := file.PlanWrite(ctx, next)
	if errors.Is(err, protection.ErrExposed) {
		err = fmt.Errorf("%w; or encrypt the secrets with `%s`", err, s.flags.propose("init", "--sops"))
	}
	if slices.Contains(changing, rotation.TalosCA) {
		for _, talosconfig := range s.talosconfigsOf(s.flags.cluster) {
			err = errors.Join(err, bundlefile.CheckReplace(ctx, talosconfig))
		}
	}
	return storage, err
}

func printStorage(w io.Writer, bundle string, s bundlefile.Storage) {
	bundle = rootForReports(bundle)
	switch s.Protection {
	case protection.Sops:
		who := "Each of these keys"
		if s.Threshold > 1 {
			who = fmt.Sprintf("Only together, from %d key groups, these keys", s.Threshold)
		}
		sayList(w, who+" can decrypt the new "+bundle, s.Recipients)
	case protection.Filter:
		say(w, "A git filter encrypts %s. Everybody who has ever had the filter's key can read the new secrets: replace that key first if someone has left.\n", bundle)
	case protection.Ignored, protection.NoRepository:
		say(w, "%s is not encrypted, and stays out of git. Everybody who can read that file gets the new secrets.\n", bundle)
	default: // it is refused
	}
	if len(s.Added) > 0 {
		sayList(w, "These GAIN access, because its rule in .sops.yaml has them", s.Added)
	}
	if len(s.Removed) > 0 {
		sayList(w, "These lose access, because its rule in .sops.yaml lacks them", s.Removed)
	}
	if s.Copy != "" {
		say(w, "A recovery copy is kept in %s.\n", filepath.Dir(s.Copy))
	}
}

func belongsInGit(level protection.Level) bool {
	return level == protection.Sops || level == protection.Filter
}

// adviseSharing says how a written bundle reaches the team.
func adviseSharing(bundle string, s bundlefile.Storage) string {
	if belongsInGit(s.Protection) {
		return "commit and push " + rootForReports(bundle)
	}
	return rootForReports(bundle) + " is not in git, so replace its copies on other hosts and in your backups"
}

// refuseOutdatedBundle keeps a rotation from going on at a stage that the nodes have left.
func (s *session) refuseOutdatedBundle() error {
	outdated := bundlefile.FindOutdated(s.config.Inventory, s.selected)
	outdated = slices.DeleteFunc(outdated, func(o bundlefile.Outdated) bool { return !o.Replaced && !o.LacksBundle })

	if len(outdated) == 0 {
		return nil
	}

	// The commands that restore it are printed beside this error.
	problem := " is missing"
	if outdated[0].Replaced {
		problem = " is older than its recovery copy: pull or restore it, and run this command again"
	}

	return &statusError{exitRefused, rootForReports(outdated[0].Files[0].Path) + problem}
}
