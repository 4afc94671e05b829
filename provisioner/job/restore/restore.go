// Package restore restores the etcd of a cluster from a snapshot.
package restore

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/backup/agekeys"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Options configure a Restore.
type Options struct {
	Request api.RestoreRequest
	// By names the operator.
	By string
	// Backups is nil if the cluster has none.
	Backups *backup.Repository
	// The timeouts are those of the section upgrade of provision.yaml.
	RebootTimeout, VerifyTimeout, Grace time.Duration
}

// Restore replaces the etcd of a cluster by one with the data of a snapshot. It is no kind of rollout: those keep a
// healthy cluster up node by node, and a restore needs all control planes to be without data at the same time.
type Restore struct {
	Options
	id      string
	cluster *live.Cluster
	keys    *agekeys.Keyring
	// record has the flags and the progress. begun is true once this process has stored it.
	record clusters.Restore
	begun  bool
	// continuesRecovery is true if an earlier process has ordered the recovery.
	continuesRecovery bool
	// suspend may be nil.
	suspend   Suspend
	unsuspend func() error
	// planes are the control planes as the plan has observed them.
	planes []plane
	// planned is true if that plan had no refusal.
	planned bool
	// snapshotNotes are about rotations, about alarms, and about newer snapshots that it could not check.
	snapshotNotes []string
	// bundle is nil if the cluster has no secrets bundle, or if bundleErr says why it cannot be read.
	bundle    *rotation.Bundle
	bundleErr error
	// disarmed is true once this process has disarmed etcd's alarms.
	disarmed bool
	// staleKubelets has the workers whose kubelet could not be restarted, by name.
	staleKubelets map[string]bool
	// connect returns a client of the Kubernetes API.
	connect func(context.Context) (kubernetesAPI, error)
}

// New checks the request against the inventory. It contacts nothing.
func New(cluster *live.Cluster, o Options) (*Restore, error) {
	r := &Restore{Options: o, id: lifecycle.NewRunID(time.Now()), cluster: cluster, unsuspend: func() error { return nil }}
	r.connect = func(ctx context.Context) (kubernetesAPI, error) { return cluster.Kubernetes(ctx) }
	if len(o.Request.SaveRecipients) > 0 {
		if _, err := agekeys.ParseRecipients("--save-recipient", o.Request.SaveRecipients); err != nil {
			return nil, api.Invalid(err, "")
		}
	}
	nodes := cluster.Nodes()
	if len(nodes) == 0 {
		return nil, api.NotFound("the inventory has no cluster %s", cluster.Name)
	}
	if err := cluster.CheckAccess(nodes...); err != nil {
		return nil, api.Invalid(err, "")
	}
	return r, nil
}

// RunID identifies the restore in events.
func (r *Restore) RunID() string { return r.id }

// Follow makes the restore check the newest inventory before each wipe (I18).
func (r *Restore) Follow(newest func() source.Generation) { r.cluster.Follow(newest) }

// The codes of a restore's own refusals.
const (
	codeSnapshotUnusable = "snapshot-unusable"
	codeSnapshotForeign  = "snapshot-foreign"
	codeQuorum           = "quorum"
	codeUnfinished       = "restore-unfinished"
)

// Plan verifies the snapshot and observes the control planes. It changes nothing.
func (r *Restore) Plan(ctx context.Context) (plan api.RestorePlan, err error) {
	ctx, end := memo.Share(ctx)
	defer end()
	r.planned, r.keys = false, backup.NewKeyring(r.cluster, string(r.Request.Identities))
	if r.record, err = clusters.LoadRestore(r.cluster.Registry(), r.Request.Cluster); err != nil {
		return plan, err
	}
	r.mergeFlags()
	r.bundle, r.bundleErr = backup.BundleOf(r.cluster)
	r.continuesRecovery = r.record.First != ""
	if err := r.cluster.Identify(ctx, nil); err != nil {
		return plan, err
	}
	if r.planes, err = r.survey(ctx); err != nil {
		return plan, err
	}
	plan = api.RestorePlan{Cluster: r.Request.Cluster, Continues: r.record.Run, Steps: []string{}}
	refusals, err := r.refusals(ctx, r.planes)
	if err != nil {
		return plan, err
	}
	snapshot, unusable, err := r.verifySnapshot(ctx)
	if err != nil {
		return plan, err
	}
	r.record.Snapshot, r.record.Approved.Target, r.record.Approved.Machines = snapshot.Location, snapshot.Checksum, nil
	unreadable, err := r.checkRemainsKey()
	if err != nil {
		return plan, err
	}
	if len(unusable) > 0 { // the right key usually ends both, so --no-save must not be offered yet
		unreadable = nil
	}
	plan.Snapshot, plan.Accepted, plan.Locked = snapshot, r.acceptedRisks(snapshot), LockedHeaders(r.keys)
	plan.Refusals = append([]api.Obstacle{}, slices.Concat(unusable, refusals, unreadable)...)
	digest := sha256.New()
	for _, p := range r.planes {
		shown := api.RestorePlane{Node: p.Node.Name, State: string(p.state)}
		var losses []preflight.Loss
		if r.wipes(p) {
			losses = preflight.Losses(p.Machine, preflight.Restore)
			_, _ = fmt.Fprintf(digest, "%q", p.Running.SystemVolume)
		}
		for _, loss := range losses {
			shown.Destroys = append(shown.Destroys, loss.String())
		}
		if p.takesPart() {
			r.record.Approved.Machines = append(r.record.Approved.Machines, approval.Machine{
				Node: p.Node.Name, ID: p.id(), Changes: []approval.Change{record.KindRestore}, Losses: preflight.ForApproval(losses),
			})
		}
		plan.ControlPlanes = append(plan.ControlPlanes, shown)
		_, _ = fmt.Fprintf(digest, "%q %v %q", shown.Node, p.takesPart(), shown.Destroys)
	}
	if len(plan.Refusals) > 0 {
		return plan, nil
	}
	for _, step := range r.steps() {
		plan.Steps = append(plan.Steps, step.what)
	}
	_, _ = fmt.Fprintf(digest, "%q %q %v", plan.Cluster, snapshot.Checksum, r.record.NoSave)
	_, _ = io.WriteString(digest, strings.Join(slices.Concat(r.Request.SaveRecipients, r.record.Rotated), "\n"))
	plan.Notes, plan.Digest = slices.Concat(r.notes(), r.snapshotNotes, r.bundleNotes()), hex.EncodeToString(digest.Sum(nil)[:16])
	r.planned = true
	return plan, nil
}

// mergeFlags adds the flags of the request to those of an unfinished restore.
func (r *Restore) mergeFlags() {
	union := func(a, b []string) []string { return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b)))) }
	record := &r.record
	record.Lost, record.Volumes = union(record.Lost, r.Request.Lost), union(record.Volumes, preflight.ParseVolumes(r.Request.WipeVolumes))
	record.NoSave = record.NoSave || r.Request.NoSave
	if r.Request.AcceptDataLoss {
		record.Approved.Accepted = []approval.Risk{approval.DataLoss}
	}
}

// wipes reports whether a control plane still has the old data.
func (r *Restore) wipes(p plane) bool { return p.state == planeHasData && r.record.First == "" }

// first returns the control plane that recovers, or the zero plane if none takes part.
func (r *Restore) first() plane {
	parts := r.taking()
	if len(parts) == 0 {
		return plane{}
	}
	return parts[max(slices.IndexFunc(parts, func(p plane) bool { return p.Node.Name == r.record.First }), 0)]
}

// recovered reports whether an earlier process has restored the snapshot already.
func (r *Restore) recovered() bool {
	first := r.first()
	return first.state == planeHasData && first.Node.Name == r.record.First
}

func (r *Restore) taking() []plane { return planesThat(r.planes, plane.takesPart) }

func (r *Restore) notes() (notes []string) {
	if off := planesThat(r.planes, func(p plane) bool { return p.state == planeOff && p.Stale() == nil }); len(off) > 0 && r.record.Run == "" {
		notes = append(notes, "Powered off: "+planeNames(off)+". If the disks are intact, power on instead: etcd may regain its quorum without any loss.")
	}
	if missed := r.missed(); len(missed) > 0 {
		notes = append(notes, "Stale after the restore: "+planeNames(missed)+". Each must stay powered off until it is reinstalled.")
	}
	if slices.ContainsFunc(r.planes, func(p plane) bool { return r.wipes(p) && preflight.EtcdVolume(p.Machine)[0].Name != "ETCD" }) {
		notes = append(notes, "Without an ETCD partition, Talos can only wipe all of EPHEMERAL, with its images and logs.")
	}
	if waiting := planesThat(r.planes, func(p plane) bool { return p.state == planeMaintenance }); len(waiting) > 0 {
		notes = append(notes, fmt.Sprintf("In maintenance mode: %s. Run %s after the restore.", planeNames(waiting), advice.Install.Of(r.Request.Cluster).Inline()))
	}
	return notes
}

// Execute carries out the last result of Plan, which the caller has found to be the confirmed one. The process may be killed at
// any moment, and another Restore continues.
func (r *Restore) Execute(ctx context.Context) error {
	if !r.planned {
		return live.Refused("the restore has no plan that allows it, and nothing was touched")
	}
	release, err := r.cluster.Claim(ctx, "restore of "+r.cluster.Name)
	if err != nil {
		return err
	}
	defer func() { _ = release(context.WithoutCancel(ctx)) }() // a claim also ends by itself
	continues := r.record.Run != ""
	r.record.Run = r.id
	if err = r.cluster.NoteInstalled(r.id); err == nil && continues {
		err = r.commit(ctx)
	}
	if err != nil {
		return err
	}
	for _, step := range r.steps() {
		if err := r.tell(step.state, step.what); err != nil {
			return err
		}
		if err := step.do(ctx); err != nil {
			return r.failed(ctx, fmt.Errorf("%s: %w", step.what, err))
		}
	}
	if err := clusters.EndRestore(r.cluster.Registry(), r.cluster.Name); err != nil {
		return err
	}
	return r.tell(lifecycle.Ready, "etcd is restored from "+r.record.Snapshot)
}

func (r *Restore) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	event := r.event(lifecycle.Failed, "the etcd restore failed")
	event.Error, event.Hint = err.Error(), fmt.Sprintf("fix that, and continue with %s", advice.Restore.Of(r.Request.Cluster).Inline())
	if !r.begun {
		event.Hint = "nothing was changed, and the restore has ended: fix that, and run the same command again"
	}
	if alarm, returned := errors.AsType[*alarmError](err); returned { // the record would lock out the remedy
		if ending := clusters.EndRestore(r.cluster.Registry(), r.cluster.Name); ending != nil {
			err = errors.Join(err, ending)
		} else {
			event.Hint = "the restore has ended: " + alarm.remedy()
		}
	}
	return errors.Join(err, r.cluster.Announce(event))
}

func (r *Restore) event(state lifecycle.State, message string) store.Event {
	return store.Event{Time: time.Now().UTC(), Run: r.id, Cluster: r.Request.Cluster, State: string(state), Message: message}
}

func (r *Restore) tell(state lifecycle.State, message string) error {
	return r.cluster.Announce(r.event(state, message))
}

func obstacle[C ~string](code C, node, text, hint string) api.Obstacle {
	o := api.Obstacle{Code: string(code), Text: text, Hint: hint}
	if node != "" {
		o.Nodes, o.Text = []string{node}, node+": "+text
	}
	return o
}

func planeNames(planes []plane) string {
	names := make([]string, 0, len(planes))
	for _, p := range planes {
		names = append(names, p.Node.Name)
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

func planesThat(planes []plane, match func(plane) bool) []plane {
	return slices.DeleteFunc(slices.Clone(planes), func(p plane) bool { return !match(p) })
}
