package components

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

// holdsVIP is false if that is unknown. The upgrade then takes the same course as talosctl's.
func (r *Runner) holdsVIP(ctx context.Context, host string) bool {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	holds, err := r.o.Nodes.HoldsVIP(ctx, host)
	return holds && err == nil
}

// vipFindings announces handOverVIP in a plan.
func vipFindings(s survey, m machine, stop release.Version) []finding.Finding {
	restarts := m.lags(talos.APIServer, stop) || m.lags(talos.Scheduler, stop)
	if !m.holdsVIP || !restarts || !hasHeir(s.Survey, m.Name) {
		return nil
	}
	return []finding.Finding{finding.Find(finding.CodeVIPMoves, m.Name, "it holds the VIP: before its API server restarts, its kubelet is restarted to move the VIP to another control plane")}
}

// handOverVIP moves the VIP to another control plane. Talos would leave it on a node whose API server restarts, and the
// cluster's endpoint would be down meanwhile.
func (n node) handOverVIP(ctx context.Context, w *rollout.Work) error {
	if !n.r.holdsVIP(ctx, n.record.Host) {
		return nil
	}
	seen, err := n.r.Survey(ctx)
	if err != nil || !hasHeir(seen, n.record.Node) {
		return err
	}
	if err := w.Step(ctx, "restarting its kubelet to move the VIP to another control plane"); err != nil {
		return err
	}
	if err := n.r.o.Nodes.MoveVIP(ctx, n.record.Host); err != nil {
		if err := w.Step(ctx, fmt.Sprintf("cannot move the VIP (%v): the Kubernetes API is unreachable there while the API server restarts", err)); err != nil {
			return err
		}
	}
	// A kubelet that starts with the new pod would kill the old API server without its grace period.
	return n.retry(ctx, rollout.VerdictComponent, n.checkRestart)
}

// hasHeir reports whether another control plane than the holder has a ready API server.
func hasHeir(s rollout.Survey, holder string) bool {
	return slices.ContainsFunc(s.Machines, func(m rollout.Machine) bool {
		return m.Name != holder && m.Running.Reached && m.Running.Role == rollout.ControlPlane && !slices.Contains(m.Running.UnreadyPods, talos.APIServer)
	})
}

func (n node) checkRestart(ctx context.Context) error {
	switch seen := n.r.o.Talos.Inspect(ctx, n.record.Host); {
	case !seen.Reached:
		return fmt.Errorf("it is unreachable after the kubelet restart: %w", seen.Err)
	case !seen.KubeletUp:
		return errors.New("its kubelet is not healthy after the restart that moved the VIP")
	}
	return nil
}
