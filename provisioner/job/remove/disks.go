package remove

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/job/diskwipe"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// dataDisks are the data disks that a removal wipes, by its steps.
type dataDisks struct {
	all preflight.DataWipe
	// before are wiped after the drain, inReset by the reset, and after in maintenance mode. Only the first and the last are verified.
	before, inReset, after preflight.DataWipe
}

func checkDataDisks(r api.RemovalRequest) error {
	if r.WipeDataDisks == "" {
		return nil
	}
	if r.Dead {
		return api.Invalid(errors.New("--wipe-data-disks needs a reachable node, and --dead an unreachable one"), "use only one of them")
	}
	if _, err := preflight.ParseMethod("wipe-data-disks", r.WipeDataDisks); err != nil {
		return api.Invalid(err, "")
	}
	return nil
}

// lookAtDataDisks reads the disks of a machine, if the request wipes them.
func (r *Removal) lookAtDataDisks(ctx context.Context, m *observation.Machine) (d dataDisks) {
	if r.WipeDataDisks == "" {
		return d
	}
	r.readDisks(ctx, m)
	d.all = preflight.AllDataDisks(m, r.action(), talos.WipeMethod(r.WipeDataDisks))
	switch {
	case !r.ToMaintenance:
		d.before, d.inReset = d.all.Split(m)
	case m.System == observation.Configured: // otherwise Talos would activate their LVM volumes again as it boots
		d.inReset, d.after = d.all, d.all
	default:
		d.after = d.all
	}
	return d
}

// resetClause completes the step of the reset.
func (d dataDisks) resetClause() string {
	switch {
	case len(d.inReset.Disks) == 0:
		return ""
	case len(d.after.Disks) > 0:
		return "; that also releases its data disks"
	}
	return "; that also wipes " + diskwipe.Describe(d.inReset) + ", which nothing can verify afterwards"
}

func (r *Removal) diskNotes(s situation) (notes []finding.Finding) {
	all := s.disks.all
	texts := append(all.Warnings(s.Machine), diskwipe.Caveat(all))
	if r.WipeDataDisks != "" && s.Usage != nil && len(all.Disks)+len(all.Skipped) == 0 {
		texts = append(texts, "it has no data disk")
	}
	for _, skipped := range all.Skipped {
		texts = append(texts, skipped.String())
	}
	if r.WipeDataDisks == "" && !r.ToMaintenance {
		texts = append(texts, describeKeptData(s.Machine))
	}
	if all.Method == talos.WipeZeroes {
		texts = append(texts, diskwipe.SystemDiskCaveat)
	}
	for _, text := range texts {
		if text != "" {
			notes = append(notes, finding.Finding{Code: "data-disks", Blocks: finding.ScopeNote, Node: r.node.Name, Text: text})
		}
	}
	return notes
}

// describeKeptData names the disks that a plain removal leaves as they are, or returns "".
func describeKeptData(m *observation.Machine) string {
	lost := preflight.Losses(m, preflight.Remove)
	var kept []string
	for _, v := range m.Volumes {
		isLost := slices.ContainsFunc(lost, func(l preflight.Loss) bool { return l.Disk == v.Disk && l.Whole })
		if !isLost && v.Disk != m.SystemDisk && v.Disk != "" && !slices.Contains(kept, v.Disk) {
			kept = append(kept, v.Disk)
		}
	}
	if len(kept) == 0 {
		return ""
	}
	return "the data on " + strings.Join(kept, ", ") + " stays, and cannot be wiped once the machine is off: --wipe-data-disks wipes it"
}

// notePending lists every disk in the history as not wiped until its wipe begins, because the removal may end before.
func (r *Removal) notePending(all preflight.DataWipe) error {
	disks := slices.Clone(all.Skipped)
	for _, d := range all.Disks {
		disks = append(disks, r.describePending(r.id, d, api.RemovalCommand(r.RemovalRequest)))
	}
	if len(disks) == 0 {
		return nil
	}
	return r.live.State.NoteSkipped(r.node.Cluster, r.id, r.node.Name, disks)
}

func (r *Removal) describePending(run string, d store.DataDisk, command string) store.SkippedDisk {
	return store.SkippedDisk{Node: r.node.Name, Disk: d, Reason: "was to be wiped by the removal " + run + ", which has not confirmed that", Command: command}
}

// findLeftDisks returns what an unfinished removal of the node has not wiped, so that a forgotten flag does not go unnoticed (I21).
func (r *Removal) findLeftDisks() ([]store.SkippedDisk, error) {
	history, err := r.live.State.History(r.node.Cluster)
	i := slices.IndexFunc(history, func(p store.Past) bool {
		return p.ID != r.id && p.Kind == string(rollout.SoftwareRemoval) && p.Target == r.node.Name && (p.Wiped != nil || p.Outcome == store.PastDone)
	})
	if i < 0 || history[i].Outcome == store.PastDone {
		return nil, err
	}
	left, again := history[i].Wiped.Skipped, r.RemovalRequest
	for _, w := range history[i].Wiped.Disks {
		if again.WipeDataDisks = w.Method; !w.Verified {
			left = append(left, r.describePending(history[i].ID, w.Disk, api.RemovalCommand(again)))
		}
	}
	return left, nil
}

// wipeStep returns the step that wipes some data disks in place.
func (r *Removal) wipeStep(disks preflight.DataWipe) removalStep {
	return removalStep{"wipe " + diskwipe.Describe(disks), func(ctx context.Context, s situation) error {
		if err := s.work.MayDestroy(disks.Losses()); err != nil {
			return err
		}
		err := r.wipeInPlace(ctx, s.Host, r.consent(s, disks))
		without := r.RemovalRequest
		without.WipeDataDisks = ""
		if hint := diskwipe.AdviseWithout(err, kinds.GiveUpCommand(r.node.Cluster, r.id), api.RemovalCommand(without)); hint != "" {
			return fmt.Errorf("%w; %s", err, hint)
		}
		return err
	}}
}

// orderReset gives the order of a reset, together with the data disks that only it can wipe. The caller waits for its effect.
func (r *Removal) orderReset(ctx context.Context, s situation, plain func(preflight.Permit) error) error {
	var disks preflight.DataWipe
	if len(s.disks.inReset.Disks) > 0 {
		disks, plain = s.disks.inReset, func(permit preflight.Permit) error { return r.wipeInReset(ctx, permit) }
	}
	permit, err := r.permit(ctx, s, nil, disks)
	if err != nil {
		return err
	}
	if err := plain(permit); !errors.Is(err, talos.ErrOutcomeUnknown) {
		return err
	}
	return nil
}

// strandedNotes names the claims that a removal does not destroy, and that no pod can use afterwards.
func (r *Removal) strandedNotes(s situation) []finding.Finding {
	names := preflight.ListStranded(s.Machine, r.action(), r.consent(s, s.disks.all))
	if len(names) == 0 {
		return nil
	}

	return []finding.Finding{{
		Code: finding.CodeDowntime, Blocks: finding.ScopeNote, Node: r.node.Name,
		Text: "the only copy of these claims stays on its disks, so their pods stay Pending: " + strings.Join(names, ", "),
		Hint: "bring the machine back under the same name, or delete the claims and restore their data",
	}}
}
