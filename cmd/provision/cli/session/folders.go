package session

import (
	"errors"
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/system"
)

// LocalFolder has the state file, the leases and the socket. With etcd, it has only the last two.
func LocalFolder(c *settings.File) string { return filepath.Dir(c.Socket()) }

// RestoreOwners gives what root has written into the state and the cache to the owners of these folders.
// It is called when a command ends, and when it has opened the state and the socket, because a second
// terminal needs them and the command may be killed.
func RestoreOwners(a *App) {
	c := a.Loaded.Load()
	if c == nil {
		return
	}
	schematicID := strings.Repeat("[0-9a-f]", 64)
	err := errors.Join(
		system.RestoreOwner(LocalFolder(c), "state.db*", "leases*", "run.sock", "inventory", "inventory.zip*", "backups"),
		system.RestoreOwner(c.Backup.Folder, a.Flags.Cluster),
		system.RestoreOwner(c.Assets.Cache, schematicID, "sha256", "versions.json"),
	)
	if err == nil {
		return
	}
	if _, told := a.Warned.LoadOrStore(err.Error(), true); !told {
		Say(a.ErrOut, "warning: %v; only root can use them\n", err)
	}
}

// causedError is an error whose cause errors.Is still finds, although its text was copied.
type causedError struct {
	*StatusError
	cause error
}

func (e causedError) Unwrap() []error { return []error{e.StatusError, e.cause} }
