package session

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// ReadTalosconfigFlag reads the current context of a file or a pipe, which sops may have encrypted.
func ReadTalosconfigFlag(ctx context.Context, file string) (*talos.Access, error) {
	text, err := secret.Read(ctx, input.Config.Piped(), file)
	if err != nil {
		return nil, UsageError("--talosconfig: %v", err)
	}
	access, err := talos.ReadAccess(file, text.Data, "")
	if err != nil {
		return nil, UsageError("%v", err)
	}
	return access, nil
}

// ConfigFolderOf returns where `cluster init` puts the files of a cluster.
func (s *Session) ConfigFolderOf(cluster string) string {
	return filepath.Join(filepath.Dir(filepath.Clean(s.Config.Inventory)), "configs", cluster)
}

// TalosconfigOf returns "" if a node names no talosconfig, or a command that prints one.
func (s *Session) TalosconfigOf(n inventory.Node) string {
	path, named, _ := machineconfig.Source{Inventory: s.Config.Inventory}.Talosconfig(n) // validation reports a wrong path
	if !named || secret.IsCommand(n.Talosconfig) {
		return ""
	}
	return path
}

// TalosconfigsOf returns the files that the nodes of a cluster name, and that this checkout has.
func (s *Session) TalosconfigsOf(cluster string) (files []string) {
	for _, n := range s.Tree.Nodes {
		if n.Cluster != cluster {
			continue
		}
		if file := s.TalosconfigOf(n); file != "" && !slices.Contains(files, file) && Exists(file) {
			files = append(files, file)
		}
	}
	return files
}
