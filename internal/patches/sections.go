package patches

import "slices"

// Section is a value of the inventory's legacySections. A generated config then has the keys of some kinds instead of
// their documents.
type Section struct {
	Name  string
	Kinds []string
}

// Sections returns those that a generated config can keep in v1alpha1.
func Sections() []Section {
	return []Section{
		{"machine.network.interfaces", []string{"LinkConfig"}},
		{"machine.install", []string{"UnattendedInstallConfig"}},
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
	}
}

// SectionOf returns the name of what stays in v1alpha1 if the keys of a kind do, or "" if it has none. listed means that it
// is one of Sections. For the others, it is enough that the patches keep their keys.
func SectionOf(kind string) (name string, listed bool) {
	for _, s := range Sections() {
		if slices.Contains(s.Kinds, kind) {
			return s.Name, true
		}
	}
	if i := slices.IndexFunc(table(), func(c Conflict) bool { return c.Kind == kind }); i >= 0 {
		return table()[i].Key, false
	}
	return "", false
}
