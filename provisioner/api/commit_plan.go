package api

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
