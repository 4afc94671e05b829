package web

import (
	"context"
	"net/http"
	"net/url"
)

// CommitPlan says what a commit would change that is not merged yet. The commit is untrusted, so the plan has only names of
// nodes, versions, numbers, field names of Talos and fixed texts.
type CommitPlan struct {
	Cluster string `json:"cluster"`
	Commit  string `json:"commit"`
	// Install are the nodes that are marked install: true, and not known to be installed. Their BMCs were not asked.
	Install []string `json:"install,omitempty"`
	// Deleted are the nodes whose files the commit deletes.
	Deleted []string `json:"deleted,omitempty"`
	// Rollouts take the running nodes to the commit, in this order.
	Rollouts []Rollout `json:"rollouts"`
	// Unknown says what was not compared, and why.
	Unknown []string `json:"unknown,omitempty"`
}

func (s *Server) planCommit(c *call) (CommitPlan, error) {
	plan, err := s.control.PlanCommit(c.Context(), c.PathValue("cluster"), c.URL.Query().Get("commit"))
	plan.Rollouts = orEmpty(plan.Rollouts)
	return plan, err
}

// PlanCommit asks the daemon what the head of a branch of its remote would change in a cluster.
func (c *Client) PlanCommit(ctx context.Context, cluster, commit string) (plan CommitPlan, err error) {
	path := Prefix + "/clusters/" + url.PathEscape(cluster) + "/commit-plan?commit=" + url.QueryEscape(commit)
	err = c.ask(ctx, planTimeout, http.MethodGet, path, nil, &plan)
	return plan, err
}
