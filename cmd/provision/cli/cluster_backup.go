package cli

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
)

func clusterBackupCommand(a *app) *cobra.Command {
	return group(&cobra.Command{
		Use:   "backup",
		Short: "Take, list and verify etcd snapshots",
		Long: `Snapshots are encrypted with age, to a key that is derived from the cluster's etcd CA, and
stored beside the state. The section backup of provision.yaml names other keys, a directory
or an S3 bucket. The daemon takes them on a schedule, and a rollout before a control plane.
See ` + wording.ManualURL("backups.md"),
		Example: `  provision cluster backup take k8s-prod`,
	}, backupTakeCommand(a), backupListCommand(a), backupVerifyCommand(a), backupKeyCommand(a))
}

func backupTakeCommand(a *app) *cobra.Command {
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
			if c, err := a.loadConfig(); err == nil && c.Client.Server == "" { // under sudo, it would otherwise belong to root
				system.CreateOwned(localFolder(&c), 0o700)
			}
			return a.withBackups(cmd.Context(), "taking an etcd snapshot of", func(ctx context.Context, d daemonClient) error {
				take := d.TakeSnapshot
				if withoutQuorum {
					take = d.TakeSnapshotWithoutQuorum
				}
				taken, err := take(ctx, a.flags.cluster)
				if err != nil {
					return err
				}
				if a.printsData() {
					return a.printJSON(taken)
				}
				for _, warning := range taken.Warnings {
					say(a.errOut, "warning: %s\n", warning)
				}
				return tell(a.out, "stored %s (%s)\n", taken.Location, sizeOfSnapshot(taken.Snapshot))
			})
		},
	}
	c.Flags().BoolVar(&withoutQuorum, "without-quorum", false, "after quorum loss, save the surviving member that is furthest ahead of the latest snapshot")
	return c
}

func backupListCommand(a *app) *cobra.Command {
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
			return a.withBackups(cmd.Context(), "listing the etcd snapshots of", func(ctx context.Context, d daemonClient) error {
				all, err := d.Snapshots(ctx, a.flags.cluster)
				switch {
				case err != nil:
					return err
				case a.printsData():
					return a.printJSON(all)
				case len(all) == 0:
					return tell(a.errOut, "%s has no snapshots: %s takes one\n", a.flags.cluster, advice.BackupTake.Of(a.flags.cluster).Inline())
				}
				return tableOf(a.out, []string{"NAME", "TAKEN", "SIZE", "GENERATION", "ENCRYPTED", "OWNERSHIP", "ALARM"}, all, snapshotRow)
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

func backupVerifyCommand(a *app) *cobra.Command {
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
			keys, err := a.readIdentities(cmd.Context(), keyFile)
			if err != nil {
				return err
			}
			request.Name = snapshotLocation(request.Name)
			return a.verifySnapshot(cmd.Context(), keys, request)
		},
	}
	c.Flags().StringVar(&request.Name, "snapshot", "", "`name` of a backup, or a snapshot file on the daemon (default: the one that a restore would use)")
	addSkipHashCheck(c, &request.SkipHashCheck)
	addIdentity(c, &keyFile)
	return c
}

func (a *app) verifySnapshot(ctx context.Context, keys *agekeys.Unlocker, request api.VerifyRequest) (err error) {
	var verified api.VerifiedSnapshot
	a.unlocking(ctx, keys, func(identities api.Identities) (locked []api.AgeHeader) { // no progress line may cross a prompt
		request.Identities = identities
		err = a.withBackups(ctx, "verifying an etcd snapshot of", func(ctx context.Context, d daemonClient) (err error) {
			verified, err = d.VerifySnapshot(ctx, a.flags.cluster, request)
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
	case a.printsData():
		return a.printJSON(verified)
	case !verified.OwnerChecked:
		return tell(a.out, "%s %s; whether it belongs to %s was not checked, because no control plane responds\n", verified.Location, state, a.flags.cluster)
	}
	return tell(a.out, "%s %s, and belongs to %s\n", verified.Location, state, a.flags.cluster)
}

// withBackups calls command with the daemon. If that takes a while, it says what it is doing to the cluster.
func (a *app) withBackups(ctx context.Context, doing string, command func(context.Context, daemonClient) error) error {
	s, err := a.openForCluster(ctx)
	if err != nil {
		return err
	}
	return s.withDaemon(ctx, need{duty: daemon.Plans, read: func() error { return s.readNodes("") }}, func(ctx context.Context, d daemonClient) error {
		defer inBackground(ctx, func(ctx context.Context) {
			began := time.Now()
			for pause := 2 * time.Second; clock.Sleep(ctx, pause) == nil; pause = silence {
				say(a.errOut, "%s %s (%s) ...\n", doing, a.flags.cluster, wording.Span(time.Since(began)))
			}
		})()
		return command(ctx, d)
	})
}
