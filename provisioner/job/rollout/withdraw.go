package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// This file ends a run without completing it. Nothing here installs or reboots.

// Abandon ends the unfinished run of the cluster. Cordoned nodes stay cordoned, and Result.Cordoned names them.
func (r *Runner) Abandon(ctx context.Context) (Result, error) {
	return r.withLastRun(ctx, "abandon", func(result *Result) error {
		if result.Run == "" || !r.run.Finished.IsZero() {
			*result = Result{Cluster: r.o.Cluster}
			return ErrNothingToContinue
		}
		return r.endEarly(ctx, result, func(run *Run) { run.Stopped = "abandoned" })
	})
}

// Withdraw ends a run whose change the inventory no longer asks for. It returns ErrParked while a node may still reboot
// or roll back by itself, or would boot the withdrawn Talos, because the next rollout would not expect that (I13, I19).
func (r *Runner) Withdraw(ctx context.Context, id string) (Result, error) {
	return r.withLastRun(ctx, "end", func(result *Result) error {
		if result.Run != id {
			return ErrNothingToContinue
		}
		if err := r.requireSettled(ctx, r.run, result.Nodes); err != nil {
			return err
		}
		return r.endEarly(ctx, result, func(run *Run) { run.Withdrawn = true })
	})
}

// ErrReverted is wrapped by the error of Options.Wanted if the inventory has taken back what a node got. The error
// in the record of a node begins with it if that has ended a wait.
var ErrReverted = errors.New("the inventory took the change back before it was confirmed")

// TryModeError says that a node runs the config of an interrupted rollout, which only Talos' timer can roll back.
type TryModeError struct {
	Node  string
	Until time.Time
}

func (e *TryModeError) Error() string {
	return fmt.Sprintf("%s is in try mode until Talos rolls it back; try again after %s", e.Node, e.Until.UTC().Format(time.RFC3339))
}

// requireSettled returns an error unless another rollout can follow a run that is incomplete.
func (r *Runner) requireSettled(ctx context.Context, run Run, records []Record) error {
	members, err := r.o.Members(ctx)
	if err != nil {
		return fmt.Errorf("list the nodes of %s: %w", r.o.Cluster, err)
	}

	for _, n := range records {
		if n.touched() {
			n.Host = r.findHost(ctx, n, members)
		}

		until := r.busyUntil(ctx, n)

		switch {
		case !time.Now().Before(until), r.takeBackTrial(ctx, n):
		case !n.TryEnds.IsZero():
			return fmt.Errorf("%w: %w", ErrParked, &TryModeError{Node: n.Node, Until: until})
		default:
			return fmt.Errorf("%w: %s may be busy with its last order until %s", ErrParked, n.Node, until.UTC().Format(time.RFC3339))
		}

		if err := r.requireNoUnbooted(ctx, run, n); err != nil {
			return err
		}
	}
	return nil
}

// requireNoUnbooted returns ErrParked if a node in its turn has installed Talos, and has not booted it.
func (r *Runner) requireNoUnbooted(ctx context.Context, run Run, n Record) error {
	if !n.touched() || run.Software != SoftwareTalos || !run.Finished.IsZero() {
		return nil
	}
	notes, err := r.installOrders(ctx)
	if err != nil {
		return err
	}
	m := r.surveyNode(ctx, Member{Name: n.Node, Host: n.Host})
	m.Last, m.orderNote = n, notes.find(n.Host, m.Running.BootID)
	if f, refused := m.nextBoot().refusal(r.o.Cluster, n.Node, n.Host, "the inventory's version", release.Version{},
		adviseResume(r.o.Cluster)); refused && m.Running.Reached {
		return fmt.Errorf("%w: %s has installed %s without booting it (%s): %s", ErrParked, n.Node, n.Target, f.Code, f.Hint)
	}
	return nil
}

// busyUntil returns when an interrupted turn has no further effect on its node, or the zero time.
func (r *Runner) busyUntil(ctx context.Context, n Record) time.Time {
	t := r.o.Timeouts
	switch {
	case !n.touched() || n.State == lifecycle.Failed:
	case !n.TryEnds.IsZero():
		return n.TryEnds.Add(t.Grace)
	case n.Disruption != DisruptionReboot || !n.applied() || booted(n, r.inspect(ctx, n.Host)):
	case n.State == lifecycle.Drained:
		return n.Since.Add(t.Install + t.Reboot)
	case n.State == lifecycle.Rebooting:
		return n.Since.Add(t.Reboot)
	}
	return time.Time{}
}

// withLastRun locks the cluster, and calls do with its newest run. The result is empty if it has had none.
func (r *Runner) withLastRun(ctx context.Context, verb string, do func(*Result) error) (result Result, err error) {
	defer r.unlock(context.WithoutCancel(ctx))
	result.Cluster = r.o.Cluster
	if err = r.lock(ctx, r.o.Store); err == nil {
		r.run, _, err = r.o.Store.Run(ctx, r.o.Cluster)
	}
	if err == nil && r.run.ID != "" {
		result.Run, result.Software, result.Target = r.run.ID, r.run.Software, r.run.Target
		result.Nodes, err = r.o.Store.Records(ctx, r.o.Cluster, r.run.ID)
	}
	if err == nil {
		err = do(&result)
	}
	if err != nil {
		return result, fmt.Errorf("%s the rollout of %s: %w", verb, r.o.Cluster, err)
	}
	return result, nil
}

// endEarly runs the hooks that are owed, and stores the end of the run.
func (r *Runner) endEarly(ctx context.Context, result *Result, mark func(*Run)) (err error) {
	if result.Findings, err = r.endHooks(ctx, nil); err != nil {
		return err
	}
	return r.saveRun(ctx, func(run *Run) {
		if mark(run); run.Finished.IsZero() {
			run.Finished = time.Now().UTC()
		}
	})
}

// Uncordon returns the healthy nodes to service that the last run has left behind, and with all also those that any other
// job has cordoned. Result.Nodes are the uncordoned ones, and Result.Findings say why others stay cordoned.
func (r *Runner) Uncordon(ctx context.Context, all bool) (Result, error) {
	return r.withLastRun(ctx, "clean up after", func(result *Result) error {
		records := result.Nodes
		if result.Nodes = nil; result.Run != "" && r.run.Finished.IsZero() {
			return ErrUnfinished
		}
		s, err := r.Survey(ctx)
		if err != nil {
			return err
		}
		_, outdated, err := r.splitReinstalled(ctx, r.run, records)
		if err != nil {
			return err
		}
		for _, m := range s.Machines {
			if record, found := findRecord(records, m); found {
				m.Last = record
			}
			if _, isOutdated := findRecord(outdated, m); isOutdated {
				m.Last.UUID = m.Running.Facts.UUID
			}
			if m.Last.Node != "" && m.Running.Reached && !m.Last.isOtherMachine(m.Running) {
				m.Last.Host = m.Host
			}
			if !all && (!m.Last.isOpen() || slices.Contains(r.run.Excluded, m.Last.Node)) {
				continue
			}
			if err := r.returnToService(ctx, s, m, result); err != nil {
				return err
			}
		}
		return nil
	})
}

// findRecord returns the record of a machine in an ended run. A renamed node is found by its address and UUID (I11). The UUID
// alone would not do, because some vendors give every board the same one.
func findRecord(records []Record, m Machine) (Record, bool) {
	i := slices.IndexFunc(records, func(n Record) bool { return n.Node == m.Name })
	if i < 0 {
		i = slices.IndexFunc(records, func(n Record) bool { return n.Host == m.Host && sameUUID(n.UUID, m.Running.Facts.UUID) })
	}
	if i < 0 {
		return Record{}, false
	}
	return records[i], true
}

// isOpen reports whether a node has a record, and its turn has failed or has not ended.
func (r Record) isOpen() bool { return r.Node != "" && (r.touched() || r.State == lifecycle.Failed) }

func (r *Runner) returnToService(ctx context.Context, s Survey, m Machine, result *Result) error {
	ours := m.Kubernetes != nil && m.Kubernetes.Ours
	if r.run.Software == SoftwareKubernetes && m.Last.State == lifecycle.Verifying && !ours { // no repair can follow, whatever its health
		n := &node{r: r, record: m.Last}
		message := kinds.EndedHalfway + "Kubernetes cannot be downgraded: it keeps " + m.Last.part() + ", so finish the upgrade to that version"
		return n.enter(ctx, transition{State: lifecycle.Pending, Message: message})
	}
	found := s.reasonsToStayCordoned(r.o.Cluster, m)
	if len(found) == 0 && ours {
		found = r.probeCordoned(ctx, m)
	}
	if len(found) > 0 {
		if m.Held == "" && m.Last.Config != "" && m.Last.isUnconfirmed(m.Running) {
			found[0].Hint = "it runs a config that was never confirmed; once that is reverted or fixed, " + advice.ConfigApply.Of(r.o.Cluster).Inline() + " repairs it"
		}
		if ours || m.Last.Cordoned {
			result.Findings = append(result.Findings, found[0].About(r.o.Cluster, m.Host))
		}
		return nil
	}
	n := &node{r: r, record: m.Last}
	if ours {
		for _, locker := range r.o.Locks[len(r.unlocks)-1:] { // the cordon may be that of another controller's rollout
			if err := r.lock(ctx, locker); err != nil {
				return err
			}
		}
		n.record.Node, n.record.KubernetesName, n.record.Cordoned = m.Name, m.Kubernetes.Name, true
		if err := n.uncordon(ctx); err != nil {
			return err
		}
		result.Nodes = append(result.Nodes, n.record)
	}
	return r.closeRecord(ctx, m)
}

// reasonsToStayCordoned returns why a node is not known to be fit for pods (I14).
func (s Survey) reasonsToStayCordoned(cluster string, m Machine) []finding.Finding {
	switch {
	case m.Held != "":
		return []finding.Finding{m.HeldFinding()}
	case m.Last.Cordoned && s.KubernetesErr != nil:
		return []finding.Finding{finding.Find(finding.CodeKubernetesAPI, m.Name, "the Kubernetes API does not respond: %v", s.KubernetesErr)}
	case m.Running.Reached && m.Last.UUID != "" && !sameUUID(m.Last.UUID, m.Running.Facts.UUID):
		return []finding.Finding{finding.Find(finding.CodeWrongMachine, m.Name, "%s", describe(m.Last, VerdictOtherMachine, m.Running))}
	}
	var p planner
	p.Cluster = cluster
	found := slices.Concat(checkPresence(p, m, nil), fromVerdict(verdict.Unconverged(m.subjectIn(cluster), m.blameRollout())...))
	if m.Kubernetes != nil {
		found = append(found, fromVerdict(m.observed().Registration()...)...)
	}
	return append(found, noteUnbooted(planner{}, m, nil)...)
}

// probeCordoned repeats the probes of a node whose turn has not ended. A node that cannot start a pod is Ready all the same.
func (r *Runner) probeCordoned(ctx context.Context, m Machine) []finding.Finding {
	if !m.Last.isOpen() || !m.Last.isUnconfirmed(m.Running) {
		return nil
	}
	n := &node{r: r, record: m.Last}
	n.probes = n.newProbes(ctx)
	if loss := n.findLoss(ctx, m.Host); loss.err != nil {
		return []finding.Finding{finding.Find(finding.CodeNotReady, m.Name, "%s", loss.describeLoss())}
	}
	return nil
}

// closeRecord stores that a healthy node is no longer in a turn. The record stays for as long as the node runs an unconfirmed config.
func (r *Runner) closeRecord(ctx context.Context, m Machine) error {
	n, last := &node{r: r, record: m.Last}, m.Last
	over := last.isOpen() && (last.State != lifecycle.Failed || r.run.Withdrawn)
	if last.Config != "" && last.isUnconfirmed(m.Running) && (r.o.Configs == nil || len(r.o.Configs.Drift(ctx, m.Name, m.Host, m.Running.Version).Keys) > 0) {
		over = false // it is repaired next
	}
	switch {
	case over:
		return n.enter(ctx, transition{State: lifecycle.Pending, Message: kinds.EndedWithout, Change: func(r *Record) { r.Cordoned = false }})
	case last.Cordoned, last.Fallback != "":
		return n.update(ctx, func(r *Record) {
			r.Verdict, r.Error, r.Hint = last.Verdict, last.Error, last.Hint
			r.Cordoned, r.Fallback = false, ""
		})
	}
	return nil
}
