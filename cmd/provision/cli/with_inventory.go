package cli

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// withInventory is withDaemon for a command whose result depends on the inventory (I26). A job only begins if the daemon has the
// operator's files. A preview of other files is made in this process, with a copy of the daemon's state.
func (s *session) withInventory(ctx context.Context, n need, command func(context.Context, daemonClient) error) error {
	return s.withDaemon(ctx, n, func(ctx context.Context, d daemonClient) (err error) {
		if !d.own() {
			s.guardWorkingTree(ctx)
		}
		switch {
		case s.judged.Source != "":
		case !d.own():
			s.judged, err = s.chooseInventory(ctx, d.remote, n)
		case s.flags.dryRun:
			s.judged = s.tellFolder()
		case s.cloneIsStale.Load(): // the daemon is down, and would have refused this clone
			err = s.checkAgreement(api.InventoryInfo{}, localDifference{text: "lacks the daemon's last commit", remedy: "run `git pull`"})
		}
		if err != nil {
			return err
		}
		if s.flags.dryRun && !d.own() && !s.judged.Daemon {
			return s.previewLocally(ctx, d.remote, n, command)
		}
		return command(ctx, d)
	})
}

// chooseInventory has a daemon fetch, and says which inventory the command uses.
func (s *session) chooseInventory(ctx context.Context, remote *client.Client, n need) (read inventoryRead, err error) {
	var info api.InventoryInfo
	s.meanwhile(func() string { return "the daemon is fetching its inventory" }, func() { info, err = remote.FetchInventory(ctx) })
	if errors.Is(err, api.ErrNotFound) { // it is another command's, or has none yet, and the next request says so
		return inventoryRead{Daemon: true}, nil
	} else if err != nil {
		return read, err
	}
	if s.flags.dryRun {
		n.rewrites = ""
	}
	difference := s.compareWithDaemon(ctx, info, n.rewrites)
	folder := rootForReports(s.config.Inventory)
	if err := s.checkAgreement(info, difference); err != nil {
		return read, err
	}
	if s.flags.dryRun && difference.previewsLocally && !s.flags.ignoreController {
		read = s.tellFolder()
		say(s.errOut, "warning: %s %s, so this host makes the preview, with its own keys\n", folder, difference.text)
		if difference.remedy != "" {
			say(s.errOut, "%sfor the daemon's plan, which needs no keys here: %s\n", hintPrefix, difference.remedy)
		}
		return read, nil
	}
	read = inventoryRead{Source: info.Source, Daemon: true}
	if info.Commit != nil {
		read.Commit = info.Commit.Hash
	}
	say(s.errOut, "inventory: %s\n", read)
	if difference.text != "" {
		say(s.errOut, "warning: this command does not use the directory %s, which %s\n", folder, difference.text)
	}
	return read, nil
}

// checkAgreement refuses a job that would follow another inventory than its operator means.
func (s *session) checkAgreement(info api.InventoryInfo, difference localDifference) error {
	const emergency = "\nIn an emergency, --ignore-controller uses the inventory that the daemon has, or your files if it is down."
	isChecked := !s.flags.dryRun && !s.flags.ignoreController
	if err := condition.RefuseRejected(info); err != nil && isChecked {
		return &statusError{exitRefused, err.Error() + emergency}
	}
	if info.Refused != nil {
		say(s.errOut, "warning: the daemon is not using its latest inventory: %s\n", info.Refused.Error)
	}
	if difference.remedy != "" && isChecked {
		return &statusError{exitRefused, fmt.Sprintf("refused, and nothing was touched: the directory %s %s\n  -> %s%s",
			rootForReports(s.config.Inventory), difference.text, difference.remedy, emergency)}
	}
	return nil
}

func (s *session) previewLocally(ctx context.Context, remote *client.Client, n need, command func(context.Context, daemonClient) error) error {
	file, err := os.CreateTemp("", "provision-state-")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }()
	copying, cancel := context.WithTimeout(ctx, backupTimeout)
	defer cancel()
	s.meanwhile(func() string { return "reading the daemon's state" }, func() { err = remote.Backup(copying, file) })
	switch err := errors.Join(err, file.Close()); {
	case errors.Is(err, api.ErrForbidden):
		s.warnOnce("read-only access cannot copy the daemon's state, so its holds and jobs are left out")
	case err != nil:
		return fmt.Errorf("read the daemon's state for a preview of the local files: %w", err)
	default:
		n.stateCopy = file.Name()
	}
	return s.withOwnDaemon(ctx, n, func(ctx context.Context, d daemonClient) error {
		return command(ctx, daemonClient{daemonAPI: localPreview{d.daemonAPI, remote}})
	})
}

// localPreview is a command's own daemon on a copy of another one's state.
type localPreview struct {
	daemonAPI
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
