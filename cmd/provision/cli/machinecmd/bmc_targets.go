package machinecmd

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/outofband"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

// adHocFlags are allowed only with --address, because the inventory describes the BMC of a node.
var adHocFlags = []string{
	"username", "password-env", "password-file", "password-command", "insecure", "ca-file", "fingerprint",
	"legacy-tls", "system", "boot-mode", "bmc-timeout", "ipmi-privilege", "basic-auth",
}

// targets returns the BMCs that the command line names, and all nodes of the inventory. There are none with --address.
func (c *bmcCommands) targets(ctx context.Context, conf settings.File) ([]outofband.Target, []inventory.Node, error) {
	if len(c.given.addresses) > 0 {
		targets, err := c.adHocTargets()
		return targets, nil, err
	}
	for _, flag := range adHocFlags {
		if c.changed(flag) {
			return nil, nil, session.UsageError("--%s requires --address; a node's BMC is configured in the inventory", flag)
		}
	}
	if c.readsOnly && !c.selects() {
		if err := c.NeedCluster(ctx); err != nil {
			return nil, nil, err
		}
	}
	if !c.selects() { // otherwise a command could change the whole inventory by accident
		return nil, nil, session.UsageError("select the machines: --node LIST, --cluster NAME, --selector LABELS or --address URL")
	}
	tree, err := c.LoadInventory(conf)
	if err != nil {
		return nil, nil, err
	}
	nodes, err := c.Chosen(tree)
	if err != nil {
		return nil, nil, err
	}
	targets := make([]outofband.Target, 0, len(nodes))
	for _, n := range nodes {
		targets = append(targets, outofband.Target{Node: n, BMC: n.BMC})
	}
	return targets, tree.Nodes, nil
}

// CheckBMCURLs refuses the URLs of a list that discover would refuse. Other items may name a file that is not there yet.
func CheckBMCURLs(list string) error {
	if !strings.Contains(list, "://") {
		return nil
	}
	_, err := discovery.ParseTargets(list, 0, session.IsRegular, os.ReadFile)
	return err
}

// selects reports whether the command line names nodes. --exclude alone does not.
func (c *bmcCommands) selects() bool {
	return c.Flags.Nodes != "" || c.Flags.Cluster != "" || c.Flags.Selector != ""
}

func (c *bmcCommands) adHocTargets() ([]outofband.Target, error) {
	if c.selects() || c.Flags.Exclude != "" {
		return nil, session.UsageError("--address is a BMC outside the inventory: omit --node, --cluster, --selector and --exclude, or --address")
	}
	given := c.given.adHoc
	given.PasswordCommand = strings.Fields(c.given.passwordCommand)
	sources := 0
	for _, source := range []string{given.PasswordEnv, given.PasswordFile, strings.TrimSpace(c.given.passwordCommand)} {
		if source != "" {
			sources++
		}
	}
	switch {
	case given.Username == "":
		return nil, session.UsageError("specify the BMC username: --username NAME")
	case sources != 1:
		return nil, session.UsageError("specify exactly one password source: --password-env NAME, --password-file FILE or --password-command 'PROGRAM ARGUMENT'")
	}
	targets := make([]outofband.Target, 0, len(c.given.addresses))
	for i, address := range c.given.addresses {
		if strings.Contains(address, "@") {
			return nil, session.UsageError("an --address contains a username: use --username, and --password-env or --password-file")
		}
		if slices.Contains(c.given.addresses[:i], address) {
			continue // a BMC gets only one request at a time (I10)
		}
		t := outofband.Target{BMC: given}
		t.BMC.Address = address
		targets = append(targets, t)
	}
	return targets, nil
}
