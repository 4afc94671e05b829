package servicecmd

import (
	"context"
	"fmt"
	"os"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/safety/allowlist"
)

// inherited returns what the daemon allows beside serve.git.allow, and warns of it.
func inherited(ctx context.Context, s *session.Session, src *source.Source) allowlist.Allowed {
	g, kept := s.Config.Serve.Git, allowlist.Inheritance(s.Config.Checkouts())
	inherited, err := kept.Update(g.Allow, func() allowlist.Allowed {
		folder := src.KeptFolder(ctx)
		if folder == "" || len(g.VerifyKeys) > 0 {
			return nil
		}
		tree, _, err := inventory.Load(folder)
		if err != nil {
			return nil // the source reports it
		}
		workdir, _ := os.Getwd()
		return allowlist.Needed(session.PolicyOf(g).FindRepository(folder), folder, workdir, tree.Nodes)
	})
	if err != nil {
		s.Log.Warn("cannot keep the permissions that predate serve.git.allow", "error", err)
	}
	if len(inherited) == 0 || len(g.VerifyKeys) > 0 {
		return nil
	}
	list, _ := yaml.Marshal(map[string]*yaml.Node{"allow": inherited.With(g.Allow).YAML()}) // it has only strings
	session.Say(s.ErrOut, "warning: serve.git.allow is missing entries that this daemon accepted before. They stay allowed until you delete %s. Add this under serve.git:\n", kept.File())
	_, _ = s.ErrOut.Write(list)
	return inherited
}

// password returns the password of a BMC for the daemon. A file of the commit in use replaces one of the host.
func (f *followed) password(ctx context.Context, b inventory.BMC) (string, error) {
	folder, git := f.src.Status().Good.Folder, *f.git.Load()
	if git.URL == "" || b.PasswordFile == "" {
		return f.session.Password(ctx, b)
	}
	// The node of a job may be from an older commit, in which the path meant another file.
	if refused := session.PolicyOf(git).CheckReach(allowlist.Remedy{}, folder, []inventory.Node{{BMC: inventory.BMC{PasswordFile: b.PasswordFile}}}); len(refused) > 0 {
		return "", fmt.Errorf("%w: the commit in use no longer has the password file %s: start the job again", bmc.ErrNoAccount, b.PasswordFile)
	}
	inUse := session.DaemonCommit{Folder: folder, Git: git}
	return f.session.Password(ctx, inUse.FindPassword(b))
}
