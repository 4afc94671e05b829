package release

import "slices"

// This file has what is known about each minor version of Talos and Kubernetes. docs/contributing/recipes.md says how to add one.

// TalosMinor describes a minor version of Talos 1.
type TalosMinor struct {
	Minor int
	// LatestPatch is of the day PatchesDate. The Image Factory lists the releases under /versions.
	LatestPatch int
	// DefaultKubernetes is for new clusters. It is the default of a release of this minor version.
	DefaultKubernetes string
	Etcd              Etcd
	// NewKinds are the config documents that it has introduced.
	NewKinds []string
}

// Etcd has minor versions of etcd 3. Zero means that the version is unknown, or that there is no limit.
type Etcd struct {
	// Bundled is DefaultEtcdVersion. Oldest and Newest know the flags that Talos passes in
	// internal/app/machined/pkg/system/services/etcd.go: experimental ones up to 1.13, which etcd 3.7 has removed, and
	// feature gates since 1.14, which 3.5 does not have.
	Bundled, Oldest, Newest int
}

// PatchesDate is when the latest patches of Talos were looked up.
const PatchesDate = "2027-01-09"

// talosMinors end with the version of the Talos library in go.mod.
var talosMinors = []TalosMinor{
	{
		Minor: 9, LatestPatch: 6, DefaultKubernetes: "1.32.3", Etcd: Etcd{Bundled: 5, Newest: 6},
	},
	{
		Minor: 10, LatestPatch: 9, DefaultKubernetes: "1.33.4", Etcd: Etcd{Bundled: 5, Newest: 6},
		NewKinds: []string{
			"EthernetConfig", "PCIDriverRebindConfig", "UserVolumeConfig",
		},
	},
	{
		Minor: 11, LatestPatch: 6, DefaultKubernetes: "1.34.1", Etcd: Etcd{Bundled: 6, Newest: 6},
		NewKinds: []string{
			"ExistingVolumeConfig", "RawVolumeConfig", "SwapVolumeConfig", "ZswapConfig",
		},
	},
	{
		Minor: 12, LatestPatch: 12, DefaultKubernetes: "1.35.8", Etcd: Etcd{Bundled: 6, Newest: 6},
		NewKinds: []string{
			"BondConfig", "BridgeConfig", "DHCPv4Config", "DHCPv6Config", "DummyLinkConfig", "HCloudVIPConfig", "HostnameConfig",
			"Layer2VIPConfig", "LinkAliasConfig", "LinkConfig", "OOMConfig", "RegistryAuthConfig", "RegistryMirrorConfig",
			"RegistryTLSConfig", "ResolverConfig", "StaticHostConfig", "TimeSyncConfig", "VLANConfig", "WireguardConfig",
		},
	},
	{
		Minor: 13, LatestPatch: 14, DefaultKubernetes: "1.36.3", Etcd: Etcd{Bundled: 6, Newest: 6},
		NewKinds: []string{
			"BlackholeRouteConfig", "EnvironmentConfig", "ExternalVolumeConfig", "ImageVerificationConfig", "KubeSpanConfig",
			"RoutingRuleConfig", "TCPProbeConfig", "VRFConfig",
		},
	},
	{
		Minor: 14, LatestPatch: 9, DefaultKubernetes: "1.37.0", Etcd: Etcd{Bundled: 7, Oldest: 6},
		NewKinds: []string{
			"BGPInstanceConfig", "CRIBaseRuntimeSpecConfig", "CRICustomizationConfig", "ContainerConfig", "DiscoveryIdentityConfig",
			"DiscoveryServiceConfig", "EtcFileConfig", "FilesystemScrubConfig", "FilesystemTrimConfig", "HTTPProbeConfig",
			"ImageCacheConfig", "KernelModuleConfig", "KubeAPIServerCAConfig", "KubeAPIServerConfig", "KubeAdmissionControlConfig",
			"KubeAggregatorCAConfig", "KubeAuditPolicyConfig", "KubeAuthenticationConfig", "KubeAuthorizerConfig",
			"KubeClusterConfig", "KubeControllerManagerConfig", "KubeCoreDNSConfig", "KubeCredentialProviderConfig",
			"KubeEtcdEncryptionConfig", "KubeExternalManifestConfig", "KubeFlannelCNIConfig", "KubeInlineManifestConfig",
			"KubeNetworkConfig", "KubeNodeConfig", "KubePrismConfig", "KubeProxyConfig", "KubeSchedulerConfig",
			"KubeServiceAccountConfig", "KubeStaticPodConfig", "KubeTalosAPIAccessConfig", "KubeletConfig",
			"LVMLogicalVolumeConfig", "LVMVolumeGroupConfig", "RAIDArrayConfig", "SecurityProfileConfig", "SysctlConfig",
			"SysfsConfig", "UdevRulesConfig", "UnattendedInstallConfig", "VethConfig",
		},
	},
	{
		Minor: 15, LatestPatch: 0, DefaultKubernetes: "1.38.0", Etcd: Etcd{Bundled: 7, Oldest: 6},
		NewKinds: []string{
			"CPUPartitionConfig", "CPUScalingConfig", "ContentLibraryConfig", "DiskSMARTConfig", "EtcdCAConfig", "EtcdMemberConfig",
			"InlineDataVolumeConfig", "KubeAuthenticationWebhookConfig", "MacVLANConfig", "NetworkLinkIngressConfig",
			"SeccompProfileConfig", "StaticEndpointsConfig", "StoragePoolConfig", "VXLANConfig", "VirtualMachineConfig",
			"VirtualMachineProfileConfig", "WorkloadResourceConfig",
		},
	},
}

// kubernetesPatches are the latest releases on 2026-12-23. They end with the newest minor version that a known Talos runs.
var kubernetesPatches = []Version{
	{Major: 1, Minor: 30, Patch: 14}, {Major: 1, Minor: 31, Patch: 14}, {Major: 1, Minor: 32, Patch: 13}, {Major: 1, Minor: 33, Patch: 13},
	{Major: 1, Minor: 34, Patch: 13}, {Major: 1, Minor: 35, Patch: 12}, {Major: 1, Minor: 36, Patch: 8}, {Major: 1, Minor: 37, Patch: 4},
	{Major: 1, Minor: 38, Patch: 0},
}

// ListTalosMinors returns the known versions, oldest first.
func ListTalosMinors() []TalosMinor { return slices.Clone(talosMinors) }

// NewestTalos returns the newest known version.
func NewestTalos() TalosMinor { return talosMinors[len(talosMinors)-1] }

// FindTalos returns the known version that is closest to a minor version.
func FindTalos(minor int) TalosMinor {
	i := slices.IndexFunc(talosMinors, func(t TalosMinor) bool { return t.Minor >= minor })
	if i < 0 {
		return NewestTalos()
	}

	return talosMinors[i]
}

// ListKubernetesPatches returns the latest release of each known minor version, oldest first.
func ListKubernetesPatches() []Version { return slices.Clone(kubernetesPatches) }

// NewestKubernetes returns the newest known minor version of Kubernetes 1.
func NewestKubernetes() int { return kubernetesPatches[len(kubernetesPatches)-1].Minor }

// Support says how a version relates to the known ones. The values are in the order of the versions.
type Support int

// The values of Support.
const (
	TooOld Support = iota
	Known
	// Untested is the minor version after the newest known one. It is allowed, because it is released before we can know it.
	Untested
	TooNew
)

// JudgeTalos returns the support of a version of Talos.
func JudgeTalos(major, minor int) Support {
	return judge(major, minor, talosMinors[0].Minor, NewestTalos().Minor)
}

// JudgeKubernetes returns the support of a version of Kubernetes.
func JudgeKubernetes(major, minor int) Support {
	return judge(major, minor, kubernetesPatches[0].Minor, NewestKubernetes())
}

func judge(major, minor, oldest, newest int) Support {
	switch {
	case major > 1:
		return TooNew
	case major < 1, minor < oldest:
		return TooOld
	case minor <= newest:
		return Known
	case minor == newest+1:
		return Untested
	}

	return TooNew
}
