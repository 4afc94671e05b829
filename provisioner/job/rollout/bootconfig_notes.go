package rollout

import (
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// noteNewWarnings reports the settings that the last stop of an upgrade ignores, and the node's Talos does not.
func noteNewWarnings(stored machineconfig.Config, n PlanNode) (notes []finding.Finding) {
	warningsWith := func(v release.Version) inventory.Findings {
		findings := stored.Check(inventory.Node{Name: n.Node, TalosVersion: v.String()})

		return slices.DeleteFunc(findings, func(f inventory.Finding) bool {
			return f.Severity != inventory.Warning || f.Rule != inventory.RuleConfigTalos
		})
	}

	target := n.Stops[len(n.Stops)-1]
	if target.CompareMinor(n.Version) <= 0 {
		return nil
	}

	for _, f := range warningsWith(target) {
		if slices.Contains(warningsWith(n.Version), f) {
			continue
		}

		note := finding.Find(finding.CodeConfigWarning, n.Node, "its machine config %s", predicateOf(f, inventory.Node{Name: n.Node}))
		note.Hint = f.Hint
		notes = append(notes, note)
	}

	return notes
}

// firstWithNTS is the first version of Talos that asks its default time server by NTS (controllers/network/timeserver_config.go).
var firstWithNTS = release.Version{Major: 1, Minor: 14}

// noteNTS is a note, because only the node could try the port.
func noteNTS(reader Talos, stored machineconfig.Config, n PlanNode) []finding.Finding {
	crosses := n.Version.CompareMinor(firstWithNTS) < 0 && n.Stops[len(n.Stops)-1].CompareMinor(firstWithNTS) >= 0
	hasDefault := slices.Equal(n.machine.Details.TimeServers, []string{constants.DefaultNTPServer})

	if !crosses || !hasDefault || stored.NamesTimeServers() {
		return nil
	}

	const text = "since Talos 1.14 it asks its default time server, %s, by NTS, which needs TCP port 4460 and fails where a router intercepts NTP"

	node, _ := reader.WantedConfig(n.Host)
	setting := advice.NameTimeSetting(!node.GeneratesNetwork())

	note := finding.Find(finding.CodeConfigWarning, n.Node, text, constants.DefaultNTPServer)
	note.Hint = "if your network blocks that, set " + setting + " to another server, and apply that before the upgrade"

	return []finding.Finding{note}
}
