package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/source"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/safety/preflight"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Plan says what a run would do, and keeps the plan for Start.
func (d *Daemon) Plan(ctx context.Context, r api.RunRequest) (api.PlanAnswer, error) {
	var g source.Generation
	op := &installOp{makePlan: func(ctx context.Context) (plan install.Plan, err error) {
		plan, g, err = d.installer.planInstall(ctx, r)
		return plan, err
	}}
	busy, err := d.runner.preview(ctx, r.Cluster, op)
	switch {
	case err != nil:
		return api.PlanAnswer{}, err
	case busy != nil: // with a digest of its own, so that it confirms nothing after the other job has ended (I16)
		blocked := op.plan.Blocked(busy.Message, busy.Hint)
		return api.PlanAnswer{Digest: blocked.Digest(), Plan: blocked.Show()}, nil //nolint:nilerr // the plan reports it
	}
	return api.PlanAnswer{Digest: d.plans.keepPlan(op.plan, g), Plan: op.plan.Show()}, nil
}

// planInstall returns a plan, and the generation that it is made from.
func (in *installer) planInstall(ctx context.Context, r api.RunRequest) (plan install.Plan, g source.Generation, err error) {
	l, err := in.leadership.leader()
	if err != nil {
		return plan, g, err
	}
	settings := in.settings.get()
	g = in.inventory.newestGeneration()
	request, err := newRequest(g.Tree, settings, r)
	if err != nil {
		return plan, g, err
	}
	spared, err := in.spareReinstalled(ctx, l, g, request)
	if err != nil {
		return plan, g, err
	}
	if request.Orders, err = in.open.findOrders(g, request); err != nil {
		return plan, g, err
	}
	request.Looking, request.Daemon, request.WithoutSecrets = &install.Looking{}, !in.own, in.onlyPlans
	defer in.plans.trackPlanning(r.Cluster, request.Looking)()
	plan, err = l.controller.Plan(ctx, request)
	explainSpared(plan, spared)
	return plan, g, err
}

// newRequest checks what a person typed, and finds the nodes.
func newRequest(tree *inventory.Tree, settings Settings, r api.RunRequest) (install.Request, error) {
	if r.Bootstrap || r.Steps != "" {
		return stepsRequest(tree, r)
	}
	until, err := api.ParseGoal(r.Until)
	if err != nil {
		return install.Request{}, api.Invalid(fmt.Errorf("until: %w", err), "")
	}
	limit, err := lifecycle.ParseShare(r.MaxFailures)
	if err != nil {
		return install.Request{}, api.Invalid(fmt.Errorf("max-failures: %w", err), "")
	}
	if r.MaxFailures == "" {
		limit = settings.MaxFailures
	}
	drain, err := time.ParseDuration(cmp.Or(r.DrainTimeout, "0"))
	if err != nil || drain < 0 {
		return install.Request{}, api.Invalid(fmt.Errorf("drain-timeout: %q is not a valid duration: use a value such as 15m", r.DrainTimeout), "")
	}
	method, err := dataWipeOf(r)
	if err != nil {
		return install.Request{}, api.Invalid(err, "")
	}
	selected, err := selectNodes(tree, r, r.Nodes)
	if err != nil {
		return install.Request{}, err
	}
	reinstall := map[string]bool{}
	if r.Reinstall != "" {
		named, err := selectNodes(tree, r, r.Reinstall)
		if err != nil {
			return install.Request{}, err
		}
		for _, n := range named {
			reinstall[n.ID()] = true
		}
	}
	return install.Request{
		Cluster: r.Cluster, Selected: selected, Reinstall: reinstall, Until: until, MaxFailures: limit,
		AcceptDataLoss: r.AcceptDataLoss, WipeVolumes: preflight.ParseVolumes(r.WipeVolumes), AllAtOnce: r.AllAtOnce, OutsideWindow: r.OutsideWindow,
		NoDrain: r.NoDrain, EvictBarePods: r.EvictBarePods, DrainTimeout: drain, WipeDataDisks: method, AcceptDegradedStorage: r.AcceptDegradedStorage,
	}, nil
}

// dataWipeOf returns the method with which a request wipes data disks, or "".
func dataWipeOf(r api.RunRequest) (talos.WipeMethod, error) {
	switch {
	case r.WipeDataDisks == "":
		return "", nil
	case r.Reinstall == "":
		return "", errors.New("--wipe-data-disks only applies to reinstalled nodes: name them with --reinstall, or use `provision wipe`")
	}
	return preflight.ParseMethod("wipe-data-disks", r.WipeDataDisks)
}

// stepsRequest checks a request for bootstrap steps.
func stepsRequest(tree *inventory.Tree, r api.RunRequest) (install.Request, error) {
	request := install.Request{Cluster: r.Cluster, Bootstrap: true, Steps: strings.FieldsFunc(r.Steps, func(c rune) bool { return c == ',' })}
	if r != (api.RunRequest{Cluster: r.Cluster, Bootstrap: true, Steps: r.Steps, Digest: r.Digest}) {
		return request, api.Invalid(errors.New("a request for bootstrap steps needs cluster and bootstrap, and accepts no other field except steps"), "")
	}
	nodes, err := selectNodes(tree, r, "")
	if err != nil {
		return request, err
	}
	if len(nodes) == 0 || len(nodes[0].Bootstrap) == 0 {
		return request, api.Invalid(fmt.Errorf("%s has no bootstrap steps: list them under `bootstrap` in its _defaults.yaml", r.Cluster), "")
	}
	names := make([]string, 0, len(nodes[0].Bootstrap))
	for _, s := range nodes[0].Bootstrap {
		names = append(names, s.Name)
	}
	for _, name := range request.Steps {
		if !slices.Contains(names, name) {
			return request, api.Invalid(fmt.Errorf("%s has no bootstrap step %q: its steps are %s", r.Cluster, name, strings.Join(names, ", ")), "")
		}
	}
	return request, nil
}

func selectNodes(tree *inventory.Tree, r api.RunRequest, hostlist string) ([]inventory.Node, error) {
	s := inventory.Selection{Cluster: r.Cluster, Selector: r.Selector}
	if hostlist != "" {
		s.Nodes = []string{hostlist}
	}
	if r.Exclude != "" {
		s.Exclude = []string{r.Exclude}
	}
	nodes, err := tree.Select(s)
	if err != nil {
		return nil, api.Invalid(err, "")
	}
	return nodes, nil
}
