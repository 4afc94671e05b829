package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

// BackupCommand returns `provision cluster backup`, which takes, lists and verifies etcd snapshots.
func BackupCommand(a *session.App) *cobra.Command {
	return session.Group(&cobra.Command{
		Use:   "backup",
		Short: "Take, list and verify etcd snapshots",
		Long: `Snapshots are encrypted with age, to a key that is derived from the cluster's etcd CA, and
stored beside the state. The section backup of provision.yaml names other keys, a directory
or an S3 bucket. The daemon takes them on a schedule, and a rollout before a control plane.
See ` + wording.ManualURL("backups.md"),
		Example: `  provision cluster backup take k8s-prod`,
	}, backupTakeCommand(a), backupListCommand(a), backupVerifyCommand(a), backupKeyCommand(a))
}

func backupTakeCommand(a *session.App) *cobra.Command {
	var withoutQuorum bool
	c := &cobra.Command{
		Use:   "take",
		Short: "Take an etcd snapshot now",
		Long: `take stores a snapshot from a control plane that is part of the etcd quorum, and
removes the cluster's own snapshots beyond backup.keep. One taken under an etcd alarm is
marked, and never displaces a clean one.

Exit status: 0 stored; 1 failed, and the newest good snapshot remains; 2 usage,
configuration or inventory error; 130 interrupted.`,
		Example: `  provision cluster backup take k8s-prod`,
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if c, err := a.LoadConfig(); err == nil && c.Client.Server == "" { // under sudo, it would otherwise belong to root
				system.CreateOwned(session.LocalFolder(&c), 0o700)
			}
			return withBackups(cmd.Context(), a, "taking an etcd snapshot of", func(ctx context.Context, d session.Daemon) error {
				take := d.TakeSnapshot
				if withoutQuorum {
					take = d.TakeSnapshotWithoutQuorum
				}
				taken, err := take(ctx, a.Flags.Cluster)
				if err != nil {
					return err
				}
				if a.PrintsData() {
					return a.PrintJSON(taken)
				}
				for _, warning := range taken.Warnings {
					session.Say(a.ErrOut, "warning: %s\n", warning)
				}
				return session.Tell(a.Out, "stored %s (%s)\n", taken.Location, sizeOfSnapshot(taken.Snapshot))
			})
		},
	}
	c.Flags().BoolVar(&withoutQuorum, "without-quorum", false, "after quorum loss, save the surviving member that is furthest ahead of the latest snapshot")
	return c
}

func backupListCommand(a *session.App) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the stored etcd snapshots, newest first",
		Long: `list shows the complete snapshots of a cluster, including those in upgrade.snapshots and
under former names. A generation starts when the Raft index decreases, as after a restore.
The ownership is unknown if the name has no cluster ID, or one that the state does not know.
No node has to be reachable.

Exit status: 0 done; 1 the storage cannot be read; 2 usage, configuration or inventory error.`,
		Example: `  provision cluster backup list k8s-prod
  provision cluster backup list k8s-prod -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withBackups(cmd.Context(), a, "listing the etcd snapshots of", func(ctx context.Context, d session.Daemon) error {
				all, err := d.Snapshots(ctx, a.Flags.Cluster)
				switch {
				case err != nil:
					return err
				case a.PrintsData():
					return a.PrintJSON(all)
				case len(all) == 0:
					return session.Tell(a.ErrOut, "%s has no snapshots: %s takes one\n", a.Flags.Cluster, advice.BackupTake.Of(a.Flags.Cluster).Inline())
				}
				return session.TableOf(a.Out, []string{"NAME", "TAKEN", "SIZE", "GENERATION", "ENCRYPTED", "OWNERSHIP", "ALARM"}, all, snapshotRow)
			})
		},
	}
}

func sizeOfSnapshot(s api.Snapshot) string { return humanize.IBytes(uint64(max(s.Size, 0))) }

func snapshotRow(s api.Snapshot) []string {
	if !s.Encrypted {
		return []string{s.Name, humanize.Time(s.Taken), sizeOfSnapshot(s), "-", "no", s.Ownership, cmp.Or(s.Alarm, "-")}
	}
	return []string{s.Name, humanize.Time(s.Taken), sizeOfSnapshot(s), strconv.Itoa(s.Generation), "yes", s.Ownership, cmp.Or(s.Alarm, "-")}
}

func backupVerifyCommand(a *session.App) *cobra.Command {
	var request api.VerifyRequest
	var keyFile string
	c := &cobra.Command{
		Use:   "verify",
		Short: "Check that an etcd snapshot can be restored",
		Long: `verify decrypts a whole snapshot, checks etcd's checksum, and compares the Kubernetes CA in
it with that of the control planes. It takes every file that restore takes. The daemon gets
an unprotected age key for this request, and neither stores nor logs it. SSH keys, passphrases
and plugins stay with this command, which sends only the key of the one file.

Exit status: 0 intact, and from this cluster (checked if a control plane responds);
1 corrupt, wrong key, or from another cluster; 2 usage, configuration or inventory error;
130 interrupted.`,
		Example: `  provision cluster backup verify k8s-prod
  provision cluster backup verify k8s-prod --identity ~/backup-key.txt
  provision cluster backup verify k8s-prod --snapshot ./etcd.snap.zst.age --identity id_ed25519`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			keys, err := readIdentities(cmd.Context(), a, keyFile)
			if err != nil {
				return err
			}
			request.Name = snapshotLocation(request.Name)
			return verifySnapshot(cmd.Context(), a, keys, request)
		},
	}
	c.Flags().StringVar(&request.Name, "snapshot", "", "`name` of a backup, or a snapshot file on the daemon (default: the one that a restore would use)")
	addSkipHashCheck(c, &request.SkipHashCheck)
	addIdentity(c, &keyFile)
	return c
}

func verifySnapshot(ctx context.Context, a *session.App, keys *agekeys.Unlocker, request api.VerifyRequest) (err error) {
	var verified api.VerifiedSnapshot
	unlocking(ctx, a, keys, func(identities api.Identities) (locked []api.AgeHeader) { // no progress line may cross a prompt
		request.Identities = identities
		err = withBackups(ctx, a, "verifying an etcd snapshot of", func(ctx context.Context, d session.Daemon) (err error) {
			verified, err = d.VerifySnapshot(ctx, a.Flags.Cluster, request)
			if refusal, is := errors.AsType[*api.Error](err); is {
				locked = refusal.Locked
			}
			return err
		})
		return locked
	})
	state := "is intact"
	if verified.HashSkipped {
		state = "has all its pages, but no checksum"
	}
	switch {
	case err != nil:
		return err
	case a.PrintsData():
		return a.PrintJSON(verified)
	case !verified.OwnerChecked:
		return session.Tell(a.Out, "%s %s; whether it belongs to %s was not checked, because no control plane responds\n", verified.Location, state, a.Flags.Cluster)
	}
	return session.Tell(a.Out, "%s %s, and belongs to %s\n", verified.Location, state, a.Flags.Cluster)
}

// withBackups calls command with the daemon. If that takes a while, it says what it is doing to the cluster.
func withBackups(ctx context.Context, a *session.App, doing string, command func(context.Context, session.Daemon) error) error {
	s, err := a.OpenForCluster(ctx)
	if err != nil {
		return err
	}
	return s.WithDaemon(ctx, session.Need{Duty: daemon.Plans, Read: func() error { return s.ReadNodes("") }}, func(ctx context.Context, d session.Daemon) error {
		defer session.InBackground(ctx, func(ctx context.Context) {
			began := time.Now()
			for pause := 2 * time.Second; clock.Sleep(ctx, pause) == nil; pause = session.Silence {
				session.Say(a.ErrOut, "%s %s (%s) ...\n", doing, a.Flags.Cluster, wording.Span(time.Since(began)))
			}
		})()
		return command(ctx, d)
	})
}
