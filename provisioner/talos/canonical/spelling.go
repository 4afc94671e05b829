package canonical

import (
	"maps"
	"slices"
	"strings"
	"sync"
)

// Place is a key of a form. An empty Name stands for every document of the kind.
type Place struct {
	Kind, Name string
	Path       []string
}

// Overlaps reports whether a change is at, above or below the place.
func (p Place) Overlaps(c Change) bool {
	n := min(len(p.Path), len(c.Path))
	return p.Kind == c.Kind && (p.Name == "" || c.Name == "" || p.Name == c.Name) && slices.Equal(p.Path[:n], c.Path[:n])
}

// Kinds of documents since Talos 1.12, separated by spaces.
const (
	// AddressKinds have the addresses of a link.
	AddressKinds = "LinkConfig BondConfig BridgeConfig VLANConfig DummyLinkConfig WireguardConfig VRFConfig VethConfig MacVLANConfig VXLANConfig"
	// LinkKinds together replace machine.network.interfaces.
	LinkKinds = AddressKinds + " LinkAliasConfig DHCPv4Config DHCPv6Config Layer2VIPConfig HCloudVIPConfig"
)

// legacyKeys has the settings that a key of the legacy document decides, separated by spaces. The longest key wins, and
// the rest of a path is appended, unless the setting ends with "!". "*" is the name of a document, and "=" the key itself.
var legacyKeys = map[string]string{
	"machine.sysctls": "SysctlConfig.params", "machine.sysfs": "SysfsConfig.params", "machine.kernel": "KernelModuleConfig!",
	"machine.udev": "UdevRulesConfig", "machine.env": "EnvironmentConfig.variables", "machine.files": "= CRICustomizationConfig EtcFileConfig",
	"machine.baseRuntimeSpecOverrides": "CRIBaseRuntimeSpecConfig.overrides", "machine.features.imageCache": "ImageCacheConfig!",
	"machine.systemDiskEncryption.state":     "VolumeConfig[STATE].encryption",
	"machine.systemDiskEncryption.ephemeral": "VolumeConfig[EPHEMERAL].encryption",
	"machine.install":                        "= UnattendedInstallConfig!",
	"machine.install.disk":                   "UnattendedInstallConfig.provisioning.diskSelector", "machine.install.diskSelector": "UnattendedInstallConfig.provisioning.diskSelector!",
	"machine.install.wipe": "UnattendedInstallConfig.provisioning.wipe", "machine.install.image": "UnattendedInstallConfig.installer.image",
	"machine.install.extraKernelArgs": "=", "machine.install.grubUseUKICmdline": "=", "machine.install.legacyBIOSSupport": "=",
	"machine.disks": "= ExistingVolumeConfig!", "machine.seccompProfiles": "SeccompProfileConfig!",

	"machine.registries.mirrors.*": "RegistryMirrorConfig[*]", "machine.registries.mirrors.*.overridePath": "RegistryMirrorConfig[*].endpoints",
	"machine.registries.config.*.auth": "RegistryAuthConfig[*]", "machine.registries.config.*.tls": "RegistryTLSConfig[*]",
	"machine.registries.config.*.tls.clientIdentity.crt": "RegistryTLSConfig[*].clientIdentity.cert",

	"machine.network.hostname": "HostnameConfig", "machine.features.stableHostname": "HostnameConfig.auto",
	"machine.network.interfaces": "= " + LinkKinds, "machine.network.kubespan": "KubeSpanConfig", "machine.network.extraHostEntries": "StaticHostConfig",
	"machine.network.nameservers": "ResolverConfig.nameservers", "machine.network.searchDomains": "ResolverConfig.searchDomains.domains",
	"machine.network.disableSearchDomain": "ResolverConfig.searchDomains.disableDefault", "machine.features.hostDNS": "ResolverConfig.hostDNS",
	"machine.time": "TimeSyncConfig", "machine.time.disabled": "TimeSyncConfig.enabled", "machine.time.servers": "TimeSyncConfig.ntp.servers",

	"cluster.id": "DiscoveryIdentityConfig.clusterID", "cluster.secret": "DiscoveryIdentityConfig.clusterSecret",
	"cluster.discovery.enabled": "DiscoveryServiceConfig cluster.discovery", "cluster.discovery.registries.service": "DiscoveryServiceConfig!",

	"machine.kubelet": "KubeletConfig", "machine.kubelet.extraConfig": "KubeletConfig.config",
	"machine.kubelet.extraMounts": "=", "machine.kubelet.disableManifestsDirectory": "=",
	"machine.kubelet.credentialProviderConfig": "KubeCredentialProviderConfig.configuration", "machine.kubelet.nodeIP": "KubeNodeConfig.nodeIP",
	"machine.kubelet.registerWithFQDN": "KubeNodeConfig.registerWithFQDN", "machine.kubelet.skipNodeRegistration": "KubeNodeConfig.skipNodeRegistration",
	"machine.nodeLabels": "KubeNodeConfig.labels", "machine.nodeAnnotations": "KubeNodeConfig.annotations", "machine.nodeTaints": "KubeNodeConfig.taints",
	"cluster.allowSchedulingOnControlPlanes": "KubeNodeConfig.taints", "cluster.allowSchedulingOnMasters": "KubeNodeConfig.taints",
	"machine.pods": "KubeStaticPodConfig.pod", "machine.features.kubePrism": "KubePrismConfig", "machine.features.kubernetesTalosAPIAccess": "KubeTalosAPIAccessConfig",

	"cluster.clusterName":           "KubeClusterConfig.clusterName",
	"cluster.controlPlane.endpoint": "KubeClusterConfig.endpoint KubeServiceAccountConfig.issuer.issuerURL KubeServiceAccountConfig.accepted.audiences",
	"cluster.network":               "KubeNetworkConfig",
	"cluster.network.cni":           "KubeFlannelCNIConfig!", "cluster.network.cni.flannel": "KubeFlannelCNIConfig", "cluster.network.cni.urls": "KubeExternalManifestConfig.url",
	"cluster.extraManifests": "KubeExternalManifestConfig.url", "cluster.extraManifestHeaders": "KubeExternalManifestConfig.url!",
	"cluster.inlineManifests": "KubeInlineManifestConfig",
	"cluster.proxy":           "KubeProxyConfig", "cluster.proxy.disabled": "KubeProxyConfig.enabled",
	"cluster.coreDNS": "KubeCoreDNSConfig", "cluster.coreDNS.disabled": "KubeCoreDNSConfig.enabled",

	"cluster.apiServer": "KubeAPIServerConfig", "cluster.apiServer.extraVolumes": "=", "cluster.apiServer.certSANs": "KubeAPIServerConfig.certExtraSANs",
	"cluster.controlPlane.localAPIServerPort": "KubeAPIServerConfig.apiPort", "cluster.apiServer.admissionControl": "KubeAdmissionControlConfig",
	"cluster.apiServer.auditPolicy": "KubeAuditPolicyConfig.configuration", "cluster.apiServer.authorizationConfig": "KubeAuthorizerConfig",
	"cluster.controllerManager": "KubeControllerManagerConfig", "cluster.controllerManager.extraVolumes": "=",
	"cluster.controllerManager.extraArgs.node-cidr-mask-size-ipv4": "KubeNetworkConfig.nodeCIDRMaskSizeIPv4 KubeControllerManagerConfig.extraArgs.node-cidr-mask-size-ipv4",
	"cluster.controllerManager.extraArgs.node-cidr-mask-size-ipv6": "KubeNetworkConfig.nodeCIDRMaskSizeIPv6 KubeControllerManagerConfig.extraArgs.node-cidr-mask-size-ipv6",

	"cluster.scheduler": "KubeSchedulerConfig", "cluster.scheduler.extraVolumes": "=",
	"machine.controlPlane.controllerManager": "KubeControllerManagerConfig.enabled!", "machine.controlPlane.scheduler": "KubeSchedulerConfig.enabled!",

	"cluster.ca.crt": "KubeAPIServerCAConfig.issuingCA.cert KubeAPIServerCAConfig.acceptedCAs", "cluster.ca": "KubeAPIServerCAConfig.issuingCA",
	"cluster.acceptedCAs":      "KubeAPIServerCAConfig.acceptedCAs",
	"cluster.aggregatorCA.crt": "KubeAggregatorCAConfig.issuingCA.cert KubeAggregatorCAConfig.acceptedCAs", "cluster.aggregatorCA": "KubeAggregatorCAConfig.issuingCA",
	"cluster.serviceAccount":            "KubeServiceAccountConfig.issuer.privateKey!",
	"cluster.secretboxEncryptionSecret": "KubeEtcdEncryptionConfig.config", "cluster.aescbcEncryptionSecret": "KubeEtcdEncryptionConfig.config",

	"cluster.etcd": "EtcdMemberConfig", "cluster.etcd.subnet": "EtcdMemberConfig.advertisedSubnets EtcdMemberConfig.listenSubnets",
	"cluster.etcd.advertisedSubnets": "EtcdMemberConfig.advertisedSubnets EtcdMemberConfig.listenSubnets",
	"cluster.etcd.ca.crt":            "EtcdCAConfig.issuingCA.cert EtcdCAConfig.acceptedCAs", "cluster.etcd.ca": "EtcdCAConfig.issuingCA",
}

// LegacyKeys returns the keys of the legacy document whose settings have another place. "*" stands for any name.
func LegacyKeys() []string { return slices.Sorted(maps.Keys(legacyKeys)) }

// legacyPatterns has the keys of legacyKeys as paths, the longest first.
var legacyPatterns = sync.OnceValue(func() (patterns [][]string) {
	for _, key := range LegacyKeys() {
		patterns = append(patterns, strings.Split(key, "."))
	}
	slices.SortStableFunc(patterns, func(a, b []string) int { return len(b) - len(a) })
	return patterns
})

// Settings returns the places in a form that a key of a config decides.
func Settings(key Place) (places []Place) {
	i := -1
	if key.Kind == Legacy {
		i = slices.IndexFunc(legacyPatterns(), func(pattern []string) bool {
			return len(pattern) <= len(key.Path) && slices.EqualFunc(pattern, key.Path[:len(pattern)], func(p, k string) bool { return p == k || p == "*" })
		})
	}
	if i < 0 {
		return []Place{key}
	}
	pattern := legacyPatterns()[i]
	for setting := range strings.FieldsSeq(legacyKeys[strings.Join(pattern, ".")]) {
		if setting == "=" {
			places = append(places, key)
			continue
		}
		setting, whole := strings.CutSuffix(setting, "!")
		p := parsePlace(setting)
		if p.Name == "*" {
			p.Name = key.Path[slices.Index(pattern, "*")]
		}
		if !whole {
			p.Path = append(p.Path, key.Path[len(pattern):]...)
		}
		places = append(places, p)
	}
	return places
}

func parsePlace(text string) Place {
	path := strings.Split(text, ".")
	if path[0] == "machine" || path[0] == "cluster" {
		return Place{Kind: Legacy, Path: path}
	}
	kind, name, _ := strings.Cut(strings.TrimSuffix(path[0], "]"), "[")
	return Place{kind, name, path[1:]}
}

// SameSection reports whether a key of one kind may decide a setting of another kind, or under another name or path.
// That is so where the form leaves names out, or resolves aliases and selectors.
func SameSection(a, b string) bool {
	return slices.ContainsFunc([]string{
		LinkKinds, "UnattendedInstallConfig", "KubeExternalManifestConfig", "KubeStaticPodConfig", "DiscoveryServiceConfig", "CRICustomizationConfig",
		"TimeSyncConfig", "HostnameConfig", "KubeProxyConfig", "EtcdMemberConfig",
	}, func(section string) bool {
		kinds := strings.Fields(section)
		return slices.Contains(kinds, a) && slices.Contains(kinds, b)
	})
}
