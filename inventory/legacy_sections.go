package inventory

// The sections that are generated from values of the node.
const (
	LegacyInterfaces = "machine.network.interfaces"
	LegacyResolver   = "machine.network.nameservers"
	LegacyInstall    = "machine.install"
)

// LegacySection is a part of v1alpha1 whose keys a generated config can have instead of the documents of some kinds.
type LegacySection struct {
	Name  string
	Kinds []string
}

// LegacySections returns every section.
func LegacySections() []LegacySection {
	return []LegacySection{
		{LegacyInterfaces, []string{"LinkConfig"}},
		{LegacyInstall, []string{"UnattendedInstallConfig"}},
		{LegacyResolver, []string{"ResolverConfig"}}, // with the search domains and hostDNS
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

// LegacySectionNames returns the name of every section.
func LegacySectionNames() []string {
	all := LegacySections()
	names := make([]string, len(all))
	for i, s := range all {
		names[i] = s.Name
	}
	return names
}
