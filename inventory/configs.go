package inventory

import (
	"regexp"
	"slices"

	"github.com/talos-provision/provision/internal/wording"
)

// The fields with a node's patches.
const (
	patchesPath      = "configPatches"
	extraPatchesPath = "extraConfigPatches"
)

// NetworkFromPatches as Node.NetworkFrom leaves hostname and network of a generated config to its patches.
const NetworkFromPatches = "patches"

// GeneratesNetwork reports whether the node's network fields, such as ntp, reach its machine config.
func (n Node) GeneratesNetwork() bool {
	return n.GeneratesConfig() && n.NetworkFrom != NetworkFromPatches
}

// GeneratesConfig reports whether the node's machine config is made in memory.
func (n Node) GeneratesConfig() bool { return n.MachineConfig == "" && n.SecretsBundle != "" }

// MachineType returns controlplane or worker by the node's label role, or "".
func (n Node) MachineType() string {
	return map[string]string{"controlplane": "controlplane", "control-plane": "controlplane", "worker": "worker"}[n.Labels["role"]]
}

// Reference is a file, a folder or a command as a field of the inventory names it. A relative path
// begins in the folder of Origin.
type Reference struct {
	Field, Written string
	Origin         Origin
}

// Patches returns configPatches, and then the extraConfigPatches of each file from the root to the node.
func (n Node) Patches() []Reference {
	var extra []Reference
	for l := n.values.leaf(extraPatchesPath); l != nil; l = l.extends {
		extra = append(references(extraPatchesPath, l.value.list, l.origin), extra...)
	}
	if n.values == nil {
		extra = references(extraPatchesPath, n.ExtraConfigPatches, Origin{})
	}
	return append(references(patchesPath, n.ConfigPatches, n.Origin(patchesPath)), extra...)
}

func references(field string, list []string, origin Origin) []Reference {
	all := make([]Reference, 0, len(list))
	for _, written := range list {
		all = append(all, Reference{field, written, origin})
	}
	return all
}

// extendPatches adds the extraConfigPatches of a file to those from above. A file with configPatches
// replaces the whole list, and so the additions from above too.
func (v *values) extendPatches(l *layer, below *values) {
	has := func(path string) bool {
		return slices.ContainsFunc(l.leaves, func(one leaf) bool { return one.path == path })
	}
	slot := slotOf[extraPatchesPath]
	switch own := v.slots[slot]; {
	case has(patchesPath) && !has(extraPatchesPath):
		v.slots[slot] = nil
	case !has(patchesPath) && has(extraPatchesPath) && own != nil:
		extended := *own // the layer is used again when a file above it changes
		extended.extends, v.slots[slot] = below.leaf(extraPatchesPath), &extended
	}
}

// configComplete reports what is missing to generate a machine config.
func configComplete(n Node) Findings {
	if n.MachineConfig != "" || n.SecretsBundle+n.ClusterEndpoint+n.VersionContract == "" {
		return nil
	}
	var findings Findings
	for _, needed := range []struct{ field, value string }{
		{"secretsBundle", n.SecretsBundle}, {"clusterEndpoint", n.ClusterEndpoint}, {"versionContract", n.VersionContract},
		{"talosVersion", n.TalosVersion}, {"kubernetesVersion", n.KubernetesVersion},
	} {
		if needed.value == "" {
			at := "secretsBundle"
			for _, given := range []string{"versionContract", "clusterEndpoint"} {
				if n.Origin(at).File == "" {
					at = given
				}
			}
			findings = append(findings, n.report(RuleConfigInputs, at, "set it in the cluster's _defaults.yaml", "a machine config cannot be generated without %s", needed.field)...)
		}
	}
	return findings
}

var (
	contractPattern = regexp.MustCompile(`^v1\.\d{1,3}(\.\d{1,3})?$`)
	endpointPattern = regexp.MustCompile(`^https://[^\s/@?#]+/?$`)

	contractFormat = formatOf(contractPattern, "use the minor Talos version, like v1.14", "a version contract")
	endpointFormat = formatOf(endpointPattern, "use a value like https://10.20.0.10:6443", "a Kubernetes API URL")
	rangeFormat    = formatOf(regexp.MustCompile(`^[0-9A-Fa-f.:]+-[0-9A-Fa-f.:]+/\d{1,3}$`), "use a value like 10.20.0.11-10.20.0.60/24", "an address range")
	// A selector of Talos would take * for any text.
	modelFormat       = formatOf(regexp.MustCompile(`^[!-)+-~]([ -)+-~]*[!-)+-~])?$`), "write it as `provision describe` shows it, without *", "a disk model")
	registryFormat    = formatOf(regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9.-]*|\[[0-9A-Fa-f:]+\])(:\d{1,5})?(/[a-z0-9][a-z0-9._-]*)*$`), "write it without a scheme, like factory.example.com or 10.0.0.5:5000/talos", "a registry")
	networkFromFormat = formatOf(regexp.MustCompile(`^(inventory|patches)$`), "use inventory or patches", "a network config source")
)

func formatOf(valid *regexp.Regexp, hint, what string) format {
	return format{func(v string) *problem {
		if valid.MatchString(v) {
			return nil
		}
		return wrong(RuleInvalid, hint, "%q is not %s", wording.Excerpt(v), what)
	}, pattern(valid.String())}
}
