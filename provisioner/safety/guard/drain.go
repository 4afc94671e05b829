package guard

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/talos-provision/provision/internal/clock"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// Kubernetes is the part of rollout.Kubernetes that moves pods.
type Kubernetes interface {
	Cordon(ctx context.Context, node, run, reason string) (ours bool, err error)
	Drain(ctx context.Context, node string, timeout time.Duration, progress func(string)) error
	Attached(ctx context.Context, node string) ([]string, error)
	Uncordon(ctx context.Context, node string) error
	// Workloads returns nil if the workloads cannot be read.
	Workloads() workloads.API
}

// Node is a Node object, with the limits for calls about it.
type Node struct {
	API  Kubernetes
	Name string
	// Patience is how long a cordon or an uncordon is repeated, because the API server may have just restarted.
	Patience, Call, Poll time.Duration
	// IgnoresWorkloads means that no workload can make the drain fail, unless it has a budget.
	IgnoresWorkloads bool
	// StartTimeout is as in workloads.Drain.
	StartTimeout time.Duration
	// Returns means that the node comes back, so a volume that does not detach only delays it.
	Returns bool
	// OthersAway reports whether another node is down. It may be nil.
	OthersAway func() bool
}

// Cordon prevents new pods on the node. ours is false if somebody else has cordoned it.
func (n Node) Cordon(ctx context.Context, run, reason string) (ours bool, err error) {
	err = n.retry(ctx, "cordon", func(ctx context.Context) (err error) {
		ours, err = n.API.Cordon(ctx, n.Name, run, reason)
		return err
	})
	return ours, err
}

// Uncordon removes the cordon, if it is ours.
func (n Node) Uncordon(ctx context.Context) error {
	return n.retry(ctx, "uncordon", func(ctx context.Context) error { return n.API.Uncordon(ctx, n.Name) })
}

func (n Node) retry(ctx context.Context, what string, do func(context.Context) error) error {
	err := Retry(ctx, time.Now().Add(n.Patience), n.Poll, func() error {
		ctx, cancel := context.WithTimeout(ctx, n.Call)
		defer cancel()
		return do(ctx)
	})
	if err != nil {
		return fmt.Errorf("%s %s: %w", what, n.Name, err)
	}
	return nil
}

// Drain evicts the pods of the node as their budgets allow, and waits until their volumes are detached. The timeout begins
// again with each progress. tell gets what it waits for, and line the output of the drain. The result is a message about the end.
func (n Node) Drain(ctx context.Context, timeout time.Duration, tell func(string) error, line func(string)) (string, error) {
	limit := workloads.StartDrainClock(timeout)
	if err := tell("draining " + n.Name + Until(limit.Deadline())); err != nil {
		return "", err
	}
	defer n.excuseWhileOthersAway(ctx, limit)()

	counts := map[string]int{}
	for {
		var last string
		var errTell error
		err := n.evict(ctx, limit, func(text string) {
			last = text
			line(text)
			if counts[text]++; counts[text] == 2 && errTell == nil { // only a delayed eviction is repeated
				errTell = tell("draining " + n.Name + ": " + text)
			}
		})
		if errTell != nil {
			return "", errTell
		}
		if err == nil {
			return n.awaitDetached(ctx, limit.Deadline(), tell)
		}
		if last != "" {
			err = fmt.Errorf("%w (its last message was %q)", err, last)
		}
		// The API may be unavailable for a moment, and must not shorten the time that the pods have.
		if time.Until(limit.Deadline()) <= n.Poll {
			return "", err // it names the node
		}
		if err := clock.Sleep(ctx, n.Poll); err != nil {
			return "", err
		}
	}
}

func (n Node) evict(ctx context.Context, limit *workloads.DrainClock, progress func(string)) error {
	api := n.API.Workloads()
	if api == nil {
		return n.API.Drain(ctx, n.Name, time.Until(limit.Deadline()), progress)
	}

	return api.Evict(ctx, n.Name, workloads.Drain{Clock: limit, StartTimeout: n.StartTimeout, Regardless: n.IgnoresWorkloads, Progress: progress})
}

// excuseWhileOthersAway keeps the time of a drain from counting while another node may hold a budget.
func (n Node) excuseWhileOthersAway(ctx context.Context, limit *workloads.DrainClock) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	if n.OthersAway == nil {
		return stop
	}

	go func() {
		for clock.Sleep(ctx, min(n.Poll, limit.Timeout()/2)) == nil {
			if n.OthersAway() {
				limit.Restart()
			}
		}
	}()

	return stop
}

// awaitDetached waits until the volumes of the evicted pods are detached. If the node went down earlier, no other
// node could attach them (siderolabs/talos#13643).
func (n Node) awaitDetached(ctx context.Context, deadline time.Time, tell func(string) error) (string, error) {
	lastMessage := ""
	for {
		volumes, err := n.attached(ctx)
		names := strings.Join(volumes, ", ")
		message := "its pods are gone; waiting until these volumes are detached: " + names + Until(deadline)
		isLate := time.Now().After(deadline)
		switch {
		case err == nil && len(volumes) == 0:
			return wording.Drained, nil
		case errors.Is(err, workloads.ErrVolumesHidden):
			return wording.Drained + "; it is unknown whether its volumes are detached: " + err.Error(), nil
		case err != nil && isLate:
			return "", fmt.Errorf("the pods of %s are gone, but it is unknown whether their volumes are detached: %w", n.Name, err)
		case err != nil:
		case n.Returns && (isLate || lastMessage == "" && n.isOnlyWorker(ctx)):
			return wording.Drained + "; these volumes stay attached, so their pods wait until it is back: " + names, nil
		case isLate:
			return "", fmt.Errorf("the pods of %s are gone, but these volumes are still attached: %s", n.Name, names)
		case message != lastMessage:
			lastMessage = message
			if err := tell(message); err != nil {
				return "", err
			}
		}
		if err := clock.Sleep(ctx, n.Poll); err != nil {
			return "", err
		}
	}
}

// isOnlyWorker means that no other node could attach a volume, or run the controller that detaches it.
func (n Node) isOnlyWorker(ctx context.Context) bool {
	api := n.API.Workloads()

	return api != nil && api.IsOnlyWorker(ctx, n.Name)
}

func (n Node) attached(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, n.Call)
	defer cancel()
	return n.API.Attached(ctx, n.Name)
}
