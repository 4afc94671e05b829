package inventory

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/internal/input/yamlhint"
)

// Nearest returns the most likely candidate for a mistyped word, or "".
func Nearest(word string, candidates []string) string { return yamlhint.Nearest(word, candidates) }

// foreignKeys explains keys that people know from Talos and other tools. They are in lower case, without - and _.
var foreignKeys = []struct{ keys, hint string }{
	{"bmc.host bmc.hostname bmc.ip bmc.ipaddress bmc.url bmc.endpoint bmcip ipmi idrac ilo redfish", "did you mean bmc.address?"},
	{"bmc.user bmc.login", "did you mean bmc.username?"},
	{"hostname name filename", "a node's hostname is the name of its file"},
	{"version", "did you mean talosVersion?"},
	{"dns nameservers", "did you mean dns0 and dns1?"},
	{"ipaddress ipaddr ipv4", "did you mean ip?"},
	{"address", "did you mean ip or bmc.address?"},
	{"macaddress hardwareaddr", "did you mean mac?"},
	{"serialnumber servicetag", "did you mean serial?"},
	{"disk", "did you mean installDisk?"},
	{"nic", "did you mean interface?"},
	{"endpoint", "did you mean clusterEndpoint?"},
	{"patches", "did you mean configPatches?"},
	{"role type machinetype controlplane", "did you mean labels.role? Set labels: {role: worker} or labels: {role: controlplane}"},
	{"extensions systemextensions", "list system extensions in schematic.customization.systemExtensions.officialExtensions"},
	{"nodelabels", patchHint("labels", "nodeLabels") + "; inventory labels never reach Kubernetes"},
	{"nodeannotations annotations", patchHint("annotations", "nodeAnnotations")},
	{"nodetaints taints", patchHint("taints", "nodeTaints")},
	{"machine", "a machine config patch is not a node: move it out of the inventory, and list it in configPatches"},
	{"customization", "a schematic file is not a node: move it out of the inventory, or start its name with _"},
	{"<<", "merge keys are not supported: put shared values into a _defaults.yaml, or write them out"},
}

func patchHint(key, legacyKey string) string {
	return "use a machine config patch (configPatches) that sets " + key + " in a KubeNodeConfig, or machine." + legacyKey + " before version contract v1.14"
}

var withoutSeparators = strings.NewReplacer("-", "", "_", "")

// suggestKey returns the hint for an unknown key in a section, which is "" at the top level.
func suggestKey(section, key string) string {
	path := strings.ToLower(withoutSeparators.Replace(strings.TrimPrefix(section+"."+key, ".")))
	for _, foreign := range foreignKeys {
		if slices.Contains(strings.Fields(foreign.keys), path) {
			return foreign.hint
		}
	}
	return yamlhint.Key(section, key, keyPaths())
}

// keyPaths returns every key that an inventory file can have.
var keyPaths = sync.OnceValue(func() (paths []string) {
	for _, f := range fields {
		paths = append(append(paths, f.path), f.schema().keysBelow(f.path)...)
	}
	return paths
})

func (s *schema) keysBelow(path string) (paths []string) {
	if s.Items != nil {
		return s.Items.keysBelow(path + "[]")
	}
	for _, key := range slices.Sorted(maps.Keys(s.Properties)) {
		paths = append(append(paths, path+"."+key), s.Properties[key].keysBelow(path+"."+key)...)
	}
	return paths
}
