package session

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// WithInventory is WithDaemon for a command whose result depends on the inventory (I26). A job only begins if the daemon has the
// operator's files. A preview of other files is made in this process, with a copy of the daemon's state.
func (s *Session) WithInventory(ctx context.Context, n Need, command func(context.Context, Daemon) error) error {
	return s.WithDaemon(ctx, n, func(ctx context.Context, d Daemon) (err error) {
		if !d.Own() {
			s.GuardWorkingTree(ctx)
		}
		switch {
		case s.Judged.Source != "":
		case !d.Own():
			s.Judged, err = s.chooseInventory(ctx, d.Remote, n)
		case s.Flags.DryRun:
			s.Judged = s.TellFolder()
		case s.CloneIsStale.Load(): // the daemon is down, and would have refused this clone
			err = s.checkAgreement(api.InventoryInfo{}, localDifference{text: "lacks the daemon's last commit", remedy: "run `git pull`"})
		}
		if err != nil {
			return err
		}
		if s.Flags.DryRun && !d.Own() && !s.Judged.Daemon {
			return s.previewLocally(ctx, d.Remote, n, command)
		}
		return command(ctx, d)
	})
}

// chooseInventory has a daemon fetch, and says which inventory the command uses.
func (s *Session) chooseInventory(ctx context.Context, remote *client.Client, n Need) (read InventoryRead, err error) {
	var info api.InventoryInfo
	if s.Flags.ignoreController { // the emergency may be a git server that hangs
		info, err = remote.Inventory(ctx)
	} else {
		s.Meanwhile(func() string { return "the daemon is fetching its inventory" }, func() { info, err = remote.FetchInventory(ctx) })
	}
	if errors.Is(err, api.ErrNotFound) { // it is another command's, or has none yet, and the next request says so
		return InventoryRead{Daemon: true}, nil
	} else if err != nil {
		return read, err
	}
	if s.Flags.DryRun {
		n.Rewrites = ""
	}
	difference := s.compareWithDaemon(ctx, info, n.Rewrites)
	folder := RootForReports(s.Config.Inventory)
	if err := s.checkAgreement(info, difference); err != nil {
		return read, err
	}
	if s.Flags.DryRun && difference.previewsLocally && !s.Flags.ignoreController {
		read = s.TellFolder()
		Say(s.ErrOut, "warning: %s %s, so this host makes the preview, with its own keys\n", folder, difference.text)
		if difference.remedy != "" {
			Say(s.ErrOut, "%sfor the daemon's plan, which needs no keys here: %s\n", HintPrefix, difference.remedy)
		}
		return read, nil
	}
	read = InventoryRead{Source: info.Source, Daemon: true}
	if info.Commit != nil {
		read.Commit = info.Commit.Hash
	}
	Say(s.ErrOut, "inventory: %s\n", read)
	if difference.text != "" {
		Say(s.ErrOut, "warning: this command does not use the directory %s, which %s\n", folder, difference.text)
	}
	return read, nil
}

// checkAgreement refuses a job that would follow another inventory than its operator means.
func (s *Session) checkAgreement(info api.InventoryInfo, difference localDifference) error {
	const emergency = "\nIn an emergency, --ignore-controller uses the inventory that the daemon has, or your files if it is down."
	isChecked := !s.Flags.DryRun && !s.Flags.ignoreController
	if err := condition.RefuseRejected(info); err != nil && isChecked {
		return ExitWith(ExitRefused, err.Error()+emergency)
	}
	if info.Refused != nil {
		Say(s.ErrOut, "warning: the daemon is not using its latest inventory: %s\n", info.Refused.Error)
	}
	if difference.remedy != "" && isChecked {
		return ExitWith(ExitRefused, fmt.Sprintf("refused, and nothing was touched: the directory %s %s\n  -> %s%s",
			RootForReports(s.Config.Inventory), difference.text, difference.remedy, emergency))
	}
	return nil
}

func (s *Session) previewLocally(ctx context.Context, remote *client.Client, n Need, command func(context.Context, Daemon) error) error {
	file, err := os.CreateTemp("", "provision-state-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	copying, cancel := context.WithTimeout(ctx, BackupTimeout)
	defer cancel()
	s.Meanwhile(func() string { return "reading the daemon's state" }, func() { err = remote.Backup(copying, file) })
	switch err := errors.Join(err, file.Close()); {
	case errors.Is(err, api.ErrForbidden):
		warnOnce(s.App, "read-only access cannot copy the daemon's state, so its holds and jobs are left out")
	case err != nil:
		return fmt.Errorf("read the daemon's state for a preview of the local files: %w", err)
	default:
		n.stateCopy = file.Name()
	}
	return s.withOwnDaemon(ctx, n, func(ctx context.Context, d Daemon) error {
		return command(ctx, Daemon{DaemonAPI: localPreview{d.DaemonAPI, remote}})
	})
}

// localPreview is a command's own daemon on a copy of another one's state.
type localPreview struct {
	DaemonAPI
	original *client.Client
}

// Conditions asks the original, because its running jobs look interrupted in the copy.
func (p localPreview) Conditions(ctx context.Context, cluster string) ([]api.Condition, error) {
	return p.original.Conditions(ctx, cluster)
}

// Diagnose asks the original, like Conditions.
func (p localPreview) Diagnose(ctx context.Context, cluster string) (api.Condition, error) {
	return p.original.Diagnose(ctx, cluster)
}

// BackupTimeout limits how long a daemon may take to send a backup.
const BackupTimeout = 10 * time.Minute
