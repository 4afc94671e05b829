package talosnode

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// kindsSince maps config kinds to the minor version of Talos 1 that introduced them. Older nodes
// refuse a config that contains one.
var kindsSince = map[string]int{
	"EthernetConfig": 10, "UserVolumeConfig": 10,
	"RawVolumeConfig": 11, "SwapVolumeConfig": 11, "ZswapConfig": 11,
	"HostnameConfig": 12, "ResolverConfig": 12, "TimeSyncConfig": 12, "LinkConfig": 12, "LinkAliasConfig": 12,
	"DHCPv4Config": 12, "DHCPv6Config": 12, "BondConfig": 12, "BridgeConfig": 12, "VLANConfig": 12,
	"DummyLinkConfig": 12, "WireguardConfig": 12, "StaticHostConfig": 12, "Layer2VIPConfig": 12, "HCloudVIPConfig": 12,
	"RegistryMirrorConfig": 12, "RegistryAuthConfig": 12, "RegistryTLSConfig": 12,
	"KubeSpanConfig":          13,
	"UnattendedInstallConfig": 14, "SecurityProfileConfig": 14, "SysctlConfig": 14, "SysfsConfig": 14, "KernelModuleConfig": 14,
	"UdevRulesConfig": 14, "EtcFileConfig": 14, "DiscoveryIdentityConfig": 14, "DiscoveryServiceConfig": 14,
	"KubeletConfig": 14, "KubeNodeConfig": 14, "KubeNetworkConfig": 14, "KubeClusterConfig": 14, "KubePrismConfig": 14,
	"KubeAPIServerConfig": 14, "KubeAPIServerCAConfig": 14, "KubeAggregatorCAConfig": 14, "KubeServiceAccountConfig": 14,
	"KubeControllerManagerConfig": 14, "KubeSchedulerConfig": 14, "KubeProxyConfig": 14, "KubeCoreDNSConfig": 14,
	"KubeFlannelCNIConfig": 14, "KubeEtcdEncryptionConfig": 14, "KubeAdmissionControlConfig": 14, "KubeAuditPolicyConfig": 14,
	"KubeAuthenticationConfig": 14, "KubeAuthorizerConfig": 14, "KubeInlineManifestConfig": 14, "KubeExternalManifestConfig": 14,
	"KubeStaticPodConfig": 14, "KubeTalosAPIAccessConfig": 14, "KubeCredentialProviderConfig": 14,
	"EtcdCAConfig": 15, "EtcdMemberConfig": 15, "WorkloadResourceConfig": 15, "DiskSMARTConfig": 15, "SeccompProfileConfig": 15,
}

// keysSince maps kinds to the keys that they got later, each with the minor version that introduced
// it. The v1alpha1 document has no kind. The table compares the YAML tags below
// pkg/machinery/config/types in Talos v1.9.6, v1.10.9, v1.11.6, v1.12.11, v1.13.9, v1.14.1 and v1.15.0. It is
// not complete.
var keysSince = map[string]map[string]int{
	"":                {"machine.install.grubUseUKICmdline": 12, "cluster.network.cni.flannel.kubeNetworkPoliciesEnabled": 13, "machine.features.trustdCheckExtKeyUsage": 15},
	"KubePrismConfig": {"readinessCheck": 15},
	"BondConfig":      {"primary": 15},
	"DHCPv4Config":    {"ignoreRoutes": 14},
	"EthernetConfig":  {"wakeOnLan": 12},
	"ResolverConfig":  {"hostDNS": 14, "nameservers.protocol": 14, "nameservers.tlsServerName": 14},
	"TimeSyncConfig":  {"ntp.useNTS": 14},
	"UserVolumeConfig": {
		"filesystem.projectQuotaSupport": 11, "encryption.keys.lockToState": 11, "volumeType": 12, "mount": 13,
		"encryption.allowDiscards": 14, "filesystem.xfs": 14, "scrub": 14, "trim": 14,
	},
	"VolumeConfig": {"encryption": 11, "mount": 13, "encryption.allowDiscards": 14, "filesystem": 14, "scrub": 14, "trim": 14},
}

// unsupported returns the error of a node of this minor version for a kind or a key that it does
// not know. It returns none for invalid YAML, which other checks report.
func unsupported(data []byte, minor int) error {
	decoder := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var document yaml.Node
		var head struct{ Kind string }
		if decoder.Decode(&document) != nil || document.Decode(&head) != nil {
			return nil //nolint:nilerr // the config has ended, or the loader reports it
		}
		if kindsSince[head.Kind] > minor {
			return fmt.Errorf("error decoding document /%s/ (line %d): %q %q: not registered", head.Kind, 1, head.Kind, "v1alpha1")
		}
		for _, key := range slices.Sorted(maps.Keys(keysSince[head.Kind])) {
			if keysSince[head.Kind][key] > minor && hasKey(&document, key) {
				return fmt.Errorf("unknown keys found during decoding:\n%s", key)
			}
		}
	}
}

// hasKey reports whether a path of keys, joined by dots, exists. It looks into every item of a list.
func hasKey(node *yaml.Node, path string) bool {
	if node.Kind != yaml.MappingNode {
		return slices.ContainsFunc(node.Content, func(item *yaml.Node) bool { return hasKey(item, path) })
	}
	first, rest, deeper := strings.Cut(path, ".")
	for pair := range slices.Chunk(node.Content, 2) {
		if pair[0].Value == first {
			return !deeper || hasKey(pair[1], rest)
		}
	}
	return false
}
