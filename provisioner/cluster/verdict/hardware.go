package verdict

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
)

// This file has the warnings about the machines of running nodes.

// PartsHint is the remedy for a hardware fault.
var PartsHint = advice.Format("%s; %s lists its parts", advice.Text(bmcreport.Remedy), advice.Describe.OnNode("--hardware"))

func (n Node) findHardwareFaults() []Finding {
	if faults := n.Hardware.DescribeFaults(); faults != "" {
		return []Finding{find(HardwareFault, n.Name, "%s", faults)}
	}

	return nil
}

var pinHint advice.Hint = func(s advice.Subject) string {
	command := advice.PinKeys(s.Cluster, cmp.Or(s.Node, "NODE"))

	return "only work that needs the BMC fails; " + command.Inline() + " shows the fingerprints, and takes the new key"
}

// findAccessFaults names the key first, because a BMC with an unknown one gets no password.
func (n Node) findAccessFaults() []Finding {
	switch {
	case n.BMCKey != "":
		return []Finding{find(BMCKey, n.Name, "%s", n.BMCKey)}
	case n.BMCLogin != "":
		return []Finding{find(BMCLogin, n.Name, "%s", n.BMCLogin)}
	}

	return nil
}

// foldUnknownKeys returns one pattern, so that one command takes all those keys.
func (o Observation) foldUnknownKeys() string {
	var names []string

	for _, n := range o.Nodes {
		if n.BMCKey != "" {
			names = append(names, n.Name)
		}
	}

	return wording.FoldNames(names)
}

// findFailedVolumes leaves those of a node that is not ready to DescribeStage.
func (n Node) findFailedVolumes() (found []Finding) {
	if n.Talos.Stage != "running" || !n.Talos.Ready {
		return nil
	}

	for _, v := range n.Talos.Stall.Volumes {
		found = append(found, find(VolumeFailed, n.Name, "%s", v).about(v.ID))
	}

	return found
}

// FindBIOSDifferences compares the versions as text within each model, because every vendor has its own form.
func (o Observation) FindBIOSDifferences() (found []Finding) {
	models := map[string]map[string][]string{}

	for _, n := range o.Nodes {
		model := n.Talos.Model
		if model == "" || n.Talos.BIOSVersion == "" {
			continue
		}

		if models[model] == nil {
			models[model] = map[string][]string{}
		}
		models[model][n.Talos.BIOSVersion] = append(models[model][n.Talos.BIOSVersion], n.Name)
	}

	for _, model := range slices.Sorted(maps.Keys(models)) {
		groups := make([]string, 0, len(models[model]))
		for _, version := range slices.Sorted(maps.Keys(models[model])) {
			groups = append(groups, version+" on "+wording.FoldNames(models[model][version]))
		}

		if len(groups) > 1 {
			found = append(found, find(BIOSDiffers, "", "the BIOS versions of %s differ: %s", model, strings.Join(groups, "; ")).about(model))
		}
	}

	return found
}
