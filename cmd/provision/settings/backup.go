package settings

import (
	"path/filepath"

	"github.com/talos-provision/provision/provisioner/upgrade/cluster"
)

// Backups returns the section backup with its default folder, which provision.service can write.
func (c *File) Backups() cluster.BackupConfig {
	b := cluster.BackupConfig{Settings: c.Backup, DefaultFolder: Absolute(filepath.Join(c.folder(), "backups"))}
	b.Folder = Absolute(b.Folder)
	return b
}
