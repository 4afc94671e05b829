package daemon

import (
	"cmp"
	"context"
	"slices"

	"github.com/talos-provision/provision/internal/fault"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Runs returns the active runs of the site, and the newest ended run of each cluster, with the newest
// first. They include runs of earlier daemons.
func (d *Daemon) Runs(context.Context) ([]api.RunInfo, error) {
	jobs := jobsOf[*installOp](d.jobs)
	stored, err := d.opts.Store.Runs()
	if err != nil {
		return nil, err
	}
	infos := make([]api.RunInfo, 0, len(jobs)+len(stored))
	for _, j := range jobs {
		info, err := d.installer.info(j)
		if err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}
	for _, r := range stored {
		at := slices.IndexFunc(infos, func(i api.RunInfo) bool { return i.ID == r.ID })
		if at >= 0 {
			infos[at].Until, infos[at].MaxFailures = r.Until, r.MaxFailures
			continue
		}
		if !r.Daemon || r.Site != d.opts.Site {
			continue
		}
		info, err := d.installer.storedInfo(r)
		if err != nil {
			return nil, err
		}
		infos = append(infos, info)
	}
	slices.SortFunc(infos, func(a, b api.RunInfo) int { return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(a.ID, b.ID)) })
	return infos, nil
}

// storedInfo describes a run of another process, which may be dead or may lead the site now.
func (in *installer) storedInfo(r store.Run) (api.RunInfo, error) {
	info := api.RunInfo{
		ID: r.ID, Cluster: r.Cluster, Started: r.Started, Finished: r.Finished, Site: r.Site, Until: r.Until, MaxFailures: r.MaxFailures,
		Stopped: r.Stopped, Nodes: len(r.Nodes), States: map[string]int{},
	}
	records, err := in.opts.Store.Nodes(r.Cluster)
	if err != nil {
		return info, err
	}
	last := r.Started
	var summary install.Summary
	for _, n := range records {
		if n.Run != r.ID {
			continue
		}
		info.States[n.State]++
		switch state := lifecycle.State(n.State); {
		case state == lifecycle.Failed:
			summary.Failed = append(summary.Failed, n)
		case state == lifecycle.Held:
			summary.Held = append(summary.Held, n)
		case r.Finished.IsZero():
			summary.Unfinished = append(summary.Unfinished, n)
		default:
			summary.Done = append(summary.Done, n)
		}
		if n.Since.After(last) {
			last = n.Since
		}
	}
	if r.Stopped && r.Finished.IsZero() {
		info.Finished = last // no daemon continues the run
	}
	if !info.Finished.IsZero() {
		info.Summary = summaryOf(r.ID, summary)
	}
	return info, nil
}

// info describes a run of this process.
func (in *installer) info(j typedJob[*installOp]) (api.RunInfo, error) {
	info := api.RunInfo{
		ID: j.past.ID, Cluster: j.past.Cluster, Started: j.past.Started, Site: in.opts.Site, By: j.past.By, After: j.after,
		Nodes: len(j.nodes), States: map[string]int{},
	}
	if j.active() {
		records, err := in.opts.Store.Nodes(j.past.Cluster)
		for _, n := range records {
			if n.Run == j.past.ID {
				info.States[n.State]++
			}
		}
		return info, err
	}
	summary := j.adapter.summary
	info.Finished, info.Stopped, info.Summary = j.finished, j.adapter.stopped.Load(), summaryOf(j.past.ID, summary)
	info.Error = fault.Text(j.err)
	for _, n := range slices.Concat(summary.Done, summary.Failed, summary.Held, summary.Unfinished) {
		info.States[n.State]++
	}
	return info, nil
}

// summaryOf copies a summary. Its lists are never nil, because JSON would have null for them.
func summaryOf(run string, s install.Summary) *api.RunSummary {
	list := func(nodes []store.Node) []store.Node { return append([]store.Node{}, nodes...) }
	return &api.RunSummary{
		Run: run, Done: list(s.Done), Failed: list(s.Failed), Held: list(s.Held), Unfinished: list(s.Unfinished),
		Skipped: append([]api.PlanNode{}, s.Skipped...),
	}
}
