package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/backup"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/approval"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// restoreStep is one step of a restore. It does no harm to repeat it (I8).
type restoreStep struct {
	state lifecycle.State
	what  string
	do    func(context.Context) error
}

// steps returns the steps that are left.
func (r *Restore) steps() (steps []restoreStep) {
	old := planesThat(r.planes, r.wipes)
	unsaved := r.unsaved()
	to := "the backups"
	if repository, err := r.remainsRepository(); err == nil {
		to = repository.Location()
	}
	all, first := r.taking(), r.first().Node.Name
	for _, step := range []struct {
		due bool
		restoreStep
	}{
		{len(unsaved) > 0, restoreStep{lifecycle.Pending, "save the old database of " + planeNames(unsaved) + " to " + to + ", and read it back", r.saveRemains}},
		{len(old) > 0, restoreStep{lifecycle.Rebooting, "wipe etcd's data on " + planeNames(old) + ", with a reboot", r.wipe}},
		{r.record.First == "", restoreStep{lifecycle.Rebooting, "wait until etcd has no data on " + planeNames(all), r.awaitEmpty}},
		{!r.recovered(), restoreStep{lifecycle.Upgrading, "recover etcd from the snapshot on " + first, r.recoverFirst}},
		{true, restoreStep{lifecycle.Verifying, "wait until etcd has the members " + planeNames(all), r.awaitMembers}},
		{true, restoreStep{lifecycle.Verifying, "disarm etcd's alarms, if it has any", r.awaitNoAlarm}},
		{true, restoreStep{lifecycle.Verifying, "wait for the Kubernetes control plane", r.awaitKubernetes}},
		{true, restoreStep{lifecycle.Verifying, "verify a write through the Kubernetes API", r.verifyWrite}},
		{len(r.runningWorkers()) > 0, restoreStep{lifecycle.Verifying, "restart the kubelet of each worker, which stops the pods that the snapshot lacks", r.restartKubelets}},
	} {
		if step.due {
			steps = append(steps, step.restoreStep)
		}
	}
	return append(steps, r.repairSteps()...)
}

// saveRemains stores each database in the format of a snapshot, so that another restore can go back to it.
func (r *Restore) saveRemains(ctx context.Context) error {
	remains, err := r.remains()
	if err != nil {
		return err
	}
	for _, p := range r.unsaved() {
		client, name := r.cluster.Talos(p.Node), p.Node.Name
		copies := []func(context.Context, string, io.Writer) error{client.EtcdDatabase}
		if p.Running.Etcd.State == "Running" { // its file may change during a copy
			copies = slices.Insert(copies, 0, client.EtcdSnapshot)
		}
		var location string
		for _, copyTo := range copies {
			location, err = remains.Save(ctx, name, func(w io.Writer) error { return copyTo(ctx, p.Host, w) })
			if err == nil || errors.Is(err, backup.ErrStorage) {
				break
			}
		}
		if err != nil {
			return fmt.Errorf("%s: %w; nothing was wiped, and --no-save continues without a copy", name, err)
		}
		r.record.Saved[name] = location
		if err := errors.Join(r.save(), r.tell(lifecycle.Pending, "the old database of "+name+" is in "+location)); err != nil {
			return err
		}
	}
	return nil
}

// wipe asks for all permits first, and then gives all orders at once. Otherwise a node could come back while the others
// still have a quorum, and join the old cluster.
func (r *Restore) wipe(ctx context.Context) error {
	planes, err := r.resurvey(ctx)
	if err != nil {
		return err
	}
	var permits []preflight.Permit
	for i, p := range planes {
		if !r.wipes(p) {
			continue
		}
		if !r.wipes(r.planes[i]) {
			return fmt.Errorf("etcd has data on %s now, which it did not have in the plan", p.Node.Name)
		}
		permit, err := r.permit(ctx, p, preflight.Restore, r.consent(r.planes[i]))
		if err != nil {
			return err
		}
		permits, r.record.Wiped[p.Node.Name] = append(permits, permit), p.Running.BootID
	}
	if len(permits) == 0 {
		return nil
	}
	first := !r.begun
	if err := r.commit(ctx); err != nil {
		return err
	}
	refused, err := r.orderWipes(ctx, permits)
	if err == nil || !first {
		return err
	}
	for _, name := range refused {
		delete(r.record.Wiped, name)
	}
	if len(r.record.Wiped) == 0 {
		return errors.Join(err, r.discard())
	}
	return errors.Join(err, r.save())
}

// orderWipes returns the control planes that have certainly not accepted their order.
func (r *Restore) orderWipes(ctx context.Context, permits []preflight.Permit) (refused []string, _ error) {
	errs := make([]error, len(permits))
	var orders sync.WaitGroup
	for i, permit := range permits {
		client := r.cluster.Talos(permit.Machine().Node)
		orders.Go(func() {
			if err := permit.WipeEtcd(ctx, client); !errors.Is(err, talos.ErrOutcomeUnknown) {
				errs[i] = err
			}
		})
	}
	orders.Wait()
	for i, err := range errs {
		if err != nil {
			refused = append(refused, permits[i].Machine().Node.Name)
		}
	}
	return refused, errors.Join(errs...)
}

// permit asks the preflight, the approved plan and the newest inventory (I15, I18).
func (r *Restore) permit(ctx context.Context, p plane, action preflight.Action, consent preflight.Consent) (preflight.Permit, error) {
	permit, refusals := preflight.Check(p.Machine, action, consent)
	if refusals != nil {
		return permit, fmt.Errorf("%s: %w", p.Node.Name, refusals[0])
	}
	step := approval.Step{Node: p.Node.Name, ID: p.id(), Changes: []approval.Change{record.KindRestore}, Target: r.record.Approved.Target}
	if action == preflight.Restore {
		step.Losses = preflight.ForApproval(preflight.Losses(p.Machine, action))
	}
	var now approval.Now
	if !slices.ContainsFunc(r.newestNodes(ctx), func(n inventory.Node) bool { return n.ID() == p.Node.ID() }) {
		now.Withdrawn = "the inventory no longer has it"
	}
	if refusal := approval.Authorize(r.record.Approved, step, now); refusal != nil {
		return preflight.Permit{}, fmt.Errorf("%s: %w", p.Node.Name, refusal)
	}
	return permit, nil
}

// newestNodes does not reload the handle, whose members must stay those of the plan.
func (r *Restore) newestNodes(ctx context.Context) []inventory.Node {
	current := r.cluster
	if !current.Follows() {
		current = live.New(current.Options)
		current.Reload(ctx)
	}
	tree, _ := current.NewestTree()
	return tree.Nodes
}

// awaitEach waits until no control plane of the restore has anything to wait for, and reports each change of that.
func (r *Restore) awaitEach(ctx context.Context, limit time.Duration, state lifecycle.State, look func(context.Context, plane, talos.Running) (waits string)) error {
	var told string
	var fatal error
	late := r.cluster.Await(ctx, limit, func(ctx context.Context) (string, error) {
		var all []string
		for _, p := range r.taking() {
			waits, running := "does not respond", r.cluster.Talos(p.Node).Inspect(ctx, p.Host)
			if running.Reached {
				waits = look(ctx, p, running)
			}
			if waits != "" {
				all = append(all, p.Node.Name+" "+waits)
			}
		}
		if waits := strings.Join(all, "; "); waits != told && ctx.Err() == nil {
			if told = waits; waits != "" {
				fatal = r.tell(state, waits)
			}
		}
		if fatal != nil {
			told = "" // ends the wait
		}
		return told, ctx.Err()
	})
	return errors.Join(late, fatal)
}

// wipeRounds limits how often a control plane is wiped.
const wipeRounds = 3

// awaitEmpty wipes again if a control plane has rejoined the old etcd, because others were slow to shut down.
func (r *Restore) awaitEmpty(ctx context.Context) error {
	for round := 1; ; round++ {
		filled, err := r.awaitReboots(ctx)
		switch {
		case err != nil:
			return err
		case len(filled) == 0:
			return r.endStale()
		}
		text := "etcd has data again on " + planeNames(filled)
		if round == wipeRounds {
			return errors.New(text)
		}
		if err := r.tell(lifecycle.Rebooting, text+", which is wiped again"); err != nil {
			return err
		}
		if err := r.wipe(ctx); err != nil {
			return err
		}
	}
}

// awaitReboots returns the control planes that have data when all are up.
func (r *Restore) awaitReboots(ctx context.Context) ([]plane, error) {
	filled := map[string]bool{}
	err := r.awaitEach(ctx, r.RebootTimeout, lifecycle.Rebooting, func(ctx context.Context, p plane, running talos.Running) string {
		client := r.cluster.Talos(p.Node)
		if goesDown(running) || running.BootID == "" || r.wipes(p) && running.BootID == r.record.Wiped[p.Node.Name] {
			return "has not rebooted yet"
		}
		if empty, _ := client.EtcdEmpty(ctx, p.Host); empty { // a booting node may not be able to tell
			return ""
		}
		if filled[p.Node.Name], _ = client.EtcdHasData(ctx, p.Host); filled[p.Node.Name] {
			return ""
		}
		return "is booting"
	})
	return planesThat(r.planes, func(p plane) bool { return filled[p.Node.Name] }), err
}

// recoverFirst uploads the snapshot, proves once more that no other etcd can exist, and bootstraps from it.
func (r *Restore) recoverFirst(ctx context.Context) error {
	first := r.first()
	client := r.cluster.Talos(first.Node)
	// Talos answers the order before it restores. A second upload would truncate the file that it is reading.
	if grace := time.Until(r.record.Recovered.Add(r.Grace)); grace > 0 && r.cluster.Await(ctx, grace, func(ctx context.Context) (string, error) {
		has, err := client.EtcdHasData(ctx, first.Host)
		return map[bool]string{false: "etcd has no data"}[has], err
	}) == nil {
		return nil
	}
	contents, err := r.reader().Read(ctx, r.record.Snapshot, func(from io.Reader) error { return client.EtcdUpload(ctx, first.Host, from) })
	if err != nil {
		return err
	}
	if contents.Sum != r.record.Approved.Target {
		return fmt.Errorf("%s has changed since it was verified", r.record.Snapshot)
	}
	permit, err := r.permitRecovery(ctx, first.Node.Name)
	if err != nil {
		return err
	}
	r.record.First, r.record.Recovered = first.Node.Name, time.Now().UTC()
	if err := r.commit(ctx); err != nil {
		return err
	}
	if err := permit.EtcdRecover(ctx, client); !errors.Is(err, talos.ErrOutcomeUnknown) {
		return err
	}
	return nil
}

func (r *Restore) permitRecovery(ctx context.Context, name string) (preflight.Permit, error) {
	planes, err := r.resurvey(ctx)
	if err != nil {
		return preflight.Permit{}, err
	}
	var first plane
	for _, p := range planesThat(planes, plane.takesPart) {
		if empty, err := r.cluster.Talos(p.Node).EtcdEmpty(ctx, p.Host); !empty {
			return preflight.Permit{}, errors.Join(fmt.Errorf("cannot verify that etcd on %s has no data", p.Node.Name), err)
		}
		if p.Node.Name == name {
			first = p
		}
	}
	first.Etcd.Empty = observation.Yes
	return r.permit(ctx, first, preflight.Bootstrap, preflight.Consent{})
}

// awaitMembers also waits until each member follows the same leader.
func (r *Restore) awaitMembers(ctx context.Context) error {
	first := r.first()
	err := r.awaitEach(ctx, r.RebootTimeout, lifecycle.Verifying, func(ctx context.Context, p plane, running talos.Running) string {
		if len(running.Crashes) > 0 && running.Crashes[0].Service == "etcd" {
			return "cannot start etcd: " + running.Crashes[0].Message
		}
		if running.Etcd.State != "Running" {
			return "has not started etcd yet"
		}
		own, err := r.cluster.Talos(p.Node).EtcdStatus(ctx, p.Host)
		if err != nil || own.Leader == 0 || own.Learner {
			return "is not a voting member yet"
		}
		if p.Node.Name == first.Node.Name {
			r.disarmCorruptEarly(ctx)
		}
		members, _ := r.cluster.Talos(first.Node).EtcdMembers(ctx, first.Host) // it is asked again
		if !slices.ContainsFunc(members, func(m talos.Member) bool { return m.ID == own.MemberID && !m.Learner }) {
			return "is not a voting member yet"
		}
		return ""
	})
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w; see `talosctl logs etcd`, or %s", err, r.startOver())
	}
	return err
}

// awaitKubernetes does not wait for Ready, which depends on the CNI and on what the snapshot has of it.
func (r *Restore) awaitKubernetes(ctx context.Context) error {
	var alarm error
	err := r.awaitEach(ctx, r.VerifyTimeout, lifecycle.Verifying, func(ctx context.Context, _ plane, running talos.Running) (waits string) {
		switch {
		case !running.KubeletUp, running.Err != nil, len(running.UnreadyPods) > 0:
			waits = "has static pods that are not ready"
		case !running.Kubernetes.Registered && !running.Kubernetes.Unregistered:
			waits = "has not reached the Kubernetes API yet"
		}
		if waits != "" && alarm == nil { // the first write of an API server may raise one, and it then never gets ready
			alarm = onlyReturned(r.clearAlarms(ctx))
		}
		if alarm != nil {
			return ""
		}
		return waits
	})
	return cmp.Or(alarm, err)
}
