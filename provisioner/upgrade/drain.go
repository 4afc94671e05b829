package upgrade

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/clock"
)

// cordon prevents new pods on the node.
func cordon(ctx context.Context, n *node) (transition, error) {
	if n.record.KubernetesName == "" {
		return transition{State: Cordoned, Message: "it is neither cordoned nor drained"}, nil
	}
	err := n.enterStep(ctx, stepCordoning, "cordoning "+n.record.KubernetesName, func(r *Record) { r.Cordoned = true })
	if err != nil {
		return transition{}, err
	}
	var ours bool
	err = n.retryKubernetes(ctx, func(ctx context.Context) (err error) {
		ours, err = n.r.o.Kubernetes.Cordon(ctx, n.record.KubernetesName, n.record.Run, n.record.fill(n.r.o.Software.kind().Cordon))
		return err
	})
	if err != nil {
		return transition{}, Failure(VerdictCordon, "cordon %s: %w", n.record.KubernetesName, err)
	}
	message := "cordoned"
	if !ours {
		message = "somebody else cordoned it, so it will stay cordoned"
	}
	return transition{State: Cordoned, Message: message, Change: func(r *Record) { r.Cordoned = ours }}, nil
}

// drain evicts the pods before anything is installed. If the drain failed after the installation, the node would
// run one version and boot another (home-operations/tuppr#575).
func drain(ctx context.Context, n *node) (transition, error) {
	if n.record.KubernetesName == "" {
		return transition{State: Drained, Message: "the drain was skipped"}, nil
	}
	if err := n.enterStep(ctx, stepDraining, "draining "+n.record.KubernetesName+until(time.Now().Add(n.r.o.Timeouts.Drain)), nil); err != nil {
		return transition{}, err
	}
	deadline := time.Now().Add(n.r.o.Timeouts.Drain)
	for {
		var last string
		err := n.r.o.Kubernetes.Drain(ctx, n.record.KubernetesName, time.Until(deadline), func(line string) {
			last = line
			n.r.o.Line(n.record.Node, line)
		})
		if err == nil {
			return n.awaitDetached(ctx, deadline)
		}
		if last != "" {
			err = fmt.Errorf("%w (its last message was %q)", err, last)
		}
		// The API may be unavailable for a moment, and must not shorten the time that the pods have.
		if time.Until(deadline) <= n.r.o.Timeouts.Poll {
			return transition{}, Failure(VerdictDrain, "drain %s: %w", n.record.KubernetesName, err)
		}
		if err := clock.Sleep(ctx, n.r.o.Timeouts.Poll); err != nil {
			return transition{}, err
		}
	}
}

// awaitDetached waits until the volumes of the evicted pods are detached. If the node rebooted earlier, no other
// node could attach them (siderolabs/talos#13643).
func (n *node) awaitDetached(ctx context.Context, deadline time.Time) (transition, error) {
	lastMessage := ""
	for {
		volumes, err := n.attached(ctx)
		message := "its pods are gone; waiting until these volumes are detached: " + strings.Join(volumes, ", ")
		switch {
		case err == nil && len(volumes) == 0:
			return transition{State: Drained, Message: "drained"}, nil
		case errors.Is(err, ErrVolumesHidden):
			return transition{State: Drained, Message: "drained; we do not know whether its volumes are detached: " + err.Error()}, nil
		case time.Now().After(deadline) && err != nil:
			return transition{}, Failure(VerdictDrain, "drain %s: its pods are gone, but we do not know whether their volumes are detached: %w", n.record.KubernetesName, err)
		case time.Now().After(deadline):
			return transition{}, Failure(VerdictDrain, "drain %s: its pods are gone, but these volumes are still attached: %s", n.record.KubernetesName, strings.Join(volumes, ", "))
		case err == nil && message != lastMessage:
			lastMessage = message
			if err := n.enterStep(ctx, stepDraining, message, nil); err != nil {
				return transition{}, err
			}
		}
		if err := clock.Sleep(ctx, n.r.o.Timeouts.Poll); err != nil {
			return transition{}, err
		}
	}
}

func (n *node) attached(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
	defer cancel()
	return n.r.o.Kubernetes.Attached(ctx, n.record.KubernetesName)
}

// retryKubernetes repeats a call to the Kubernetes API until it succeeds, at most for the time of a gate. The API
// server may have just restarted.
func (n *node) retryKubernetes(ctx context.Context, do func(context.Context) error) error {
	deadline := time.Now().Add(n.r.o.Timeouts.Gate)
	for {
		err := func() error {
			ctx, cancel := context.WithTimeout(ctx, n.r.o.Timeouts.Call)
			defer cancel()
			return do(ctx)
		}()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		if err := clock.Sleep(ctx, n.r.o.Timeouts.Poll); err != nil {
			return err
		}
	}
}
