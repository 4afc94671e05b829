package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/backup/unpack"
	"github.com/talos-provision/provision/provisioner/talos/etcdsnapshot"
)

const codeSnapshotAmbiguous, codeSnapshotKeyDropped = "snapshot-ambiguous", "snapshot-key-dropped"

// verifySnapshot reads the whole snapshot, unless it has been restored already.
func (r *Restore) verifySnapshot(ctx context.Context) (snapshot api.RestoreSnapshot, refusals []api.Obstacle, err error) {
	r.snapshotNotes = nil
	stored := api.RestoreSnapshot{Location: r.record.Snapshot, Checksum: r.record.Approved.Target}
	if r.recovered() && cmp.Or(r.Request.Snapshot, stored.Location) == stored.Location {
		return stored, nil, nil
	}
	if snapshot, err = r.findSnapshot(ctx, cmp.Or(r.Request.Snapshot, stored.Location)); err != nil {
		return snapshot, nil, err
	}
	refuse := func(code string, reason error, hint string) (api.RestoreSnapshot, []api.Obstacle, error) {
		return snapshot, []api.Obstacle{obstacle(code, "", fmt.Sprintf("%s: %v", filepath.Base(snapshot.Location), reason), hint)}, ctx.Err()
	}
	another := fmt.Sprintf("choose another from %s with --snapshot NAME", advice.BackupList.Of(r.Request.Cluster).Inline())
	contents, err := r.inspectSnapshot(ctx, snapshot.Location)
	if errors.Is(err, unpack.ErrWrongKey) || errors.Is(err, unpack.ErrUnsupported) || errors.Is(err, etcdsnapshot.ErrNoChecksum) { // each has its remedy
		return refuse(codeSnapshotUnusable, err, "")
	} else if err != nil {
		return refuse(codeSnapshotUnusable, err, another)
	}
	snapshot.Size, snapshot.Checksum, snapshot.HashSkipped = contents.Size, contents.Sum, contents.HashSkipped
	if stored.Checksum != "" && stored.Checksum != contents.Sum {
		return refuse(codeUnfinished, fmt.Errorf("the unfinished restore %s uses %s", r.record.Run, stored.Location), "continue it without --snapshot, or "+r.startOver())
	}
	if stored.Checksum != "" { // it was proven then, and all control planes may be rebooting now
		return snapshot, nil, nil
	}
	switch err := backup.CheckOwner(ctx, r.cluster, snapshot.Location, contents); {
	case errors.Is(err, backup.ErrForeign):
		return refuse(codeSnapshotForeign, err, another)
	case err != nil:
		return refuse(codeSnapshotForeign, err, "bring a control plane back, so that the snapshot can be compared with it")
	}
	switch err := r.reviewRotations(ctx, snapshot.Location, contents); {
	case errors.Is(err, backup.ErrKeyDropped):
		return refuse(codeSnapshotKeyDropped, err, another+"; or put that encryptionKey back into the secrets bundle from the repository's history, and give the control planes that config")
	case err != nil:
		return refuse(codeSnapshotUnusable, err, "bring a control plane back, so that the snapshot can be compared with it")
	}
	r.noteAlarms(ctx, snapshot)
	if r.Request.Snapshot == "" && stored.Location == "" {
		if offer := r.offerSurvivor(ctx); offer != "" {
			r.snapshotNotes = append(r.snapshotNotes, offer+".")
		}
		refusals, err = r.checkNewerSnapshots(ctx, snapshot)
	}
	return snapshot, refusals, err
}

// offerSurvivor says how to restore the data of a control plane that is ahead of the backups, or returns "".
func (r *Restore) offerSurvivor(ctx context.Context) string {
	if r.Backups == nil {
		return ""
	}
	withData := planesThat(r.planes, r.wipes)
	nodes := make([]inventory.Node, 0, len(withData))
	for _, p := range withData {
		nodes = append(nodes, p.Node)
	}
	if survivor, found := (backup.Etcd{Cluster: r.cluster, Repository: r.Backups}).FindSurvivor(ctx, nodes); found {
		return survivor.Offer()
	}
	return ""
}

// noteAlarms says if the chosen snapshot was taken under an alarm, or if the default passes over a newer one that was.
func (r *Restore) noteAlarms(ctx context.Context, chosen api.RestoreSnapshot) {
	if r.Backups == nil {
		return
	}
	all, _ := r.Backups.List(ctx) // a file can be restored while the storage is down
	i := slices.IndexFunc(all, func(s backup.Snapshot) bool { return s.Location == chosen.Location })
	if i < 0 {
		return
	}
	if s := all[i]; s.Alarm != "" {
		r.snapshotNotes = append(r.snapshotNotes, fmt.Sprintf("%s was taken under the etcd alarm %s, which the restore disarms.", s.Name, s.Alarm))
	}
	newer := slices.IndexFunc(all[:i], func(s backup.Snapshot) bool { return s.Alarm != "" && s.Ownership == all[i].Ownership })
	if newer >= 0 && r.Request.Snapshot == "" {
		s := all[newer]
		r.snapshotNotes = append(r.snapshotNotes, fmt.Sprintf("A newer snapshot was taken under the etcd alarm %s. To restore it instead, pass --snapshot %s", s.Alarm, s.Name))
	}
}

// checkNewerSnapshots refuses a default that is stale, because another state backs the cluster up under another ID. Only the
// Kubernetes CA tells those snapshots from another site's.
func (r *Restore) checkNewerSnapshots(ctx context.Context, chosen api.RestoreSnapshot) ([]api.Obstacle, error) {
	newer, err := r.Backups.NewerUnknown(ctx, chosen.Taken)
	if err != nil {
		return nil, err
	}
	for _, s := range newer {
		contents, err := r.inspectSnapshot(ctx, s.Location)
		if err == nil {
			err = backup.CheckOwner(ctx, r.cluster, s.Location, contents)
		}
		switch {
		case err == nil && s.OtherMachines:
			text := fmt.Sprintf("%s is newer than %s, but was taken on other control planes", s.Name, filepath.Base(chosen.Location))
			hint := fmt.Sprintf("if those were a restore drill's, pass --snapshot %s; if you have replaced them, pass --snapshot %s", filepath.Base(chosen.Location), s.Name)
			return []api.Obstacle{obstacle(codeSnapshotAmbiguous, "", text, hint)}, nil
		case err == nil:
			text := fmt.Sprintf("%s is newer than %s, and also has this cluster's Kubernetes CA", s.Name, filepath.Base(chosen.Location))
			return []api.Obstacle{obstacle(codeSnapshotAmbiguous, "", text, "choose one, such as with --snapshot "+s.Name)}, nil
		case !errors.Is(err, backup.ErrForeign):
			r.snapshotNotes = append(r.snapshotNotes, fmt.Sprintf("%s is newer and may be this cluster's, but cannot be checked: %v", s.Name, err))
		}
	}
	return nil, ctx.Err()
}

// reader accepts a database without a checksum also if a restore continues, because its plan has pinned the content.
func (r *Restore) reader() backup.Reader {
	return backup.Reader{Backups: r.Backups, Keys: r.keys, SkipHashCheck: r.Request.SkipHashCheck || r.record.Approved.Target != ""}
}

func (r *Restore) inspectSnapshot(ctx context.Context, location string) (etcdsnapshot.Contents, error) {
	return r.reader().Read(ctx, location, etcdsnapshot.Discard)
}

func (r *Restore) findSnapshot(ctx context.Context, name string) (api.RestoreSnapshot, error) {
	found, err := r.reader().Find(ctx, name)
	switch {
	case err == nil:
		return api.RestoreSnapshot{Location: found.Location, Taken: found.Taken}, nil
	case errors.Is(err, backup.ErrNotFound):
		hint := fmt.Sprintf("specify a file, or a backup from %s, with --snapshot", advice.BackupList.Of(r.Request.Cluster).Inline())
		if name == "" {
			hint = cmp.Or(r.offerSurvivor(ctx), hint)
		}
		return api.RestoreSnapshot{}, api.Invalid(err, hint)
	}
	return api.RestoreSnapshot{}, err
}
