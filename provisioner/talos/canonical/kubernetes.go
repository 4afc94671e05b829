package canonical

import (
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"gopkg.in/yaml.v3"
)

// kubernetes adds what every node knows of its cluster.
func (b *builder) kubernetes() {
	b.convert("KubeClusterConfig", "KubeNetworkConfig", "KubeAPIServerCAConfig", "KubePrismConfig")
	if c := b.cfg.K8sClusterConfig(); c != nil {
		b.add("KubeClusterConfig", "", "clusterName", c.ClusterName(), "endpoint", c.ClusterEndpoint())
	}
	if n := b.cfg.K8sNetworkConfig(); n != nil {
		b.add("KubeNetworkConfig", "", "dnsDomain", n.DNSDomain(), "podSubnets", n.PodCIDRs(), "serviceSubnets", n.ServiceCIDRs())
	}
	if ca := b.cfg.K8sAPIServerCAConfig(); ca != nil {
		b.add("KubeAPIServerCAConfig", "", "issuingCA", keyPair(ca.IssuingCA(), "cert"), "acceptedCAs", certificates(ca.AcceptedCAs()))
	}
	if p := b.cfg.K8sKubePrismConfig(); p != nil {
		b.add("KubePrismConfig", "", "port", p.Port(), "tlsServerName", p.TLSServerName())
		b.addSet("KubePrismConfig", "", "readinessCheck", p.ReadinessCheckEnabled())
	}
}

func (b *builder) node() {
	b.convert("KubeNodeConfig")
	n := b.cfg.K8sNodeConfig()
	b.add("KubeNodeConfig", "", "skipNodeRegistration", n.SkipNodeRegistration(), "registerWithFQDN", n.RegisterWithFQDN(),
		"nodeIP", object("validSubnets", n.NodeIP().ValidSubnets()), "labels", n.Labels(), "annotations", n.Annotations(), "taints", n.Taints())
}

func (b *builder) kubelet() {
	b.convert("KubeletConfig", "KubeCredentialProviderConfig", "KubeStaticPodConfig")
	k := b.cfg.K8sKubeletConfig()
	b.add("KubeletConfig", "", "image", k.Image(), "config", k.ExtraConfig(), "extraArgs", arguments(k.ExtraArgs()), "clusterDNS", k.ClusterDNS(),
		"defaultRuntimeSeccompProfileEnabled", k.DefaultRuntimeSeccompProfileEnabled())
	b.keep("machine.kubelet", object("extraMounts", k.ExtraMounts(), "disableManifestsDirectory", k.DisableManifestsDirectory()))
	var providers map[string]any
	if p := b.cfg.K8sCredentialProviderConfig(); p != nil {
		providers = p.Configuration()
		b.addSet("KubeCredentialProviderConfig", "", "configFiles", p.ConfigFiles())
	}
	b.add("KubeCredentialProviderConfig", "", "configuration", providers)
	b.add("KubeStaticPodConfig", "", "pod", unordered(each(b.cfg.K8sStaticPodConfigs(), func(p config.K8sStaticPodConfig) *yaml.Node {
		return nodeOf(p.Pod()) // the kubelet never sees the name of the document
	})))
}

// workloadResources leaves out the reservation that applies without a document, so that the generated one changes nothing.
func (b *builder) workloadResources() {
	const kind = "WorkloadResourceConfig"

	b.convert(kind)

	resources := b.cfg.WorkloadResourceConfig()
	if resources == nil {
		return
	}

	if reserved := config.ResolveMemoryReserved(b.cfg); reserved != config.DefaultMemoryReserved(b.cfg.Machine().Type()).Value() {
		b.add(kind, "", "reserved", object("memory", reserved))
	}

	addLimit := func(root string, limit config.MemoryLimit) {
		if !limit.IsZero() {
			b.add(kind, "", root, object("memory", object("limit", limit.String())))
		}
	}

	addLimit("kubepods", resources.KubepodsMemoryLimit())
	addLimit("taloscontainers", resources.TalosContainersMemoryLimit())
	addLimit("virtualMachines", resources.VirtualMachinesMemoryLimit())
}
