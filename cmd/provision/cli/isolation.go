package cli

import (
	"context"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/isolation"
	"github.com/talos-provision/provision/provisioner/daemon"
)

// namedNodes returns the nodes that the command line names, or none if it may mean any. It ignores --selector, because
// the labels of a broken file are unknown.
func (a *app) namedNodes(tree *inventory.Tree) []inventory.Node {
	f := a.flags
	if f.cluster == "" && f.nodes == "" {
		return nil
	}

	named := inventory.Selection{Cluster: f.cluster}
	if f.nodes != "" {
		named.Nodes = []string{f.nodes}
	}
	if f.exclude != "" {
		named.Exclude = []string{f.exclude}
	}

	nodes, err := tree.Select(named)
	if err != nil && f.cluster != "" { // as for the hold of a node that has no file any more
		nodes, _ = tree.Select(inventory.Selection{Cluster: f.cluster})
	}

	return nodes
}

// tolerateErrors tells of errors that do not concern the command, and remembers them.
func (a *app) tolerateErrors(read isolation.Inventory) {
	var first inventory.Origin
	for _, f := range read.Findings {
		switch {
		case f.Severity != inventory.Error:
			a.sayFinding(a.errOut, f)
		case first.File == "":
			first = inventory.Origin{File: a.located(f).File, Line: f.Line}
		}
	}

	a.tolerated.Store(&read)
	a.warnOnce("%s: the inventory has an error that this command does not depend on; `%s` shows all errors",
		first, a.flags.propose(string(advice.Validate)))
}

// checkLeasedAddresses keeps the DHCP server from leasing an address that a broken file may have (I14).
func (s *session) checkLeasedAddresses(duty daemon.Duty) error {
	read := s.tolerated.Load()
	leases := duty == daemon.Boots && s.config.DHCP.Mode == settings.ModeServer
	if read == nil || !leases || read.Allows(isolation.Machines, read.Nodes) {
		return nil
	}

	return usageError("an error in the inventory may hide an address that the DHCP server must not lease: nothing was done; `%s` shows it",
		s.flags.propose(string(advice.Validate)))
}

// suspendBrokenCluster makes a stop last (I19). Its own suspension ends when the inventory no longer has the values that
// it was stopped with, so the correction of an error would end it.
func (s *session) suspendBrokenCluster(ctx context.Context, d daemonClient) error {
	read := s.tolerated.Load()
	if read == nil || read.Allows(isolation.Clusters, s.namedNodes(s.tree)) {
		return nil
	}

	_, err := d.Suspend(ctx, s.flags.cluster, "it was stopped while its files had errors")

	return err
}
