package rollout

import (
	"cmp"
	"errors"
	"strings"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/talos"
)

// nodeCheck finds reasons not to change a node. It also fills in the plan of the node, so a check can use what earlier
// ones decided.
type nodeCheck func(p planner, m Machine, n *PlanNode) []finding.Finding

// nodeChecks are those of an upgrade of Talos.
var nodeChecks = []nodeCheck{
	checkPresence, checkPath, checkCompatibility, checkStops, checkSecureBoot, checkSchematic, checkImageArgs, checkFatalArgs, checkConfig,
	checkAPI, chooseInstaller, noteNetworkBoot, checkUnbooted, checkNetBoot, checkKubernetesNode, checkConvergence, checkRepair,
}

// checkPresence checks that the node answers, belongs to this cluster, and is ready.
func checkPresence(p planner, m Machine, _ *PlanNode) []finding.Finding {
	r := m.Running
	switch {
	case !r.Reached:
		seen := m.observed()
		if r.WrongPKI && p.observation().AllReject() {
			seen.Installed = true
		}
		return fromVerdict(seen.Absence(p.Cluster))
	case r.Role != ControlPlane && r.Role != Worker:
		return []finding.Finding{finding.Find(finding.CodeRoleUnknown, m.Name, "it does not report whether it is a control plane")}
	case r.BootID == "":
		return []finding.Finding{finding.Find(finding.CodeDetailsUnknown, m.Name, "it does not report its boot ID, which is needed to recognise a reboot: %v", r.Err)}
	case verdict.Unready(r) != "":
		found := []finding.Finding{finding.Find(finding.CodeNotRunning, m.Name, "%s", verdict.Unready(r))}
		if m.Installing && !r.Kubernetes.Ready {
			found = append(found, finding.Find(finding.CodeNeverReady, m.Name, "it has not been seen Ready since its installation"))
		}
		return found
	}
	return nil
}

// checkPath decides on the stops.
func checkPath(p planner, m Machine, n *PlanNode) []finding.Finding {
	if !m.Running.Reached && !m.recovers {
		return nil
	}
	running, known := m.version()
	if !known {
		return []finding.Finding{finding.Find(finding.CodeVersionUnknown, m.Name, "it runs %q, which is not a valid Talos version", m.Running.Version)}
	}
	stops, err := Path(running, p.Target, p.Releases)
	var unknown *unknownStopError
	switch {
	case errors.Is(err, ErrDowngrade) && p.Downgrade && running.JudgeAsTalos() != release.TooNew:
		stops = []release.Version{p.Target} // checkCompatibility knows how far back the installer goes
	case errors.Is(err, ErrDowngrade):
		return []finding.Finding{p.describeNewerNode(m, running)}
	case errors.As(err, &unknown):
		return []finding.Finding{finding.Find(finding.CodePathUnknown, m.Name, "%s to %s: %v", running, p.Target, err)}
	case stops == nil && m.recovers:
		stops = []release.Version{p.Target} // another version is its default
	case stops == nil && machines.RunsFromNetwork(m.Running):
		stops = []release.Version{p.Target} // nothing shows that its disk has it
	case stops == nil && m.Schematic != "" && m.Schematic != m.Running.Schematic:
		stops = []release.Version{p.Target} // the same version is installed again, with another schematic
	}
	n.Stops = append(n.Stops, stops...)
	switch {
	case len(stops) < 2 || p.Stops:
		return nil
	case running.Minor+1 == p.Target.Minor:
		n.Stops = stops[1:]
		return []finding.Finding{
			finding.Find(finding.CodePatchFirst, m.Name, "Talos recommends installing the latest patch of the current minor version first: %s", WayOf(running, stops)),
		}
	}
	return []finding.Finding{finding.Find(finding.CodePath, m.Name, "Talos migrates between adjacent minor versions only: %s", WayOf(running, stops))}
}

// checkCompatibility checks that the installer of each stop accepts the version before it.
func checkCompatibility(_ planner, m Machine, n *PlanNode) []finding.Finding {
	from := n.Version
	for _, stop := range n.Stops {
		isLeftToInstaller := stop.JudgeAsTalos() == release.Untested && from.JudgeAsTalos() <= release.Untested
		if err := Replaces(stop, from); err != nil && !isLeftToInstaller {
			return []finding.Finding{finding.Find(finding.CodeIncompatible, m.Name, "%s to %s: %v", from, stop, err)}
		}
		from = stop
	}
	return nil
}

// checkSecureBoot checks that node and inventory agree. With the installer for the other mode, the disk would not boot.
func checkSecureBoot(_ planner, m Machine, n *PlanNode) []finding.Finding {
	switch {
	case len(n.Stops) == 0:
		return nil
	case m.DetailsErr != nil:
		return []finding.Finding{finding.Find(finding.CodeDetailsUnknown, m.Name, "it does not report how it was installed: %v", m.DetailsErr)}
	case !m.Details.SecureBootKnown:
		return []finding.Finding{finding.Find(finding.CodeSecureBootUnsure, m.Name, "it does not report whether it booted with Secure Boot")}
	case m.Details.SecureBoot != m.SecureBoot:
		return []finding.Finding{
			finding.Find(finding.CodeSecureBootSwitch, m.Name, "it booted with Secure Boot: %t, and the inventory says %t", m.Details.SecureBoot, m.SecureBoot),
		}
	}
	return nil
}

// checkSchematic checks that there is a schematic, because the node would lose its extensions without one.
func checkSchematic(_ planner, m Machine, n *PlanNode) []finding.Finding {
	switch {
	case len(n.Stops) == 0:
		return nil
	case !schematicPattern.MatchString(n.TargetSchematic):
		return []finding.Finding{finding.Find(finding.CodeSchematic, m.Name, "neither the node nor the inventory names its schematic (%q)", n.TargetSchematic)}
	case n.TargetSchematic != m.Running.Schematic:
		return []finding.Finding{finding.Find(finding.CodeSchematicChanges, m.Name, "the schematic changes from %q to %s: %s", m.Running.Schematic, n.TargetSchematic, m.schematicChange(n.TargetSchematic))}
	}
	return nil
}

// firstRefusing is the first version that refuses a machine config with both
// machine.install.extraKernelArgs and grubUseUKICmdline.
var firstRefusing = release.Version{Major: 1, Minor: 13, Patch: 4}

// checkConfig checks that each stop accepts the machine config of the node. Otherwise the node would have no config
// after its reboot.
func checkConfig(_ planner, m Machine, n *PlanNode) []finding.Finding {
	if len(m.Details.ExtraKernelArgs) == 0 || !m.Details.GrubUseUKICmdline {
		return nil
	}
	for _, stop := range n.Stops {
		if stop.Compare(firstRefusing) >= 0 {
			return []finding.Finding{
				finding.Find(finding.CodeConfigRefused, m.Name, "its machine config has extraKernelArgs together with grubUseUKICmdline, which Talos %s refuses", stop),
			}
		}
	}
	return nil
}

// checkAPI decides which API installs the next stop.
func checkAPI(p planner, m Machine, n *PlanNode) []finding.Finding {
	if len(n.Stops) == 0 {
		return nil
	}
	args := len(m.Details.DroppedArgs()) > 0
	n.API, n.APIReason = ChooseAPI(n.Version, args)
	lifecycle, _ := ChooseAPI(n.Version, false)
	switch {
	case p.API == talos.Lifecycle && args && lifecycle == talos.Lifecycle:
		n.API, n.APIReason = talos.Lifecycle, "requested with --api"
		return []finding.Finding{
			finding.Find(finding.CodeKernelArgsDrop, m.Name, "the %s API would drop machine.install.extraKernelArgs (siderolabs/talos#13967)", talos.Lifecycle),
		}
	case p.API == talos.Legacy && lifecycle == talos.Lifecycle:
		n.API, n.APIReason = talos.Legacy, "requested with --api"
	case args && lifecycle == talos.Lifecycle:
		return []finding.Finding{finding.Find(finding.CodeKernelArgs, m.Name, "the %s API is used, because it keeps machine.install.extraKernelArgs, and the %s API drops them (siderolabs/talos#13967)", talos.Legacy, talos.Lifecycle)}
	}
	return nil
}

// chooseInstaller names the image of the installer.
func chooseInstaller(p planner, m Machine, n *PlanNode) []finding.Finding {
	if len(n.Stops) == 0 {
		return nil
	}
	image := factoryImage(cmp.Or(m.Registry, p.Registry), n.TargetSchematic, m.SecureBoot, n.next())
	n.Image = image.String()
	return nil
}

// checkKubernetesNode checks that the Node object is ready, and that the node can be drained.
func checkKubernetesNode(p planner, m Machine, n *PlanNode) []finding.Finding {
	if p.NoDrain || p.KubernetesErr != nil || !m.Running.Reached {
		return nil
	}
	k, found := m.Kubernetes, fromVerdict(m.observed().Registration()...)
	if k == nil || len(n.Stops) == 0 || m.relieves { // it is not drained
		return found
	}
	if k.Unschedulable && !k.Ours {
		found = append(found, finding.Find(finding.CodeCordoned, m.Name, "someone else cordoned its Node object %s", k.Name))
	}
	// If the cluster has only one node, its pods are not evicted. Neither are those of a repair that is not Ready.
	if len(p.Machines) > 1 && (k.Ready || !m.repair) {
		found = append(found, DrainFindings(m.Name, m.Budgets, m.Unevictable)...)
	}
	if m.ServesAPI {
		found = append(found, finding.Find(finding.CodeServesAPI, m.Name, "provision reaches the Kubernetes API at this node, so the API is unavailable during its turn"))
	}
	return found
}

// DrainFindings reports the pods of a node that cannot be evicted now. A budget is only a note, because operators such
// as Longhorn lift theirs when the node is cordoned. The drain then tries until its timeout, as kubectl does.
func DrainFindings(node string, budgets, unevictable []string) []finding.Finding {
	switch {
	case len(unevictable) > 0:
		f := finding.Find(finding.CodeBudget, node, "its pods cannot be evicted: %s", strings.Join(unevictable, ", "))
		f.Blocks, f.Hint = finding.ScopeNode, "do what the message says for each pod; --evict-bare-pods only helps with those without a controller"
		return []finding.Finding{f}
	case len(budgets) > 0:
		return []finding.Finding{finding.Find(finding.CodeBudget, node, "its pods cannot be evicted now: %s", strings.Join(budgets, ", "))}
	}
	return nil
}
