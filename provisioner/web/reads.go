package web

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/provisioner/api"
)

func (s *Server) detail(c *call) (api.NodeDetail, error) {
	d, err := s.control.Detail(c.Context(), c.PathValue("cluster"), c.PathValue("node"))
	d.Events = orEmpty(d.Events)
	return d, err
}

func (s *Server) kernelLog(c *call) ([]string, error) {
	return s.control.KernelLog(c.Context(), c.PathValue("cluster"), c.PathValue("node"))
}

func (s *Server) runs(c *call) ([]api.RunInfo, error) {
	runs, err := s.control.Runs(c.Context())
	runs = slices.Clone(runs) // the Controller may keep the original
	for i := range runs {
		runs[i] = withLists(runs[i])
	}
	return runs, err
}

func (s *Server) run(c *call) (api.RunInfo, error) {
	runs, err := s.runs(c)
	if err != nil {
		return api.RunInfo{}, err
	}
	i := slices.IndexFunc(runs, func(r api.RunInfo) bool { return r.ID == c.PathValue("id") })
	if i < 0 {
		return api.RunInfo{}, api.NotFound("there is no job %q; see the list of jobs", c.PathValue("id"))
	}
	return runs[i], nil
}

func (s *Server) upgrades(c *call) ([]api.UpgradeInfo, error) {
	all, err := s.control.Upgrades(c.Context())
	for i := range all {
		all[i].Nodes = orEmpty(all[i].Nodes)
	}
	return all, err
}

// orEmpty returns an empty list for nil, because clients expect [] in JSON and not null.
func orEmpty[T any](values []T) []T {
	if values == nil {
		return []T{}
	}
	return values
}

// withLists returns the run with empty lists in place of nil.
func withLists(r api.RunInfo) api.RunInfo {
	if r.Summary == nil {
		return r
	}
	s := *r.Summary
	s.Done, s.Failed, s.Held, s.Unfinished = orEmpty(s.Done), orEmpty(s.Failed), orEmpty(s.Held), orEmpty(s.Unfinished)
	s.Skipped = orEmpty(s.Skipped)
	r.Summary = &s
	return r
}

// health makes the handler of a health check. It answers 503 unless all checks are good. Only
// callers who may read the API see the checks.
func health(good func(api.Check) bool) handler {
	return writes(func(s *Server, w *response, c *call) error {
		h := api.Health{OK: true, Checks: []api.Check{}}
		for _, check := range s.control.Health(c.Context()) {
			h.OK = h.OK && good(check)
			if c.caller.role >= roleRead {
				h.Checks = append(h.Checks, check)
			}
		}
		status := http.StatusOK
		if !h.OK {
			status = http.StatusServiceUnavailable
		}
		return writeJSON(w, status, h)
	}, jsonOf[api.Health]())
}

// backup sends a copy of the state. If it fails on the way, the connection is closed before the end.
func (s *Server) backup(w *response, c *call) error {
	leave, err := s.enterStream()
	if err != nil {
		return err
	}
	defer leave()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Disposition", `attachment; filename="provision-state.db"`)
	w.patience = s.opts.StreamTimeout
	if err := s.control.Backup(c.Context(), contextWriter{c.Context(), w}); err != nil {
		w.Header().Del("Content-Disposition")
		return err
	}
	if w.status == 0 {
		return errors.New("the copy of the state is empty; check the daemon log")
	}
	return nil
}

// contextWriter fails after the end of a context, because a Controller may write without looking at
// it.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

func (c contextWriter) Write(b []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(b)
}

func (s *Server) planCommit(c *call) (api.CommitPlan, error) {
	plan, err := s.control.PlanCommit(c.Context(), c.PathValue("cluster"), c.URL.Query().Get("commit"))
	plan.Rollouts = orEmpty(plan.Rollouts)
	return plan, err
}

func (s *Server) compare(c *call) (api.Comparison, error) {
	query := c.URL.Query()
	selection := api.NodeSelection{Nodes: query.Get("nodes"), Selector: query.Get("selector"), Exclude: query.Get("exclude")}

	comparison, err := s.control.Compare(c.Context(), c.PathValue("cluster"), selection)
	comparison.Rollouts = orEmpty(comparison.Rollouts)
	return comparison, err
}

func (s *Server) diagnose(c *call) (api.Condition, error) {
	return s.control.Diagnose(c.Context(), c.PathValue("cluster"))
}

func (s *Server) hardware(c *call) (bmc.Parts, error) {
	return s.control.Hardware(c.Context(), c.PathValue("cluster"), c.PathValue("node"))
}
