package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// daemonAPI has every call that a command makes. *client.Client and *daemon.Own implement it.
type daemonAPI interface {
	daemon.Client

	Hardware(ctx context.Context, cluster, node string) (bmc.Parts, error)
	Conditions(ctx context.Context, cluster string) ([]api.Condition, error)
	Diagnose(ctx context.Context, cluster string) (api.Condition, error)
	Compare(ctx context.Context, cluster string) (api.Comparison, error)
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

// daemonClient is the daemon that a command asks.
type daemonClient struct {
	daemonAPI
	// remote is the same daemon if it is in another process. Otherwise it is nil.
	remote *client.Client
}

// own reports whether the daemon is in this process. Then its work ends with the command.
func (d daemonClient) own() bool { return d.remote == nil }

// withDaemon calls command with the daemon that --server names, or the one that runs on this host. If
// there is none, it starts one in this process, which does what the command needs. It gives the error
// of the command its exit status.
func (s *session) withDaemon(ctx context.Context, n need, command func(context.Context, daemonClient) error) error {
	remote, err := s.findDaemon(ctx, &s.config)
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
	if n.kubeconfig != "" {
		return usageError("--kubeconfig is a local file, but the daemon does the work: omit it (a control plane node provides one), or stop the daemon until this command has finished")
	}
	return webStatus(command(ctx, daemonClient{remote, remote}))
}

// findDaemon returns nil if there is none. In an emergency, one that does not respond counts as none.
func (a *app) findDaemon(ctx context.Context, c *settings.File) (remote *client.Client, err error) {
	if remote, err = c.Daemon(ctx); remote != nil && a.flags.ignoreController && !remote.Available(ctx) {
		remote.Close()
		remote = nil
	}
	return remote, err
}

// askDaemon returns a list from the state. The list is never nil, because nil would be null in JSON.
func askDaemon[T any](ctx context.Context, s *session, ask func(daemonClient) ([]T, error)) (list []T, err error) {
	err = s.withDaemon(ctx, need{duty: daemon.Reads}, func(_ context.Context, d daemonClient) error {
		if list, err = ask(d); err == nil && len(list) == 0 && d.own() {
			s.warnOfMissingInventory()
		}
		return err
	})
	return append([]T{}, list...), err
}

// readNodeRecords returns what runs have found out about the nodes of a cluster. A clone may edit files without them.
func (s *session) readNodeRecords(ctx context.Context, cluster string) (records []store.Node, err error) {
	err = s.withDaemon(ctx, optionalState, func(ctx context.Context, d daemonClient) (err error) {
		records, err = d.Nodes(ctx, cluster)
		return err
	})
	return records, err
}

// warnOfMissingInventory keeps a command in the wrong directory from looking like an empty fleet.
func (s *session) warnOfMissingInventory() {
	if s.config.Serve.Git.URL == "" && !exists(s.config.Inventory) {
		say(s.errOut, "warning: no inventory found at %s: change to the directory with provision.yaml, or pass --config, --inventory or --server\n", settings.Absolute(s.config.Inventory))
	}
}

// runningDaemon returns the daemon for a command that makes no sense with a daemon of its own.
func (s *session) runningDaemon(ctx context.Context) (*client.Client, error) {
	remote, err := s.config.Daemon(ctx)
	if err == nil && remote == nil {
		err = s.explainNoDaemon()
	}
	return remote, err
}

// explainNoDaemon says how to reach the daemon that the inventory names, if it names one.
func (s *session) explainNoDaemon() error {
	if others, _ := s.findOtherDaemons(); len(others) > 0 {
		return &statusError{exitFailed, "not connected to the daemon on " + others[0].Host + "\n" + s.remedyForNamed(others[0])}
	}
	return errNoDaemon()
}

func errNoDaemon() error {
	return &statusError{exitFailed, "no daemon responds: start `provision serve`, see `systemctl status provision`, or name one with --server URL"}
}

// tellLooking shows progress, because a plan takes a while.
func (s *session) tellLooking(at string) { say(s.errOut, "checking %s ...\n", at) }

// webStatus returns an error of the daemon with its exit status.
func webStatus(err error) error {
	var failed *api.Error
	var told *statusError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled), errors.As(err, &told):
		return err
	case !errors.As(err, &failed):
		return &statusError{exitFailed, err.Error()}
	}
	message := failed.Error()
	if errors.Is(err, client.ErrOlderDaemon) {
		message += "; this command has the version " + buildVersion()
	}
	if failed.Code == api.CodeBusy && len(failed.Busy) > 0 {
		message += "; watch it with " + advice.Events.Of(failed.Busy[0].Cluster).With("--follow").Inline()
	}
	switch failed.Code {
	case api.CodeInvalid, api.CodeNotFound:
		return &statusError{exitUsage, message}
	case api.CodeBusy, api.CodePlanChanged:
		return &statusError{exitRefused, message}
	default:
		return &statusError{exitFailed, message}
	}
}

// decode converts a part of a daemon's answer, which is plain JSON, to its own type.
func decode[T any](answer any) (value T, err error) {
	raw, err := json.Marshal(answer)
	if err == nil {
		err = json.Unmarshal(raw, &value)
	}
	if err != nil {
		return value, fmt.Errorf("read the daemon's response: %w; the CLI and the daemon may have different versions", err)
	}
	return value, nil
}
