package allowlist

import (
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// Policy says what the inventory of a daemon may name on its host.
type Policy struct {
	// FromGit is false for a folder of the host, which may name anything. Verified means that only signed commits are used.
	FromGit, Verified bool
	// Path is the folder of the inventory in its repository.
	Path    string
	Allowed Allowed
}

// CheckReach returns what a commit names on this host without permission. folder is its inventory.
func (p Policy) CheckReach(remedy Remedy, folder string, nodes []inventory.Node) inventory.Findings {
	switch {
	case !p.FromGit:
		return nil
	case p.Verified:
		return p.Allowed.misdirected(remedy, nodes)
	}
	return p.Allowed.Refusals(remedy, p.FindRepository(folder), folder, nodes)
}

// FindRepository returns the top of the checkout whose inventory is in a folder.
func (p Policy) FindRepository(folder string) string {
	return strings.TrimSuffix(folder, filepath.Join("/", p.Path))
}

// Check finds faults in the inventory in a folder, and may read the files that its nodes name.
type Check func(folder string, nodes []inventory.Node) inventory.Findings

// CheckCommit runs the other checks only if the commit may name its files.
func (p Policy) CheckCommit(remedy Remedy, folder string, nodes []inventory.Node, checks ...Check) inventory.Findings {
	if refused := p.CheckReach(remedy, folder, nodes); len(refused) > 0 {
		return refused
	}
	var found inventory.Findings
	for _, check := range checks {
		found = append(found, check(folder, nodes)...)
	}
	return found
}
