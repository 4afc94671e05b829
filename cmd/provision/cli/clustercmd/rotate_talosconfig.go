package clustercmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/talos"
)

// renewTalosconfig gives each talosconfig that the inventory names for a cluster the Talos CA of a bundle, if it has a former one.
// For all other credentials that the last rotation has ended, it prints the commands that replace them. The inventory must have been read.
func renewTalosconfig(ctx context.Context, s *session.Session, cluster string, b *rotation.Bundle) error {
	if b.Rotation != nil || len(b.Retired) == 0 {
		return nil
	}
	last, files := b.Retired[len(b.Retired)-1], s.TalosconfigsOf(cluster)
	for _, file := range files {
		if err := renewTalosconfigFile(ctx, s, cluster, file, b); err != nil {
			return session.ExitWith(session.ExitFailed,
				fmt.Sprintf("renew the talosconfig %s: %v; when that is fixed, run `%s`", file, err, s.Flags.Propose("cluster rotate", "--from-cluster")))
		}
	}
	if last.TalosCA != "" && !last.Reverted && len(files) == 0 {
		session.Say(s.ErrOut, "Every older talosconfig is refused. `%s` writes a new one into %s.\n",
			s.Flags.Propose("cluster init"), session.RootForReports(s.ConfigFolderOf(cluster)))
	}
	if last.KubernetesCA != "" && !last.Reverted {
		session.Say(s.ErrOut, "Every older kubeconfig is refused. `%s` gets a new one.\n", s.Flags.Propose("cluster kubeconfig", "--merge"))
	}
	return nil
}

func renewTalosconfigFile(ctx context.Context, s *session.Session, cluster, file string, b *rotation.Bundle) error {
	text, err := secret.Read(ctx, input.Config, file)
	if err != nil {
		return err
	}
	config, err := clientconfig.FromBytes(text.Data)
	if err != nil {
		return errors.New("it is not valid YAML") // the original error may quote a key
	}
	name := b.FormerContext(config)
	if name == "" {
		return nil
	}
	if s.Flags.DryRun {
		return session.Tell(s.ErrOut, "would renew the context %s of %s\n", name, file)
	}
	section := *config.Contexts[name]
	if isNeededElsewhere(s, cluster, file, section.CA) {
		for name = cluster; config.Contexts[name] != nil; {
			name += "-1" // as talosctl config merge does
		}
	}
	if err := b.RenewContext(&section, time.Now()); err != nil {
		return err
	}
	config.Contexts[name] = &section
	plain, err := config.Bytes()
	if err == nil {
		err = bundlefile.Replace(ctx, file, plain)
	}
	if err != nil {
		return err
	}
	return session.Tell(s.ErrOut, "renewed the context %s of %s; its older copies are refused\n", name, file)
}

// isNeededElsewhere reports whether another cluster names a talosconfig, and still has a CA. Clusters may have been made from the same secrets.
func isNeededElsewhere(s *session.Session, cluster, file, ca string) bool {
	asked := map[string]bool{cluster: true}
	return slices.ContainsFunc(s.Tree.Nodes, func(n inventory.Node) bool {
		if asked[n.Cluster] || s.TalosconfigOf(n) != file {
			return false
		}
		asked[n.Cluster] = true
		config, has, _ := machineconfig.Source{Inventory: s.Config.Inventory}.Read(n)
		return !has || bytes.Equal(talos.AuthorityOf(config.Authority()), talos.AuthorityOf(ca)) // what is unknown may be the same (I14)
	})
}
