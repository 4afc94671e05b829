package machineconfig

import (
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// remark describes a message of Talos' validation.
type remark struct {
	text  string         // a part of the message
	since int            // the first minor version of Talos with this message; 0 means all
	rule  inventory.Rule // our own rule that reports the same
	path  string         // the value in question, if the message does not name it
	hint  string
}

const oneHostname = "set the hostname only once: remove it from machine.network, or remove the HostnameConfig"

// remarks come from a comparison of v1alpha1_validation.go, and of the validation of the other
// documents, between the Talos branches release-1.9 and release-1.14.
var remarks = []remark{
	{text: "static hostname is already set", path: "machine.network.hostname", hint: oneHostname},
	{text: "stable hostname is already set", path: "machine.features.stableHostname", hint: "remove machine.features.stableHostname, or the HostnameConfig"},
	{text: "only allowed on control plane machines", hint: "move the document into a patch that only control planes read, as in controlplane/"},
	{text: "miimon was not specified", hint: setMiimon},
	{text: "unknown machine type", rule: inventory.RuleConfigType, path: "machine.type"},
	{text: "for machine type", rule: inventory.RuleConfigType, path: "machine.type"},
	{text: "either install disk or diskSelector", rule: inventory.RuleConfigDisk, path: "machine.install"},
	{text: "install disk selector is invalid", rule: inventory.RuleConfigDisk, path: "machine.install.diskSelector"},
	{text: "kind UnattendedInstallConfig", rule: inventory.RuleConfigDisk},
	{text: "UnattendedInstallConfig config is incompatible", rule: inventory.RuleConfigDisk, path: "machine.install"},
	{text: "provisioning.diskSelector.match", rule: inventory.RuleConfigDisk},
	{text: "install.extraKernelArgs and install.grubUseUKICmdline", since: 12, rule: inventory.RuleConfigArgs, path: "machine.install.extraKernelArgs"},
	{text: "provisioning config is not allowed for the", since: 11},
	{text: "is configured in both v1alpha1.Config and VolumeConfig", since: 12, path: "machine.systemDiskEncryption"},
	{text: "requires hostDNS.enabled to be true", since: 13},
	{text: ".machine.files is deprecated", since: 14, path: "machine.files"},
	{text: ".machine.baseRuntimeSpecOverrides is deprecated", since: 14, path: "machine.baseRuntimeSpecOverrides"},
	{text: "when cluster discovery (DiscoveryServiceConfig) is enabled", since: 14, path: "cluster.discovery"},
	{text: "etcd encryption config is required", since: 14},
}

func remarkOn(message string) remark {
	for _, r := range remarks {
		if strings.Contains(message, r.text) {
			return r
		}
	}
	return remark{}
}

// newestKnown is the minor version of the Talos library in use.
const newestKnown = 14

// kindSince is the minor version of Talos that introduced a kind of document. Other kinds are
// either older than the oldest supported version, or newer than the library.
var kindSince = map[string]int{
	"EthernetConfig": 10, "PCIDriverRebindConfig": 10, "UserVolumeConfig": 10,
	"ExistingVolumeConfig": 11, "RawVolumeConfig": 11, "SwapVolumeConfig": 11, "ZswapConfig": 11,
	"BondConfig": 12, "BridgeConfig": 12, "DHCPv4Config": 12, "DHCPv6Config": 12, "DummyLinkConfig": 12, "HCloudVIPConfig": 12,
	"HostnameConfig": 12, "Layer2VIPConfig": 12, "LinkAliasConfig": 12, "LinkConfig": 12, "OOMConfig": 12,
	"RegistryAuthConfig": 12, "RegistryMirrorConfig": 12, "RegistryTLSConfig": 12, "ResolverConfig": 12,
	"StaticHostConfig": 12, "TimeSyncConfig": 12, "VLANConfig": 12, "WireguardConfig": 12,
	"BlackholeRouteConfig": 13, "EnvironmentConfig": 13, "ExternalVolumeConfig": 13, "ImageVerificationConfig": 13,
	"KubeSpanConfig": 13, "RoutingRuleConfig": 13, "TCPProbeConfig": 13, "VRFConfig": 13,
	"BGPInstanceConfig": 14, "CRIBaseRuntimeSpecConfig": 14, "CRICustomizationConfig": 14, "ContainerConfig": 14,
	"DiscoveryIdentityConfig": 14, "DiscoveryServiceConfig": 14, "EtcFileConfig": 14, "FilesystemScrubConfig": 14,
	"FilesystemTrimConfig": 14, "HTTPProbeConfig": 14, "ImageCacheConfig": 14, "KernelModuleConfig": 14,
	"KubeAPIServerCAConfig": 14, "KubeAPIServerConfig": 14, "KubeAdmissionControlConfig": 14, "KubeAggregatorCAConfig": 14,
	"KubeAuditPolicyConfig": 14, "KubeAuthenticationConfig": 14, "KubeAuthorizerConfig": 14, "KubeClusterConfig": 14,
	"KubeControllerManagerConfig": 14, "KubeCoreDNSConfig": 14, "KubeCredentialProviderConfig": 14,
	"KubeEtcdEncryptionConfig": 14, "KubeExternalManifestConfig": 14, "KubeFlannelCNIConfig": 14,
	"KubeInlineManifestConfig": 14, "KubeNetworkConfig": 14, "KubeNodeConfig": 14, "KubePrismConfig": 14, "KubeProxyConfig": 14,
	"KubeSchedulerConfig": 14, "KubeServiceAccountConfig": 14, "KubeStaticPodConfig": 14, "KubeTalosAPIAccessConfig": 14,
	"KubeletConfig": 14, "LVMLogicalVolumeConfig": 14, "LVMVolumeGroupConfig": 14, "RAIDArrayConfig": 14,
	"SecurityProfileConfig": 14, "SysctlConfig": 14, "SysfsConfig": 14, "UdevRulesConfig": 14, "UnattendedInstallConfig": 14,
	"VethConfig": 14,
}
