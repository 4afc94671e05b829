package web

import (
	"errors"
	"strings"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func (s *Server) plan(c *call, r api.RunRequest) (api.PlanAnswer, error) {
	answer, err := s.control.Plan(c.Context(), r)
	answer.Plan.Nodes = orEmpty(answer.Plan.Nodes)
	return answer, err
}

func (s *Server) start(c *call, r api.RunRequest) (api.RunInfo, error) {
	if r.Digest == "" {
		return api.RunInfo{}, errNoDigest()
	}
	info, err := s.control.Start(c.Context(), r)
	if err != nil {
		return info, err
	}
	c.note("run", info.ID)
	return withLists(info), nil
}

func errNoDigest() error {
	return api.Invalid(errors.New("the request does not name a confirmed plan"), "request a plan first, and send its digest")
}

func (s *Server) stop(c *call) error { return s.control.Stop(c.Context(), c.PathValue("cluster")) }

func (s *Server) hold(c *call, r api.HoldRequest) (store.Hold, error) {
	h := store.Hold{
		Cluster: c.PathValue("cluster"), Node: c.PathValue("node"), Reason: strings.TrimSpace(r.Reason), By: c.caller.name, Since: time.Now().UTC(),
	}
	return h, s.control.Hold(c.Context(), h)
}

func (s *Server) release(c *call) error {
	return s.control.Release(c.Context(), c.PathValue("cluster"), c.PathValue("node"))
}

func (s *Server) planUpgrade(c *call, r api.UpgradeRequest) (api.UpgradePlanAnswer, error) {
	return s.control.PlanUpgrade(c.Context(), r)
}

func (s *Server) startUpgrade(c *call, r api.UpgradeRequest) (api.UpgradeInfo, error) {
	if r.Digest == "" {
		return api.UpgradeInfo{}, errNoDigest()
	}
	info, err := s.control.StartUpgrade(c.Context(), r)
	if err != nil {
		return info, err
	}
	c.note("run", info.ID)
	info.Nodes = orEmpty(info.Nodes)
	return info, nil
}

func (s *Server) stopUpgrade(c *call) error {
	return s.control.StopUpgrade(c.Context(), c.PathValue("cluster"))
}

func (s *Server) abandonUpgrade(c *call) (info api.UpgradeInfo, err error) {
	if c.URL.Query().Has("kind") {
		info, err = s.control.AbandonKind(c.Context(), c.PathValue("cluster"), c.URL.Query().Get("kind"))
	} else {
		info, err = s.control.AbandonUpgrade(c.Context(), c.PathValue("cluster"))
	}
	info.Nodes = orEmpty(info.Nodes)
	return info, err
}

func (s *Server) planRemoval(c *call, r api.RemovalRequest) (api.RemovalPlanAnswer, error) {
	return s.control.PlanRemoval(c.Context(), r)
}

func (s *Server) startRemoval(c *call, r api.RemovalRequest) (api.RemovalInfo, error) {
	info, err := s.control.StartRemoval(c.Context(), r)
	c.note("run", info.ID)
	return info, err
}

// reload reads the credentials of the API again before the inventory.
func (s *Server) reload(c *call) error {
	if err := s.Reload(); err != nil {
		return err
	}
	return s.control.Reload(c.Context())
}

func (s *Server) stopJob(c *call) error {
	return s.control.StopJob(c.Context(), c.PathValue("id"))
}

func (s *Server) abandonJob(c *call, r api.AbandonRequest) (api.AbandonedJob, error) {
	return s.control.AbandonJob(c.Context(), c.PathValue("cluster"), r.Job)
}

func (s *Server) suspend(c *call, r api.SuspendRequest) (api.Suspension, error) {
	return s.control.Suspend(c.Context(), c.PathValue("cluster"), strings.TrimSpace(r.Reason))
}

func (s *Server) startWipe(c *call, r api.WipeRequest) (api.WipeInfo, error) {
	info, err := s.control.StartWipe(c.Context(), r)
	c.note("run", info.ID)
	return info, err
}
