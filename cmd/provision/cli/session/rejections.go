package session

import (
	"crypto/sha256"
	"fmt"
	"path/filepath"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
)

// locateRejections returns the file with the logins that the BMCs of this site have rejected, or "". It is not in the state,
// which a command that only looks may not write, and a laptop does not have.
func (a *App) locateRejections() string {
	c, folder := a.Loaded.Load(), bundlefile.UserFolder()
	if c == nil || !filepath.IsAbs(folder) {
		return ""
	}

	site := sha256.Sum256([]byte(settings.Absolute(LocalFolder(c))))

	return filepath.Join(folder, "rejected-logins", fmt.Sprintf("%x.json", site[:8]))
}
