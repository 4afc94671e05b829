package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
)

// ErrPull is part of the error of a run whose images could not be pulled. No further node was touched.
var ErrPull = errors.New("an image cannot be pulled")

// Pull is an image that a node pulls in advance, and the function that orders it.
type Pull struct {
	Node, Host, Image string
	By                func(ctx context.Context, host, image string, progress func(string)) error
}

// pullAhead makes nodes pull images, except those that they have pulled for this process already.
func (r *Runner) pullAhead(ctx context.Context, pulls []Pull) error {
	var (
		mu     sync.Mutex
		failed = map[string]*pullFailure{}
		group  errgroup.Group
	)
	group.SetLimit(r.o.Parallel)
	left := slices.DeleteFunc(slices.Clone(pulls), func(p Pull) bool { return r.pulled[p.Host+" "+p.Image] })
	if err := r.announcePulls(ctx, left); err != nil {
		return err
	}
	for _, p := range left {
		group.Go(func() error {
			err := r.pull(ctx, p)
			mu.Lock()
			defer mu.Unlock()
			r.pulled[p.Host+" "+p.Image] = err == nil
			if err != nil {
				f := cmp.Or(failed[p.Image], &pullFailure{err: err})
				f.nodes = append(f.nodes, p.Node)
				failed[p.Image] = f
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
	if ctx.Err() != nil {
		return fmt.Errorf("cluster %s: interrupted: %w", r.o.Cluster, ctx.Err())
	}
	err := r.describePulls(failed)
	if err == nil {
		return nil
	}
	// Otherwise the last event would say that the pull goes on.
	ended := store.Event{Run: r.runID(), Cluster: r.o.Cluster, State: string(lifecycle.Pending), Message: kinds.PullFailed}
	return errors.Join(err, r.publish(ctx, ended))
}

// pullFailure has the nodes that cannot pull one image, and the first of their errors.
type pullFailure struct {
	nodes []string
	err   error
}

// describePulls names each image once, however many nodes lack it.
func (r *Runner) describePulls(failed map[string]*pullFailure) error {
	if len(failed) == 0 {
		return nil
	}
	errs := make([]error, 0, len(failed))
	for _, image := range slices.Sorted(maps.Keys(failed)) {
		f := failed[image]
		subject := wording.FoldNames(slices.Sorted(slices.Values(f.nodes)))
		if !strings.Contains(f.err.Error(), image) {
			subject += ": " + image
		}
		errs = append(errs, fmt.Errorf("%s: %w", subject, f.err))
	}
	err := fmt.Errorf("cluster %s: %w: %w: %w", r.o.Cluster, ErrParked, ErrPull, errors.Join(errs...))
	if errors.Is(err, talos.ErrImageNotFound) { // it has its own hint
		return err
	}
	hint := "check the version and the registry"
	if r.o.Software == SoftwareTalos {
		hint = "check the version, the schematic and the registry"
	}
	return fmt.Errorf("%w; %s", err, hint)
}

// announcePulls publishes one event for each image, because a pull may take minutes in which no node changes its state.
func (r *Runner) announcePulls(ctx context.Context, pulls []Pull) error {
	nodes := map[string][]string{}
	for _, p := range pulls {
		nodes[p.Image] = append(nodes[p.Image], p.Node)
	}
	rounds := (len(pulls) + r.o.Parallel - 1) / r.o.Parallel // each pull has its own timeout
	deadline := time.Now().Add(time.Duration(rounds) * r.o.Timeouts.Pull)
	for _, image := range slices.Sorted(maps.Keys(nodes)) {
		message := "pulling " + image + " on " + wording.FoldNames(nodes[image]) + until(deadline)
		if err := r.publish(ctx, store.Event{Run: r.runID(), Cluster: r.o.Cluster, State: string(lifecycle.Pending), Message: message}); err != nil {
			return err
		}
	}
	return nil
}

func (r *Runner) pull(ctx context.Context, p Pull) error {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Pull)
	defer cancel()
	err := p.By(ctx, p.Host, p.Image, func(line string) { r.o.Line(p.Node, line) })
	if errors.Is(err, talos.ErrNotSupported) {
		return nil
	}
	return err
}

// images returns the installers of all stops.
func (n PlanNode) images(registry string) []string {
	images := make([]string, 0, len(n.Stops))
	for i, stop := range n.Stops {
		if i == 0 {
			images = append(images, n.Image)
			continue
		}
		images = append(images, factoryImage(cmp.Or(n.machine.Registry, registry), n.TargetSchematic, n.machine.SecureBoot, stop).String())
	}
	return images
}
