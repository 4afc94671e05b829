package servicecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// StateCommand returns `provision state`, which backs up, restores and checks the state.
func StateCommand(a *session.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "state",
		Short: "Back up, restore and check the state",
		Long: `The state contains what must survive a restart: the state of each node, holds, runs and
events. It is a directory, or a prefix in etcd.
See ` + wording.ManualURL("operations.md"),
		Example: `  provision state check`,
		Args:    cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			return session.UsageError("specify a command: backup, restore or check")
		},
	}
	c.AddCommand(
		&cobra.Command{
			Use:   "backup FILE",
			Short: "Write the whole state and the DHCP leases into one file",
			Long: `The backup is consistent, even while a daemon uses the state. It has the same format
for a state in a file and in etcd. It is checked before it is named FILE, so a damaged
state leaves no backup. An existing FILE is not overwritten.` + session.ExitOfState,
			Example:           `  provision state backup provision-state.backup`,
			Args:              cobra.ExactArgs(1),
			ValidArgsFunction: session.AnyFile,
			RunE:              func(cmd *cobra.Command, args []string) error { return backup(cmd.Context(), a, args[0]) },
		},
		&cobra.Command{
			Use:   "restore FILE",
			Short: "Create a new state from a backup",
			Long: `The state given by --state must not exist. Move an existing file aside first. An
etcd prefix must be empty. You can restore a backup of a file into etcd, and the
other way round. restore lists the work that was unfinished when the backup was made. No
daemon resumes it until you run its command again. Every cluster is suspended until
` + "`provision resume`" + `.

Exit status: 0 done; 1 the backup or the state cannot be read or written; 2 usage or
configuration error; 3 a state already exists.`,
			Example:           `  provision state restore provision-state.backup`,
			Args:              cobra.ExactArgs(1),
			ValidArgsFunction: session.AnyFile,
			RunE:              func(cmd *cobra.Command, args []string) error { return restore(cmd.Context(), a, args[0]) },
		},
		&cobra.Command{
			Use:   "check",
			Short: "Read the whole state and check it",
			Long: `check reads every record of the state, even while a daemon uses it, and repairs nothing.

Exit status: 0 intact; 1 damaged or unavailable; 2 usage or configuration error.`,
			Example: `  provision state check
  provision state check -o json`,
			Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error { return check(cmd.Context(), a) },
		},
	)
	return c
}

// attachedLeases is the name of the DHCP lease file within a backup.
const attachedLeases = "leases"

func backup(ctx context.Context, a *session.App, file string) error {
	asJSON, c, err := a.Reading()
	if err != nil {
		return err
	}
	log, err := a.Logger()
	if err != nil {
		return err
	}
	bytes, err := writeBackup(ctx, c, file, log)
	if err != nil {
		return session.ExitWith(session.ExitFailed, explainNoState(a, &c, err, filepath.Base(file)).Error())
	}
	if asJSON {
		return a.PrintJSON(map[string]any{"file": file, "bytes": bytes})
	}
	session.Say(a.Out, "%s: %d bytes\n", file, bytes)
	return nil
}

// writeBackup writes and verifies the whole backup before it gets its name.
func writeBackup(ctx context.Context, c settings.File, file string, log *slog.Logger) (bytes int64, err error) {
	fresh, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".new-*")
	if err != nil {
		return 0, fmt.Errorf("write the backup: %w; choose another FILE", err)
	}
	defer func() { err = errors.Join(err, os.Remove(fresh.Name())) }()
	if err := copyState(ctx, c, fresh, log); err != nil {
		return 0, err
	}
	if !store.IsEtcd(c.StateLocation()) {
		leases, err := os.ReadFile(c.LeaseFile())
		if err == nil {
			err = store.Attach(fresh.Name(), attachedLeases, leases)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return 0, fmt.Errorf("back up the DHCP leases: %w", err)
		}
	}
	if err := store.VerifyBackup(fresh.Name()); err != nil {
		return 0, fmt.Errorf("the backup could not be restored, so %s was not written: %w; "+
			"keep your older backups, and run `provision state check`", file, err)
	}
	info, err := os.Stat(fresh.Name())
	if err != nil {
		return 0, err
	}
	if err := os.Link(fresh.Name(), file); err != nil { // unlike a rename, it replaces no existing file
		return 0, fmt.Errorf("write the backup: %w; choose another FILE", err)
	}
	return info.Size(), nil
}

// copyState writes the state into a file and closes it. If another process has the state open, that
// process writes it.
func copyState(ctx context.Context, c settings.File, out *os.File, log *slog.Logger) error {
	s, err := readStateOnly(ctx, &c, log)
	switch {
	case err == nil:
		err = errors.Join(s.Backup(out), s.Close())
	case errors.Is(err, store.ErrInUse):
		errInUse := err
		if err = requestBackup(ctx, c, out); err != nil {
			err = errors.Join(errInUse, err)
		}
	}
	return errors.Join(err, out.Sync(), out.Close())
}

// requestBackup asks the process that has the state open for a backup. It is a daemon or a run.
func requestBackup(ctx context.Context, c settings.File, w io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, session.BackupTimeout)
	defer cancel()
	client := c.LocalDaemon(ctx)
	if client == nil {
		return errors.New("the process that uses the state does not respond: retry after it has exited")
	}
	defer client.Close()
	if err := client.Backup(ctx, w); err != nil {
		return fmt.Errorf("request a backup: %w", err)
	}
	return nil
}

// lostByRestore says why a restored state suspends every cluster, and what to do.
const lostByRestore = "holds and stops from after the backup are lost, so every cluster is suspended. " +
	"Check `provision hold` and `provision plan`, then allow automatic work with the command that `provision status` shows for each cluster"

func restore(ctx context.Context, a *session.App, file string) error {
	asJSON, c, err := a.Reading()
	if err != nil {
		return err
	}
	target := c.StateLocation()
	switch err := restoreState(ctx, c, file, target); {
	case errors.Is(err, store.ErrTaken):
		return session.ExitWith(session.ExitRefused, err.Error())
	case err != nil:
		return session.ExitWith(session.ExitFailed, err.Error())
	}
	session.Say(a.ErrOut, "warning: %s\n", lostByRestore)
	unfinished, err := unfinishedIn(file)
	if err != nil {
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("%s is restored, but its unfinished work cannot be listed: %v; `provision state check` lists the jobs", target, err))
	}
	if asJSON {
		return a.PrintJSON(struct {
			File       string       `json:"file"`
			State      string       `json:"state"`
			Unfinished []store.Work `json:"unfinished,omitempty"`
		}{file, target, unfinished})
	}
	session.Say(a.Out, "%s is restored from %s\n", target, file)
	if len(unfinished) > 0 {
		session.Say(a.Out, "\nThis work was unfinished when the backup was made. None of it resumes automatically:\n")
	}
	for _, w := range unfinished {
		session.Say(a.Out, "  %s of %s", strings.TrimSpace(w.Kind+" "+w.ID), w.Cluster)
		if len(w.Wipes) > 0 {
			session.Say(a.Out, ", which was to wipe %s", session.FoldNames(w.Wipes))
		}
		session.Say(a.Out, "\n    -> `%s` shows what is left to do\n", looksAt(a.Flags, w))
	}
	return nil
}

// looksAt returns the command that shows what is left of some work, and changes nothing.
func looksAt(f session.Flags, w store.Work) string {
	switch f.Cluster = w.Cluster; w.Kind {
	case "upgrade":
		return f.Propose("resume", "--dry-run")
	case "restore":
		return f.Propose("cluster restore", "--dry-run")
	case "removal":
		return f.Propose("remove", w.Wipes[0], "--dry-run")
	}
	return f.Propose("plan")
}

// unfinishedIn returns the unfinished work of a backup.
func unfinishedIn(file string) ([]store.Work, error) {
	backup, err := store.OpenReadOnly(file)
	if err != nil {
		return nil, err
	}
	unfinished, err := backup.Unfinished()
	return unfinished, errors.Join(err, backup.Close())
}

// restoreState restores the DHCP leases before the state, because an existing state counts as complete.
func restoreState(ctx context.Context, c settings.File, file, target string) error {
	backup, err := os.Open(file)
	if err != nil {
		return fmt.Errorf("read the backup: %w", err)
	}
	defer func() { _ = backup.Close() }()
	withLeases := false
	if !store.IsEtcd(target) {
		if _, err := os.Lstat(target); err == nil { // refuse before the leases are written
			return fmt.Errorf("restore into the state %s: %w: move it aside first: mv %s %s.aside", target, store.ErrTaken, target, target)
		}
		system.CreateOwned(session.LocalFolder(&c), 0o700)
		if withLeases, err = restoreLeases(file, c.LeaseFile()); err != nil {
			return err
		}
	}
	err = store.Restore(ctx, backup, target, c.StoreOptions(nil))
	if err != nil && withLeases {
		err = errors.Join(err, os.Remove(c.LeaseFile()))
	}
	return err
}

// restoreLeases writes the DHCP lease file of a backup. It returns false if the backup has none.
func restoreLeases(file, target string) (written bool, err error) {
	leases, found, err := store.Attached(file, attachedLeases)
	if err != nil || !found {
		return false, err
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o700); err != nil {
		return false, fmt.Errorf("restore the DHCP leases: %w", err)
	}
	f, err := os.OpenFile(target, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if errors.Is(err, os.ErrExist) {
		return false, fmt.Errorf("restore the DHCP leases: %w: move them aside first: mv %s %s.aside", store.ErrTaken, target, target)
	}
	if err != nil {
		return false, fmt.Errorf("restore the DHCP leases: %w", err)
	}
	_, err = f.Write(leases)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return false, errors.Join(fmt.Errorf("restore the DHCP leases: %w", err), os.Remove(target))
	}
	return true, nil
}

func check(ctx context.Context, a *session.App) error {
	asJSON, c, err := a.Reading()
	if err != nil {
		return err
	}
	report, err := checkState(ctx, c)
	if err != nil {
		return session.ExitWith(session.ExitFailed, explainNoState(a, &c, err).Error())
	}
	if asJSON {
		err = a.PrintJSON(report)
	} else {
		err = printStateReport(a, report)
	}
	if err == nil && report.IsRepairable() {
		const remedy = "keep it, because the next command or daemon that writes to it repairs that page; then check it again"
		return session.ExitWith(session.ExitFailed, fmt.Sprintf("the state %s has an invalid meta page: %s", report.Location, remedy))
	}
	if err == nil && len(report.Problems) > 0 {
		err = session.ExitWith(session.ExitFailed,
			fmt.Sprintf("the state %s is damaged: %s; move it aside and restore a backup", report.Location, english.Plural(len(report.Problems), "problem", "")))
	}
	return err
}

// checkState checks the state. If another process has it open, it checks a copy from that process.
func checkState(ctx context.Context, c settings.File) (report store.Report, err error) {
	s, err := readStateOnly(ctx, &c, nil) // the report has what it would log
	copied := errors.Is(err, store.ErrInUse)
	if copied {
		file, errCopy := os.CreateTemp("", "provision-check-*")
		if errCopy != nil {
			return report, fmt.Errorf("make a copy of the state: %w", errCopy)
		}
		defer func() { err = errors.Join(err, os.Remove(file.Name())) }()
		if err := copyState(ctx, c, file, nil); err != nil {
			return report, err
		}
		s, err = store.OpenReadOnly(file.Name())
	}
	if err != nil {
		return report, err
	}
	report, err = s.Check()
	if copied {
		report.Location = c.StateLocation() + " (a copy from the process that has it open)"
	}
	return report, errors.Join(err, s.Close())
}

func printStateReport(a *session.App, r store.Report) error {
	session.Say(a.Out, "%s: %s, schema %s, %d bytes\n", r.Location, r.Backend, r.Schema, r.Bytes)
	err := session.TableOf(a.Out, []string{"RECORDS", "COUNT", "BYTES"}, r.Buckets, func(b store.BucketCount) []string {
		return []string{b.Name, strconv.Itoa(b.Keys), strconv.FormatInt(b.Bytes, 10)}
	})
	if err != nil {
		return err
	}
	if e := r.NewestEvent; e != nil {
		session.Say(a.Out, "newest event: %d, %s, %s/%s %s\n", r.LastEvent, e.Time.Local().Format(time.DateTime), e.Cluster, e.Node, e.State)
	}
	for _, run := range r.UnfinishedRuns {
		session.Say(a.Out, "unfinished run: %s of %s, since %s\n", run.ID, run.Cluster, run.Started.Local().Format(time.DateTime))
	}
	for _, p := range r.Problems {
		session.Say(a.Out, "problem: %s\n", p)
	}
	return nil
}

// readStateOnly opens the state for reading. It returns store.ErrNoState if there is none yet, and
// store.ErrInUse if another process uses it.
func readStateOnly(ctx context.Context, c *settings.File, log *slog.Logger) (*store.Store, error) {
	options := c.StoreOptions(log)
	options.ReadOnly = true
	s, err := store.Connect(ctx, c.StateLocation(), options)
	if errors.Is(err, store.ErrNoState) || errors.Is(err, store.ErrInUse) {
		return nil, err
	}
	return s, session.WebStatus(err)
}

// explainNoState replaces the advice to create a state, if a daemon has it.
func explainNoState(a *session.App, c *settings.File, err error, args ...string) error {
	remedy := a.AdviseDaemonHost(c, args...)
	if remedy == "" || !errors.Is(err, store.ErrNoState) {
		return err
	}
	return fmt.Errorf("the daemon has the state, and this host has none; %s", remedy)
}
