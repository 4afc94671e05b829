package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

// planStorage finds out who can read a new bundle. It refuses one, or a renewed talosconfig, that would reach the wrong people.
func planStorage(ctx context.Context, s *session.Session, file *bundlefile.File, next *rotation.Bundle, changing []string) (bundlefile.Storage, error) {
	storage, err := file.PlanWrite(ctx, next)
	if errors.Is(err, protection.ErrExposed) {
		err = fmt.Errorf("%w; or encrypt the secrets with `%s`", err, s.Flags.Propose("init", "--sops"))
	}
	if slices.Contains(changing, rotation.TalosCA) {
		for _, talosconfig := range s.TalosconfigsOf(s.Flags.Cluster) {
			err = errors.Join(err, bundlefile.CheckReplace(ctx, talosconfig))
		}
	}
	return storage, err
}

func printStorage(w io.Writer, bundle string, s bundlefile.Storage) {
	bundle = session.RootForReports(bundle)
	switch s.Protection {
	case protection.Sops:
		who := "Each of these keys"
		if s.Threshold > 1 {
			who = fmt.Sprintf("Only together, from %d key groups, these keys", s.Threshold)
		}
		session.SayList(w, who+" can decrypt the new "+bundle, s.Recipients)
	case protection.Filter:
		session.Say(w, "A git filter encrypts %s. Everybody who has ever had the filter's key can read the new secrets: replace that key first if someone has left.\n", bundle)
	case protection.Ignored, protection.NoRepository:
		session.Say(w, "%s is not encrypted, and stays out of git. Everybody who can read that file gets the new secrets.\n", bundle)
	default: // it is refused
	}
	if len(s.Added) > 0 {
		session.SayList(w, "These GAIN access, because its rule in .sops.yaml has them", s.Added)
	}
	if len(s.Removed) > 0 {
		session.SayList(w, "These lose access, because its rule in .sops.yaml lacks them", s.Removed)
	}
	if s.Copy != "" {
		session.Say(w, "A recovery copy is kept in %s.\n", filepath.Dir(s.Copy))
	}
}

func belongsInGit(level protection.Level) bool {
	return level == protection.Sops || level == protection.Filter
}

// adviseSharing says how a written bundle reaches the team.
func adviseSharing(bundle string, s bundlefile.Storage) string {
	if belongsInGit(s.Protection) {
		return "commit and push " + session.RootForReports(bundle)
	}
	return session.RootForReports(bundle) + " is not in git, so replace its copies on other hosts and in your backups"
}

// refuseOutdatedBundle keeps a rotation from going on at a stage that the nodes have left.
func refuseOutdatedBundle(s *session.Session) error {
	outdated := bundlefile.FindOutdated(s.Config.Inventory, s.Selected)
	outdated = slices.DeleteFunc(outdated, func(o bundlefile.Outdated) bool { return !o.Replaced && !o.LacksBundle })

	if len(outdated) == 0 {
		return nil
	}

	// The commands that restore it are printed beside this error.
	problem := " is missing"
	if outdated[0].Replaced {
		problem = " is older than its recovery copy: pull or restore it, and run this command again"
	}

	return session.ExitWith(session.ExitRefused, session.RootForReports(outdated[0].Files[0].Path)+problem)
}
