package session

import (
	"context"
	"errors"
	"slices"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// DaemonAPI has every call that a command makes. *client.Client and *daemon.Own implement it.
type DaemonAPI interface {
	daemon.Client

	Hardware(ctx context.Context, cluster, node string) (bmc.Parts, error)
	Fleet(ctx context.Context, cluster string) ([]api.InventoryNode, error)
	Statuses(ctx context.Context, cluster string) ([]api.NodeStatus, error)
	ClusterHealths(ctx context.Context, cluster string) ([]api.ClusterHealth, error)
	Conditions(ctx context.Context, cluster string) ([]api.Condition, error)
	Diagnose(ctx context.Context, cluster string) (api.Condition, error)
	Compare(ctx context.Context, cluster string, selection api.NodeSelection) (api.Comparison, error)
	PendingKeys(ctx context.Context) (pending.Book, error)

	Suspensions(ctx context.Context) ([]api.Suspension, error)
	Suspend(ctx context.Context, cluster, reason string) (api.Suspension, error)
	Resume(ctx context.Context, cluster string) ([]api.Suspension, error)
	PlanResume(ctx context.Context, cluster string) (api.Resumption, error)
	CleanUp(ctx context.Context, cluster string) (api.Cleanup, error)
	AbandonJob(ctx context.Context, cluster, id string) (api.AbandonedJob, error)
	AbandonKind(ctx context.Context, cluster, kind string) (api.UpgradeInfo, error)

	PlanWipe(ctx context.Context, r api.WipeRequest) (api.WipePlan, error)
	StartWipe(ctx context.Context, r api.WipeRequest) (api.WipeInfo, error)
	WaitWipe(ctx context.Context, id string) (api.WipeInfo, error)

	BackupStatuses(ctx context.Context) ([]api.BackupStatus, error)
	Snapshots(ctx context.Context, cluster string) ([]api.Snapshot, error)
	TakeSnapshot(ctx context.Context, cluster string) (api.TakenSnapshot, error)
	TakeSnapshotWithoutQuorum(ctx context.Context, cluster string) (api.TakenSnapshot, error)
	VerifySnapshot(ctx context.Context, cluster string, r api.VerifyRequest) (api.VerifiedSnapshot, error)

	PlanRestore(ctx context.Context, r api.RestoreRequest) (api.RestorePlan, error)
	StartRestore(ctx context.Context, r api.RestoreRequest) (api.RestoreInfo, error)
	WaitRestore(ctx context.Context, id string) (api.RestoreInfo, error)
	PendingRestores(ctx context.Context) (api.PendingRestores, error)
	AbandonRestore(ctx context.Context, cluster string) (api.RestoreInfo, error)
}

// Daemon is the daemon that a command asks.
type Daemon struct {
	DaemonAPI
	// Remote is the same daemon if it is in another process. Otherwise it is nil.
	Remote *client.Client
}

// Own reports whether the daemon is in this process. Then its work ends with the command.
func (d Daemon) Own() bool { return d.Remote == nil }

// WithDaemon calls command with the daemon that --server names, or the one that runs on this host. If
// there is none, it starts one in this process, which does what the command needs. It gives the error
// of the command its exit status.
func (s *Session) WithDaemon(ctx context.Context, n Need, command func(context.Context, Daemon) error) error {
	remote, err := s.FindDaemon(ctx, &s.Config)
	if err != nil {
		return err
	}
	if remote == nil {
		if err := s.checkOwnState(n); err != nil {
			return err
		}
		return s.withOwnDaemon(ctx, n, command)
	}
	defer remote.Close()
	if n.Kubeconfig != "" {
		return UsageError("--kubeconfig is a local file, but the daemon does the work: omit it (a control plane node provides one), or stop the daemon until this command has finished")
	}
	return WebStatus(command(ctx, Daemon{remote, remote}))
}

// FindDaemon returns nil if there is none. In an emergency, one that does not respond counts as none.
func (a *App) FindDaemon(ctx context.Context, c *settings.File) (remote *client.Client, err error) {
	if remote, err = c.Daemon(ctx); remote != nil && a.Flags.ignoreController && !remote.Available(ctx) {
		remote.Close()
		remote = nil
	}
	return remote, err
}

// AskDaemon returns a list from the state. The list is never nil, because nil would be null in JSON.
func AskDaemon[T any](ctx context.Context, s *Session, ask func(Daemon) ([]T, error)) (list []T, err error) {
	err = s.WithDaemon(ctx, Need{Duty: daemon.Reads}, func(_ context.Context, d Daemon) error {
		if list, err = ask(d); err == nil && len(list) == 0 && d.Own() {
			s.WarnOfMissingInventory()
		}
		return err
	})
	return append([]T{}, list...), err
}

// ReadNodeRecords returns what runs have found out about the nodes of a cluster. A clone may edit files without them.
func (s *Session) ReadNodeRecords(ctx context.Context, cluster string) (records []store.Node, err error) {
	err = s.WithDaemon(ctx, OptionalState, func(ctx context.Context, d Daemon) (err error) {
		records, err = d.Nodes(ctx, cluster)
		return err
	})
	return records, err
}

// WarnOfMissingInventory keeps a command in the wrong directory from looking like an empty fleet.
func (s *Session) WarnOfMissingInventory() {
	if s.Config.Serve.Git.URL == "" && !Exists(s.Config.Inventory) {
		Say(s.ErrOut, "warning: no inventory found at %s: change to the directory with provision.yaml, or pass --config, --inventory or --server\n", settings.Absolute(s.Config.Inventory))
	}
}

// RunningDaemon returns the daemon for a command that makes no sense with a daemon of its own.
func (s *Session) RunningDaemon(ctx context.Context) (*client.Client, error) {
	remote, err := s.Config.Daemon(ctx)
	if err == nil && remote == nil {
		err = s.ExplainNoDaemon()
	}
	return remote, err
}

// ExplainNoDaemon says how to reach the daemon that the inventory names, if it names one.
func (s *Session) ExplainNoDaemon() error {
	if others, _ := s.FindOtherDaemons(); len(others) > 0 {
		return ExitWith(ExitFailed, "not connected to the daemon on "+others[0].Host+"\n"+s.remedyForNamed(others[0]))
	}
	return ErrNoDaemon()
}

// ErrNoDaemon ends a command that needs a daemon and finds none, and says how to get one.
func ErrNoDaemon() error {
	return ExitWith(ExitFailed, "no daemon responds: start `provision serve`, see `systemctl status provision`, or name one with --server URL")
}

// WebStatus returns an error of the daemon with its exit status.
func WebStatus(err error) error {
	var failed *api.Error
	var told *StatusError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled), errors.As(err, &told):
		return err
	case !errors.As(err, &failed):
		return ExitWith(ExitFailed, err.Error())
	}
	message := failed.Error()
	if errors.Is(err, client.ErrOlderDaemon) {
		message += "; this command has the version " + BuildVersion()
	}
	if failed.Code == api.CodeBusy && len(failed.Busy) > 0 {
		message += "; watch it with " + advice.Events.Of(failed.Busy[0].Cluster).With("--follow").Inline()
	}
	switch failed.Code {
	case api.CodeInvalid, api.CodeNotFound:
		return ExitWith(ExitUsage, message)
	case api.CodeBusy, api.CodePlanChanged:
		return ExitWith(ExitRefused, message)
	default:
		return ExitWith(ExitFailed, message)
	}
}

// KnownMachines returns the machines of the state.
func (s *Session) KnownMachines(ctx context.Context) (known *machines.Known, err error) {
	err = s.WithDaemon(ctx, Need{Duty: daemon.Reads}, func(ctx context.Context, d Daemon) (err error) {
		known, err = d.Machines(ctx)
		return err
	})
	return known, err
}

// ErrInterruptedEarly ends a command that was interrupted before it changed anything.
var ErrInterruptedEarly = ExitWith(ExitInterrupted, "interrupted: nothing was touched")

// SuspensionsFor returns those of a cluster, or of all.
func (d Daemon) SuspensionsFor(ctx context.Context, cluster string) ([]api.Suspension, error) {
	all, err := d.Suspensions(ctx)
	return SuspensionsOf(all, cluster), err
}

// SuspensionsOf returns the suspensions that apply to a cluster, including those of all clusters. It returns all for "".
func SuspensionsOf(all []api.Suspension, cluster string) []api.Suspension {
	return slices.DeleteFunc(slices.Clone(all), func(s api.Suspension) bool { return cluster != "" && s.Cluster != "" && s.Cluster != cluster })
}
