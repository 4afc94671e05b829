package dashboard

import (
	"context"
	"errors"
	"net/http"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/status/condition"
)

// isResumable leaves the jobs that write to disks to the command line, whose plan lists what is lost.
func isResumable(c api.Condition) bool {
	if len(c.Blockers) == 0 {
		return false
	}
	next := c.Blockers[0]
	writesDisks := next.Code == api.BlockerInstallStopped || next.Code == api.BlockerRemoval || next.Reason == record.KindWipe
	return next.Step.Runs(advice.Resume) && !writesDisks
}

// resumePlan is what the button would do.
type resumePlan struct {
	Cluster   string
	Inventory api.InventoryInfo
	Steps     []string
	Rollouts  []api.Rollout
	// Digest changes with the commit, the suspensions and the plan of the rollout.
	Digest string

	api.Resumption
}

func (s *site) planResume(ctx context.Context, name string) (p resumePlan, err error) {
	p.Cluster = name
	if p.Inventory, err = s.opts.Control.FetchInventory(ctx); err != nil {
		return p, err
	}
	if err := condition.RefuseRejected(p.Inventory); err != nil {
		return p, err
	}
	if p.Resumption, err = s.opts.Control.PlanResume(ctx, name); err != nil {
		return p, err
	}
	if p.Install != nil || p.Removal != nil || p.Wipe != nil || p.Restore != nil {
		return p, api.Invalid(errors.New("the unfinished job wipes disks"), "run `"+kinds.ResumeCommand(name)+"`")
	}
	suspensions, err := s.opts.Control.Suspensions(ctx)
	if err != nil {
		return p, err
	}
	for _, one := range suspensions {
		if one.Cluster == name {
			p.Steps = append(p.Steps, "Lift this suspension: "+one.Text())
		}
	}
	if p.Withdrawn {
		p.Steps = append(p.Steps, "End the last rollout, because the inventory no longer asks for it.")
	}
	if p.cleansUp() {
		p.Steps = append(p.Steps, "Uncordon the healthy nodes that provision has cordoned.")
	}
	p.Digest = record.Fingerprint(append([]string{p.Inventory.Generation}, p.Steps...)...)
	if p.Rollout == nil {
		return p, nil
	}
	summary, digest, err := s.opts.Control.SummarizeUpgrade(ctx, *p.Rollout)
	p.Rollouts, p.Rollout.Digest = []api.Rollout{summary}, digest
	p.Digest += digest
	return p, err
}

func (p resumePlan) cleansUp() bool { return p.Rollout == nil && !p.Continues }

// resumePage shows the plan. It has no live parts, because a plan asks every node.
func (s *site) resumePage(r *http.Request, v Viewer) (page, error) {
	if !v.MayAct {
		return page{}, errReadOnly()
	}
	name := r.PathValue("cluster")
	shown := page{title: "Resume " + name, section: "fleet", template: "resume"}
	if r.Context().Value(captureKey{}) != nil {
		return shown, nil
	}
	plan, err := s.planResume(r.Context(), name)
	if err != nil {
		return page{}, err
	}
	compared, err := s.opts.Control.Compare(r.Context(), name, api.NodeSelection{})
	for _, next := range compared.Rollouts {
		isContinued := plan.Rollout != nil && plan.Rollouts[0].Kind == next.Kind
		if next.Automatic && !isContinued {
			plan.Rollouts = append(plan.Rollouts, next)
		}
	}
	shown.data = plan
	return shown, err
}

func (s *site) resume(r *http.Request, _ Viewer) (string, error) {
	ctx, name := r.Context(), r.PathValue("cluster")
	plan, err := s.planResume(ctx, name)
	if err != nil {
		return "", err
	}
	if plan.Digest != r.PostForm.Get("digest") {
		return clusterURL(name) + "/resume?done=changed", nil
	}
	if plan.cleansUp() {
		_, err = s.opts.Control.CleanUp(ctx, name)
	}
	if err == nil {
		_, err = s.opts.Control.Resume(ctx, name)
	}
	if err == nil && plan.Rollout != nil {
		_, err = s.opts.Control.StartUpgrade(ctx, *plan.Rollout)
	}
	return clusterURL(name) + "?done=resumed", err
}
