package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	clientconfig "github.com/siderolabs/talos/pkg/machinery/client/config"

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
func (s *session) renewTalosconfig(ctx context.Context, cluster string, b *rotation.Bundle) error {
	if b.Rotation != nil || len(b.Retired) == 0 {
		return nil
	}
	last, files := b.Retired[len(b.Retired)-1], s.talosconfigsOf(cluster)
	for _, file := range files {
		if err := s.renewTalosconfigFile(ctx, cluster, file, b); err != nil {
			return &statusError{exitFailed, fmt.Sprintf("renew the talosconfig %s: %v; when that is fixed, run `%s`", file, err, s.flags.propose("cluster rotate", "--from-cluster"))}
		}
	}
	if last.TalosCA != "" && !last.Reverted && len(files) == 0 {
		say(s.errOut, "Every older talosconfig is refused. `%s` writes a new one into %s.\n",
			s.flags.propose("cluster init"), rootForReports(s.configFolderOf(cluster)))
	}
	if last.KubernetesCA != "" && !last.Reverted {
		say(s.errOut, "Every older kubeconfig is refused. `%s` gets a new one.\n", s.flags.propose("cluster kubeconfig", "--merge"))
	}
	return nil
}

// configFolderOf returns where `cluster init` puts the files of a cluster.
func (s *session) configFolderOf(cluster string) string {
	return filepath.Join(filepath.Dir(filepath.Clean(s.config.Inventory)), "configs", cluster)
}

// talosconfigOf returns "" if a node names no talosconfig, or a command that prints one.
func (s *session) talosconfigOf(n inventory.Node) string {
	path, named, _ := machineconfig.Source{Inventory: s.config.Inventory}.Talosconfig(n) // validation reports a wrong path
	if !named || secret.IsCommand(n.Talosconfig) {
		return ""
	}
	return path
}

// talosconfigsOf returns the files that the nodes of a cluster name, and that this checkout has.
func (s *session) talosconfigsOf(cluster string) (files []string) {
	for _, n := range s.tree.Nodes {
		if n.Cluster != cluster {
			continue
		}
		if file := s.talosconfigOf(n); file != "" && !slices.Contains(files, file) && exists(file) {
			files = append(files, file)
		}
	}
	return files
}

func (s *session) renewTalosconfigFile(ctx context.Context, cluster, file string, b *rotation.Bundle) error {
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
	if s.flags.dryRun {
		return tell(s.errOut, "would renew the context %s of %s\n", name, file)
	}
	section := *config.Contexts[name]
	if s.isNeededElsewhere(cluster, file, section.CA) {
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
	return tell(s.errOut, "renewed the context %s of %s; its older copies are refused\n", name, file)
}

// isNeededElsewhere reports whether another cluster names a talosconfig, and still has a CA. Clusters may have been made from the same secrets.
func (s *session) isNeededElsewhere(cluster, file, ca string) bool {
	asked := map[string]bool{cluster: true}
	return slices.ContainsFunc(s.tree.Nodes, func(n inventory.Node) bool {
		if asked[n.Cluster] || s.talosconfigOf(n) != file {
			return false
		}
		asked[n.Cluster] = true
		config, has, _ := machineconfig.Source{Inventory: s.config.Inventory}.Read(n)
		return !has || bytes.Equal(talos.AuthorityOf(config.Authority()), talos.AuthorityOf(ca)) // what is unknown may be the same (I14)
	})
}
