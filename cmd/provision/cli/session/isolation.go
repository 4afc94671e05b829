package session

import (
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/isolation"
	"github.com/talos-provision/provision/provisioner/daemon"
)

// NamedNodes returns the nodes that the command line names, or none if it may mean any. It ignores --selector, because
// the labels of a broken file are unknown.
func NamedNodes(a *App, tree *inventory.Tree) []inventory.Node {
	f := a.Flags
	if f.Cluster == "" && f.Nodes == "" {
		return nil
	}

	named := inventory.Selection{Cluster: f.Cluster}
	if f.Nodes != "" {
		named.Nodes = []string{f.Nodes}
	}
	if f.Exclude != "" {
		named.Exclude = []string{f.Exclude}
	}

	nodes, err := tree.Select(named)
	if err != nil && f.Cluster != "" { // as for the hold of a node that has no file any more
		nodes, _ = tree.Select(inventory.Selection{Cluster: f.Cluster})
	}

	return nodes
}

// tolerateErrors tells of errors that do not concern the command, and remembers them.
func tolerateErrors(a *App, read isolation.Inventory) {
	var first inventory.Origin
	for _, f := range read.Findings {
		switch {
		case f.Severity != inventory.Error:
			a.SayFinding(a.ErrOut, f)
		case first.File == "":
			first = inventory.Origin{File: a.Located(f).File, Line: f.Line}
		}
	}

	a.Tolerated.Store(&read)
	warnOnce(a, "%s: the inventory has an error that this command does not depend on; `%s` shows all errors",
		first, a.Flags.Propose(string(advice.Validate)))
}

// checkLeasedAddresses keeps the DHCP server from leasing an address that a broken file may have (I14).
func (s *Session) checkLeasedAddresses(duty daemon.Duty) error {
	read := s.Tolerated.Load()
	leases := duty == daemon.Boots && s.Config.DHCP.Mode == settings.ModeServer
	if read == nil || !leases || read.Allows(isolation.Machines, read.Nodes) {
		return nil
	}

	return UsageError("an error in the inventory may hide an address that the DHCP server must not lease: nothing was done; `%s` shows it",
		s.Flags.Propose(string(advice.Validate)))
}
