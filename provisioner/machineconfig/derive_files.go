package machineconfig

import (
	"bytes"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// PatchFolders returns the folders of a Derivation's patches in their order, for configPatches.
func PatchFolders() []string { return []string{"all/", "{{ .labels.role }}/", "node/{{ .name }}/"} }

// layersOf returns PatchFolders for a node.
func layersOf(n inventory.Node) []string { return []string{"all", n.MachineType(), "node/" + n.Name} }

// The files of a layer, in the order in which they are applied.
const (
	removedFile  = "10-removed.yaml"
	settingsFile = "20-settings.yaml"
	imagesFile   = "30-images.yaml.tmpl"
	secretFile   = "40-secrets.yaml"
)

var patchComments = map[string]string{
	removedFile:  "# These defaults of Talos are removed. A later patch may set them anew.\n",
	settingsFile: "# These settings differ from the defaults of Talos.\n",
	imagesFile:   "# These images have their version from the inventory.\n",
}

// ownNetwork stays in a node's own patches, so that a new node can have its network from the inventory.
var ownNetwork = slices.Concat(mainKeys("machine.network.hostname", "machine.network.interfaces"), wholeKinds(linkKinds...),
	wholeKinds("HostnameConfig", "LinkAliasConfig", "DHCPv4Config", "DHCPv6Config", "Layer2VIPConfig", "HCloudVIPConfig", "EthernetConfig"))

func wholeKinds(kinds ...string) (all []place) {
	for _, kind := range kinds {
		all = append(all, place{kind: kind})
	}
	return all
}

// harmless are the places that are not meant for secrets. Everything else counts as secret.
var harmless = slices.Concat(ownNetwork, mainKeys("debug", "persist", "machine.certSANs", "machine.network", "machine.time", "machine.sysctls", "machine.sysfs",
	"machine.install.image", "machine.install.disk", "machine.install.diskSelector", "machine.install.wipe", "machine.install.grubUseUKICmdline", "machine.install.legacyBIOSSupport",
	"machine.features", "machine.kernel", "machine.udev", "machine.disks", "machine.nodeLabels", "machine.nodeTaints", "machine.nodeAnnotations", "machine.controlPlane",
	"machine.kubelet", "machine.registries.mirrors", "machine.seccompProfiles", "cluster.clusterName", "cluster.controlPlane", "cluster.network", "cluster.discovery",
	"cluster.coreDNS", "cluster.proxy", "cluster.allowSchedulingOnControlPlanes", "cluster.allowSchedulingOnMasters", "cluster.externalCloudProvider.enabled",
	"cluster.etcd.image", "cluster.etcd.extraArgs", "cluster.etcd.advertisedSubnets", "cluster.etcd.listenSubnets", "cluster.apiServer", "cluster.controllerManager", "cluster.scheduler"),
	wholeKinds("ResolverConfig", "TimeSyncConfig", "StaticHostConfig", "NetworkRuleConfig", "NetworkDefaultActionConfig", "KubeSpanConfig", "SysctlConfig", "SysfsConfig",
		"KernelModuleConfig", "UdevRulesConfig", "WatchdogTimerConfig", "OOMConfig", "ZswapConfig", "VolumeConfig", "UserVolumeConfig", "RawVolumeConfig", "SwapVolumeConfig",
		"ExistingVolumeConfig", "FilesystemTrimConfig", "SecurityProfileConfig", "RegistryMirrorConfig", "DiscoveryServiceConfig", unattendedKind, "KubeletConfig", "KubeNodeConfig",
		"KubeClusterConfig", "KubeNetworkConfig", "KubePrismConfig", "KubeProxyConfig", "KubeCoreDNSConfig", "KubeFlannelCNIConfig", "KubeAPIServerConfig", "KubeSchedulerConfig",
		"KubeControllerManagerConfig", "KubeAdmissionControlConfig", "KubeAuditPolicyConfig", "KubeAuthorizerConfig", "KubeTalosAPIAccessConfig"))

// suspect finds a secret in a harmless place: by the name of its key, by a word in an argument, or as
// the login or query of a URL.
var suspect = regexp.MustCompile(`(?i)secret|token|passw|passphrase|credential|bearer|wireguard|keys?("|=)|"env"|-----BEGIN|://[^"\s]*[@?]`)

func (e edit) file() string {
	text := canonical(e.value)
	switch {
	case strings.Contains(text, versionInTemplate) && slices.ContainsFunc(componentImages, func(images []place) bool { return within(images, e.place) }):
		return imagesFile
	case strings.Contains(text, talosInTemplate) && slices.ContainsFunc(installerImages, e.contains):
		return imagesFile
	case !within(harmless, e.place), suspect.MatchString(`"` + strings.Join(e.path, `""`) + `"` + text):
		return secretFile
	}
	return settingsFile
}

// patchFiles puts each edit into the first layer whose nodes all have it.
func patchFiles(nodes []RunningNode, edits [][]edit, share bool) ([]DerivedFile, error) {
	type inLayer struct{ layer, signature string }
	size, having := map[string]int{}, map[inLayer]int{}
	for i, r := range nodes {
		for _, layer := range layersOf(r.Node) {
			size[layer]++
			for _, e := range edits[i] {
				having[inLayer{layer, e.signature()}]++
			}
		}
	}
	patches := map[string]tree{path.Join("all", settingsFile): nil} // git keeps no empty folder, and this one must exist
	for i, r := range nodes {
		layers := layersOf(r.Node)
		for _, e := range edits[i] {
			layer := layers[len(layers)-1]
			if share && !within(ownNetwork, e.place) {
				layer = layers[slices.IndexFunc(layers, func(l string) bool { return having[inLayer{l, e.signature()}] == size[l] })]
			}
			if file := path.Join(layer, removedFile); e.remove {
				patches[file] = patches[file].with(e, &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{textNode("$patch"), textNode("delete")}})
			}
			if file := path.Join(layer, e.file()); e.value != nil {
				patches[file] = patches[file].with(e, e.value)
			}
		}
	}
	files := make([]DerivedFile, 0, len(patches))
	for _, file := range slices.Sorted(maps.Keys(patches)) {
		data, err := patches[file].encode(patchComments[path.Base(file)])
		if err != nil {
			return nil, err
		}
		files = append(files, DerivedFile{file, path.Base(file) == secretFile, data})
	}
	return files, nil
}

// with returns a patch that has a value at the place of an edit.
func (t tree) with(e edit, value *yaml.Node) tree {
	if t.index(e.id()) < 0 {
		root := &yaml.Node{Kind: yaml.MappingNode}
		for _, key := range header {
			setValue(root, []string{key}, find(e.document, key))
		}
		t = append(t, document{kind: e.kind, root: root})
	}
	if len(e.path) > 0 {
		t.set(e.id(), e.path, value)
		return t
	}
	for i := 0; i+1 < len(value.Content); i += 2 {
		t.set(e.id(), []string{value.Content[i].Value}, value.Content[i+1])
	}
	return t
}

func (t tree) encode(comment string) ([]byte, error) {
	text := bytes.NewBufferString(comment)
	if len(t) == 0 {
		return text.Bytes(), nil
	}
	encoder := yaml.NewEncoder(text)
	const indent = 2
	encoder.SetIndent(indent)
	for _, d := range t {
		if err := encoder.Encode(d.root); err != nil {
			return nil, redacted(err)
		}
	}
	err := encoder.Close()
	return text.Bytes(), err
}
