package machineconfig

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// plugin is what a config says about the network plug-in of its cluster.
type plugin struct {
	none      bool // cluster.network.cni.name is none, or the documents of Talos 1.14 have no plug-in
	manifests bool // it contains manifests, and one of them may be a plug-in
	subnets   bool // it has a KubeNetworkConfig
	flannel   bool // it has a KubeFlannelCNIConfig
}

func (p *plugin) read(kind string, d *yaml.Node) {
	switch kind {
	case MainKind:
		p.none = Scalar(d, "cluster", "network", "cni", "name") == "none"
		p.manifests = p.manifests || len(Items(Find(d, "cluster", "extraManifests"))) > 0 ||
			slices.ContainsFunc(FindAll(d, "cluster", "inlineManifests", "contents"), mayBePlugin)
	case "KubeInlineManifestConfig":
		p.manifests = p.manifests || mayBePlugin(Find(d, "manifest"))
	case "KubeExternalManifestConfig":
		p.manifests = true
	case "KubeNetworkConfig":
		p.subnets = true
	case "KubeFlannelCNIConfig":
		p.flannel = true
	}
}

// passiveKinds are objects of Kubernetes that start no pod.
var passiveKinds = []string{
	"Namespace", "Secret", "ConfigMap", "ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding",
	"CustomResourceDefinition", "PriorityClass", "RuntimeClass", "StorageClass",
}

// mayBePlugin reports whether a manifest may start a pod, which could be a plug-in or install one.
func mayBePlugin(manifest *yaml.Node) bool {
	text := Scalar(manifest)
	if strings.Contains(text, "DaemonSet") { // this saves parsing the long manifest of a plug-in
		return true
	}
	return slices.ContainsFunc(slices.Collect(input.Documents([]byte(text))), func(object input.Document) bool {
		return !slices.Contains(passiveKinds, Scalar(object.Root, "kind"))
	})
}

// ofTalos reports whether Talos installs its own plug-in.
func (p plugin) ofTalos() bool { return !p.none && (!p.subnets || p.flannel) }

// NetworkFromManifests reports whether only the config's manifests can bring a network plug-in.
func (c Config) NetworkFromManifests() bool {
	p := c.Of().Facts.plugin
	return p.manifests && !p.ofTalos()
}

// BringsNetwork reports whether the config installs a network plug-in, or manifests that may
// contain one. Otherwise no node of the cluster is Ready until a person installs one.
func (c Config) BringsNetwork() bool {
	p := c.Of().Facts.plugin
	return p.manifests || p.ofTalos()
}
