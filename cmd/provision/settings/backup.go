package settings

import (
	"path/filepath"

	"github.com/talos-provision/provision/provisioner/job/backup"
)

// Backups returns the section backup with its default folder, which provision.service can write.
func (c *File) Backups() backup.Config {
	b := backup.Config{Settings: c.Backup, DefaultFolder: Absolute(filepath.Join(c.folder(), "backups"))}
	b.Folder = Absolute(b.Folder)
	return b
}
