// Package legacy lists the values of the inventory's legacySections. It has no imports, so that the inventory does not
// depend on Talos' config types.
package legacy

// The sections that are generated from values of the node.
const (
	Interfaces = "machine.network.interfaces"
	Resolver   = "machine.network.nameservers"
	Install    = "machine.install"
)

// Section is a part of v1alpha1 whose keys a generated config can have instead of the documents of some kinds.
type Section struct {
	Name  string
	Kinds []string
}

// Sections returns every section.
func Sections() []Section {
	return []Section{
		{Interfaces, []string{"LinkConfig"}},
		{Install, []string{"UnattendedInstallConfig"}},
		{Resolver, []string{"ResolverConfig"}}, // with the search domains and hostDNS
		{"machine.kubelet", []string{"KubeletConfig", "KubeCredentialProviderConfig"}},
		{"machine.nodeLabels", []string{"KubeNodeConfig"}},
		{"machine.features.kubePrism", []string{"KubePrismConfig"}},
		{"cluster.discovery", []string{"DiscoveryServiceConfig", "DiscoveryIdentityConfig"}}, // Talos validates the keys together
		{"cluster.network", []string{"KubeNetworkConfig", "KubeFlannelCNIConfig"}},
		{"cluster.proxy", []string{"KubeProxyConfig"}},
		{"cluster.coreDNS", []string{"KubeCoreDNSConfig"}},
		{"cluster.apiServer", []string{"KubeAPIServerConfig", "KubeAuthenticationConfig", "KubeAuthorizerConfig", "KubeAdmissionControlConfig", "KubeAuditPolicyConfig"}},
		{"cluster.controllerManager", []string{"KubeControllerManagerConfig"}},
		{"cluster.scheduler", []string{"KubeSchedulerConfig"}},
		{"cluster.ca", []string{"KubeAPIServerCAConfig"}},
		{"cluster.secretboxEncryptionSecret", []string{"KubeEtcdEncryptionConfig"}},
		{"cluster.etcd", []string{"EtcdMemberConfig", "EtcdCAConfig"}},
	}
}

// SectionNames returns the name of every section.
func SectionNames() []string {
	all := Sections()
	names := make([]string, len(all))
	for i, s := range all {
		names[i] = s.Name
	}
	return names
}
