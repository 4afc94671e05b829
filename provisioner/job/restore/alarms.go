package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/safety/guard"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// etcd keeps its alarms in the database, and a recovery only removes the members from it (saveDB in etcdutl/snapshot). So the
// alarms of a snapshot come back under the IDs of members that no longer exist, and etcd refuses every write.

// alarmError is an alarm that has returned after it was disarmed. Repeating the restore would not help.
type alarmError struct{ cluster, alarm string }

func (e *alarmError) Error() string {
	return fmt.Sprintf("etcd is restored, but refuses writes, because the alarm %s returned after it was disarmed; %s", e.alarm, e.remedy())
}

func (e *alarmError) remedy() string {
	if e.alarm == talos.AlarmNoSpace {
		return fmt.Sprintf("raise cluster.etcd.extraArgs.quota-backend-bytes, and run %s", advice.ConfigApply.Of(e.cluster).Inline())
	}
	return fmt.Sprintf("restore an earlier snapshot with %s", advice.Restore.Of(e.cluster).With("--snapshot", "SNAPSHOT", "--accept-data-loss").Inline())
}

// onlyReturned drops any error but an *alarmError.
func onlyReturned(err error) error {
	if errors.As(err, new(*alarmError)) {
		return err
	}
	return nil
}

// awaitNoAlarm clears the alarms, and retries while etcd does not answer.
func (r *Restore) awaitNoAlarm(ctx context.Context) error { return r.retry(ctx, r.clearAlarms) }

// retry repeats an attempt until it succeeds, an alarm has returned, or VerifyTimeout has passed.
func (r *Restore) retry(ctx context.Context, attempt func(context.Context) error) error {
	return r.cluster.Await(ctx, r.VerifyTimeout, func(ctx context.Context) (string, error) {
		err := attempt(ctx)
		if onlyReturned(err) != nil {
			err = guard.Permanent(err)
		}
		return "", err
	})
}

// clearAlarms disarms etcd's alarms the first time it finds any. After that, it returns an *alarmError for them.
func (r *Restore) clearAlarms(ctx context.Context) error {
	first := r.first()
	client := r.cluster.Talos(first.Node)
	alarms, err := client.EtcdAlarms(ctx, first.Host)
	if err != nil || len(alarms) == 0 {
		return err
	}
	types := make([]string, len(alarms))
	for i, alarm := range alarms {
		types[i] = alarm.Type
	}
	types = slices.Compact(slices.Sorted(slices.Values(types))) // CORRUPT, the graver one, is first
	if r.disarmed {
		return &alarmError{cluster: r.cluster.Name, alarm: types[0]}
	}
	if slices.Contains(types, talos.AlarmNoSpace) {
		if err := r.defragment(ctx); err != nil {
			return err
		}
	}
	if err := client.EtcdDisarm(ctx, first.Host); err != nil {
		return err
	}
	r.disarmed = true
	return r.tell(lifecycle.Verifying, "disarmed the etcd alarm "+strings.Join(types, " and "))
}

// disarmCorruptEarly does not wait for the other members, because under CORRUPT etcd refuses reads too. Without the discovery
// service, a control plane finds the members to join through the Kubernetes API (NewClientFromControlPlaneIPs in Talos).
func (r *Restore) disarmCorruptEarly(ctx context.Context) {
	first := r.first()
	alarms, _ := r.cluster.Talos(first.Node).EtcdAlarms(ctx, first.Host) // the next step reports errors
	if len(alarms) > 0 && !slices.ContainsFunc(alarms, func(a talos.Alarm) bool { return a.Type != talos.AlarmCorrupt }) {
		_ = r.clearAlarms(ctx)
	}
}

func (r *Restore) defragment(ctx context.Context) error {
	for _, p := range r.taking() {
		if err := r.tell(lifecycle.Verifying, "etcd has the alarm "+talos.AlarmNoSpace+": defragmenting "+p.Node.Name); err != nil {
			return err
		}
		if err := r.cluster.Talos(p.Node).EtcdDefragment(ctx, p.Host); err != nil {
			return fmt.Errorf("%s: %w", p.Node.Name, err)
		}
	}
	return nil
}
