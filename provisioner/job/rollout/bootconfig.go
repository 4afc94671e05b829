package rollout

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// checkBootConfigs judges the config that each node will boot with by the rules of each of its stops. No gate could do
// that later: a controller manager with a flag that it refuses is healthy until it becomes the leader (I12).
func (r *Runner) checkBootConfigs(ctx context.Context, plan *Plan) {
	var group errgroup.Group
	group.SetLimit(r.o.Parallel)
	for i := range plan.Nodes {
		n := &plan.Nodes[i]
		if n.Action != ActionUpgrade || len(n.Stops) == 0 || n.machine.recovers {
			continue
		}
		group.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
			defer cancel()
			for _, f := range checkBootConfig(ctx, r.o.Talos, *n) {
				if f.Blocks != finding.ScopeNote {
					f.Blocks = finding.ScopeRun // the other nodes have the same patches, and the cluster must not stay half upgraded
				}
				n.Findings = append(n.Findings, f)
			}
			return nil
		})
	}
	_ = group.Wait() // the functions return no error
}

// checkBootConfig reports each fault once, with the first stop that has it.
func checkBootConfig(ctx context.Context, reader Talos, n PlanNode) []finding.Finding {
	stored, err := reader.BootConfig(ctx, n.Host)
	if err != nil {
		return []finding.Finding{finding.Find(finding.CodeDetailsUnknown, n.Node, "its machine config cannot be checked for the new Talos: %v", err)}
	}
	if found := checkDowngradedConfig(stored, n); found != nil {
		return found
	}
	stored = stored.RunningOn(n.Version.String())

	var faults []configFault
	for _, stop := range n.Stops {
		for _, f := range faultsWith(stored, inventory.Node{Name: n.Node}, stop) {
			if !slices.ContainsFunc(faults, f.repeats) {
				faults = append(faults, f)
			}
		}
	}
	if len(faults) == 0 {
		return slices.Concat(noteNewWarnings(stored, n), noteNTS(reader, stored, n))
	}
	node, wanted := reader.WantedConfig(n.Host)
	findings := make([]finding.Finding, 0, len(faults))
	for _, f := range faults {
		finding := finding.Find(finding.CodeConfigRefused, n.Node, "its machine config %s", f.text)
		finding.Hint = f.remedy(node, wanted, reader.InventoryFolder(), n.Version)
		findings = append(findings, finding)
	}
	return findings
}

// configFault is a reason why a config does not work with a version of Talos.
type configFault struct {
	stop release.Version
	// text completes "The machine config ...".
	text, hint string
	// origin is the file and line in the inventory, if the config is from there.
	origin inventory.Origin
}

// rulesOfVersions are the rules of validation that depend on nothing but the config and the version of Talos. Other
// checks of the plan judge the installer and the images.
var rulesOfVersions = []inventory.Rule{inventory.RuleConfigTalos, inventory.RuleConfigEtcd, inventory.RuleConfigIncomplete}

func faultsWith(config machineconfig.Config, node inventory.Node, stop release.Version) []configFault {
	node.TalosVersion = stop.String()
	var faults []configFault
	for _, f := range config.Check(node) {
		if f.Severity != inventory.Error || !slices.Contains(rulesOfVersions, f.Rule) {
			continue
		}
		faults = append(faults, configFault{stop: stop, text: predicateOf(f, node), hint: f.Hint, origin: inventory.Origin{File: f.File, Line: f.Line}})
	}
	return faults
}

// predicateOf returns the part of a finding that completes "The machine config ...".
func predicateOf(f inventory.Finding, node inventory.Node) string {
	return strings.TrimPrefix(f.Message, "the machine config of "+node.ID()+" ")
}

// repeats reports whether another fault is the same, possibly at another stop.
func (f configFault) repeats(other configFault) bool {
	return strings.ReplaceAll(f.text, f.stop.String(), other.stop.String()) == other.text
}

// remedy names the patch that has the fault. If the inventory no longer has it, the node only lacks that change.
func (f configFault) remedy(node inventory.Node, wanted machineconfig.Config, folder string, running release.Version) string {
	apply := advice.ConfigApply.Of(node.Cluster).Inline()
	if wanted.Data() == nil {
		return "before the upgrade, change the node's machine config: " + f.hint
	}
	wanted = wanted.RunningOn(running.String())
	wantedFaults := faultsWith(wanted, node, f.stop)
	if i := slices.IndexFunc(wantedFaults, f.repeats); i >= 0 {
		origin := wantedFaults[i].origin
		origin.File = path.Join(folder, origin.File)
		return fmt.Sprintf("change %s, and run %s before the upgrade: %s", origin, apply, f.hint)
	}
	if tooNew := faultsWith(wanted, node, running); len(tooNew) > 0 {
		const text = "the inventory's config does not have this fault, but does not work with Talos %s yet (it %s), " +
			"so move that patch away, run %s, and put the patch back after the upgrade"

		return fmt.Sprintf(text, running, tooNew[0].text, apply)
	}
	if len(wantedFaults) > 0 {
		const text = "the inventory's config does not work with Talos %s either (it %s), so change it, and run %s before the upgrade: %s"

		return fmt.Sprintf(text, f.stop, wantedFaults[0].text, apply, wantedFaults[0].hint)
	}
	return "the inventory's config does not have this fault, so run " + apply + " before the upgrade"
}
