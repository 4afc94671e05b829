package install

import (
	"cmp"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/machines"
)

// identifiedBy returns the strongest value that the machine behind a node's BMC shares with what
// was known before. This is known from the inventory, or from earlier work on the machine. If that is
// a serial that other boards have too, it returns the value that tells the machine from them.
func (env *environment) identifiedBy(n inventory.Node, reported identity.Facts, m machines.Found) identity.Key {
	known := []identity.Facts{n.Facts()}
	if !m.New && (m.ConfiguredBy != "" || !m.LastPowerOn.IsZero()) {
		known = append(known, m.Facts)
	}
	key, agrees, _ := identity.Compare(known, reported)
	switch bySerial := key == identity.KeySerial || key == identity.KeyChassisSerial; {
	case !agrees:
		return api.ByBMCAddress
	case bySerial && !env.fleet.IsNode(n, identity.Facts{Serial: n.Serial}):
		return cmp.Or(env.fleet.Match(reported).Key, key)
	}
	return key
}

// personNeeded says why only a person may decide to install a machine, or returns "". A machine
// that is on may be in use, although nobody has told the inventory.
func personNeeded(p PlanNode) string {
	switch {
	case p.Power != string(bmc.On):
		return ""
	case p.Was != "":
		return "it was " + p.Was + " before"
	case p.IdentifiedBy == api.ByBMCAddress:
		return "it is identified only by its BMC address"
	}
	return ""
}
