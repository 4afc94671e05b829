package compare

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// sourceFolder is where Talos v1.15.0 has its controllers.
const sourceFolder = "internal/app/machined/pkg/controllers/"

const bootTasks = "../runtime/v1alpha1/v1alpha1_sequencer_tasks.go"

// effectTable gives the effect of every setting of the canonical form, in which a worker has no settings of the control plane.
// The most specific row wins. A test compares it with the types of machinery.
var effectTable = slices.Concat(machineRules, networkRules, kubernetesRules, volumeRules, breakingRules)

var machineRules = []rule{
	{keys: "debug", effect: EffectNow, observer: NotVerified, quick: true, source: "../runtime/v1alpha2/v1alpha2_controller.go", note: "Services see it when they restart."},
	{keys: "machine.ca machine.acceptedCAs machine.certSANs machine.features.trustdCheckExtKeyUsage", effect: EffectNow, observer: NotVerified, source: "secrets/root.go"},
	{keys: "SysctlConfig", effect: EffectNow, observer: ObserveKernelParams, quick: true, source: "runtime/kernel_param_config.go"},
	{keys: "SysfsConfig", when: noDevice, effect: EffectNow, observer: ObserveKernelParams, quick: true, source: "runtime/kernel_param_config.go"},
	{
		keys: "SysfsConfig", effect: EffectNow, observer: ObserveKernelParams,
		source: "runtime/kernel_param_config.go", note: "It can reset a network card or a disk.",
	},
	{keys: "machine.logging", effect: EffectNow, observer: NotVerified, quick: true, source: "../runtime/v1alpha2/v1alpha2_controller.go"},
	{keys: "KmsgLogConfig EventSinkConfig", effect: EffectNow, observer: NotVerified, quick: true, source: "runtime/kmsg_log_config.go runtime/events_sink_config.go"},
	{keys: "OOMConfig WatchdogTimerConfig", effect: EffectNow, observer: NotVerified, source: "runtime/oom.go runtime/watchdog_timer_config.go"},
	{
		keys: "EtcFileConfig", when: &condition{"`machine.files` has written the same file", replacesMountedFile},
		effect: EffectReboot, observer: ObserveBoot, source: "files/etcfile.go " + bootTasks,
		note: "That file is a mount point until the next boot, so Talos cannot replace it.",
	},
	{keys: "EtcFileConfig UdevRulesConfig", effect: EffectNow, observer: NotVerified, source: "files/etc_file_config.go files/udev.go"},
	{keys: "ExtensionServiceConfig", effect: EffectNow, observer: ObserveServices, source: "runtime/extension_service.go", note: "The service restarts."},
	{keys: "ContainerConfig InlineDataVolumeConfig", effect: EffectNow, observer: NotVerified, source: "containers/config.go files/inline_data_volume.go"},
	{
		keys: "VirtualMachineConfig VirtualMachineProfileConfig ContentLibraryConfig StoragePoolConfig", effect: EffectNow, observer: NotVerified,
		source: "hypervisor/virtual_machine_spec.go hypervisor/content_library.go storage/storage_pool_spec.go",
		note:   "A running virtual machine keeps its profile until it is stopped.",
	},
	{keys: "CPUScalingConfig DiskSMARTConfig", effect: EffectNow, observer: NotVerified, quick: true, source: "hardware/cpu_scaling_config.go block/smart_status.go"},
	{keys: "CPUPartitionConfig", effect: EffectReboot, observer: ObserveBoot, source: "runtime/cpu_partition_config.go"},
	{
		keys: "WorkloadResourceConfig", effect: EffectNow, observer: ObserveKubelet,
		source: "runtime/workload_resource_config.go k8s/kubelet_config.go", note: "The kubelet restarts, and a lower limit can kill workloads.",
	},
	{keys: "PCIDriverRebindConfig", effect: EffectNow, observer: NotVerified, source: "hardware/pci_driver_rebind_config.go"},
	{keys: "ImageVerificationConfig", effect: EffectNow, observer: ObservePull, quick: true, source: "security/image_verification_config.go"},
	{keys: "SideroLinkConfig", effect: EffectNow, observer: NotVerified, source: "siderolink/config.go"},
	{keys: "RegistryMirrorConfig RegistryTLSConfig", effect: EffectNow, observer: ObservePull, quick: true, source: "cri/registries_config.go"},
	{keys: "ImageCacheConfig", effect: EffectNow, observer: ObservePull, source: "cri/image_cache_config.go"},
	{
		keys: "SeccompProfileConfig",
		when: documentExists, effect: EffectPods, observer: NotVerified, quick: true,
		source: "cri/seccomp_profile.go", note: "A running container keeps its filter.",
	},
	{keys: "SeccompProfileConfig", effect: EffectNow, observer: NotVerified, quick: true, source: "cri/seccomp_profile.go"},
	{keys: "CRICustomizationConfig", effect: EffectNow, observer: ObserveServices, source: "cri/service.go", restarts: "the container runtime restarts"},
	{
		keys:   "CRIBaseRuntimeSpecConfig",
		effect: EffectPods, observer: ObserveServices,
		source: "cri/service.go",
		note:   "The container runtime restarts, but running containers keep their spec.",
	},
	{keys: "KernelModuleConfig", when: addedWithoutParameters, effect: EffectNow, observer: NotVerified, source: "runtime/kernel_module_spec.go"},

	{
		keys: "KernelModuleConfig", effect: EffectReboot, observer: NotVerified,
		source: "runtime/kernel_module_spec.go", note: "Talos never unloads a module, and ignores the parameters of one that is already loaded.",
	},
	{
		keys: "RegistryAuthConfig", when: beforeDocuments, effect: EffectReboot, observer: ObservePull,
		source: "cri/registries_config.go", note: "containerd reads credentials only when it starts.",
	},
	{keys: "RegistryAuthConfig", effect: EffectNow, observer: ObservePull, source: "files/cri_config.go cri/service.go", note: "The container runtime restarts."},
	{
		keys:   "TrustedRootsConfig",
		effect: EffectReboot, observer: ObservePull,
		source: "secrets/trusted_roots.go cri/service.go",
		note:   "containerd reads the roots only when it starts. Apply them before a registry mirror that needs them.",
	},
	{keys: "machine.files", effect: EffectReboot, observer: ObserveBoot, source: bootTasks},
	{keys: "EnvironmentConfig", effect: EffectReboot, observer: ObserveBoot, source: "runtime/environment.go", note: "A running service keeps its environment."},
	{
		keys: "SecurityProfileConfig", effect: EffectReboot, observer: ObserveBoot, source: "../sandboxd/enabled.go " + bootTasks,
		note: "Only a boot starts `sandboxd`, and a restart of the container runtime would wait for it.",
	},
	{keys: "SecurityProfileConfig.ignoreCtrlAltDelete", effect: EffectNow, observer: NotVerified, quick: true, source: "../runtime/v1alpha1/v1alpha1_controller.go"},
	{keys: "machine.type machine.token", effect: EffectReboot, observer: ObserveBoot, source: "secrets/root.go", note: "Services read them when they start."},
	{
		keys: "version persist machine.features.rbac machine.features.apidCheckExtKeyUsage", effect: EffectNow, observer: NotVerified, quick: true,
		source: "/pkg/machinery/config/types/v1alpha1/v1alpha1_types.go", note: "Talos 1.14 ignores them.",
	},
	{
		keys: "version persist machine.type machine.token machine.files machine.env machine.udev machine.disks machine.baseRuntimeSpecOverrides machine.systemDiskEncryption " +
			"machine.features.rbac machine.features.apidCheckExtKeyUsage machine.features.stableHostname machine.features.diskQuotaSupport cluster.etcd",
		written: true, when: beforeDocuments, effect: EffectReboot, observer: ObserveBoot, source: "../runtime/v1alpha1/v1alpha1_runtime.go",
		note: "These versions refuse any edit of the keys without a reboot (`CanApplyImmediate`), even a move.",
	},

	{
		keys: "machine.install.extraKernelArgs", effect: EffectUpgrade, observer: ObservePending, quick: true, source: "/internal/pkg/install/install.go",
		note: "Only with GRUB and the legacy upgrade API. Otherwise kernel arguments come from the schematic.",
	},
	{
		keys: "machine.install.grubUseUKICmdline machine.install.legacyBIOSSupport", effect: EffectUpgrade, observer: ObservePending, quick: true,
		source: "/cmd/installer/cmd/installer/install.go",
	},
	{
		keys:   "UnattendedInstallConfig.installer.image",
		effect: EffectUpgrade, observer: ObservePending, quick: true, source: bootTasks + " runtime/unattended_install.go",
		note: "Never counts as drift: an upgrade takes its image from the inventory.",
	},
	{keys: "machine.install UnattendedInstallConfig", effect: EffectReinstall, observer: ObservePending, quick: true, source: bootTasks + " runtime/unattended_install.go"},
}

const keptNote = "The kernel keeps the old value until then."

var networkRules = []rule{
	{
		keys:   "machine.network.interfaces LinkConfig BondConfig BridgeConfig VLANConfig VRFConfig VethConfig DummyLinkConfig WireguardConfig MacVLANConfig VXLANConfig",
		effect: EffectNow, observer: ObserveAddresses, traffic: true,
		source: "network/link_config.go network/address_config.go network/route_config.go",
		note:   "Talos would keep an MTU that is removed, so the rollout first sets it to 1500.",
	},
	{
		keys:   "VLANConfig.mtu BridgeConfig.mtu VRFConfig.mtu VethConfig.mtu DummyLinkConfig.mtu WireguardConfig.mtu MacVLANConfig.mtu VXLANConfig.mtu",
		when:   inheritedMTURemoved,
		effect: EffectReboot, observer: ObserveBoot, traffic: true, source: "network/link_spec.go", note: keptNote,
	},
	{
		keys: "LinkConfig.multicast BondConfig.multicast BridgeConfig.multicast VLANConfig.multicast BondConfig.hardwareAddr BridgeConfig.hardwareAddr", when: removedFromLink,
		effect: EffectReboot, observer: ObserveBoot, traffic: true, source: "network/link_spec.go", note: keptNote,
	},
	{keys: "EthernetConfig", when: valueRemoved, effect: EffectReboot, observer: ObserveBoot, traffic: true, source: "network/ethernet_spec.go", note: keptNote},
	{
		keys: "LinkAliasConfig EthernetConfig", effect: EffectNow, observer: ObserveAddresses, traffic: true,
		source: "network/link_alias_config.go network/ethernet_config.go",
	},
	{
		keys: "DHCPv4Config DHCPv6Config Layer2VIPConfig HCloudVIPConfig", effect: EffectNow, observer: ObserveAddresses, traffic: true,
		source: "network/operator_config.go network/operator_vip_config.go",
	},
	{
		keys: "BlackholeRouteConfig RoutingRuleConfig BGPInstanceConfig", effect: EffectNow, observer: NotVerified, traffic: true,
		source: "network/route_config.go network/routing_rule_config.go network/bgp_instance_config.go",
	},
	{
		keys: "NetworkDefaultActionConfig NetworkRuleConfig NetworkLinkIngressConfig", effect: EffectNow, observer: NotVerified, traffic: true,
		source: "network/nftables_chain_config.go",
	},
	{keys: "StaticEndpointsConfig", effect: EffectNow, observer: NotVerified, quick: true, source: "k8s/static_endpoint.go"},
	{keys: "HostnameConfig", effect: EffectNow, observer: ObserveAddresses, source: "network/hostname_config.go"},
	{
		keys: "ResolverConfig.nameservers ResolverConfig.searchDomains.domains ResolverConfig.hostDNS.forwardKubeDNSToHost",
		when: otherPodResolver, effect: EffectPods, observer: ObserveResolver,
		source: "network/etcfile.go k8s/kubelet_spec.go",
		note:   "The node uses it at once. Running pods, such as CoreDNS, keep their `resolv.conf`.",
	},
	{
		keys:   "ResolverConfig StaticHostConfig",
		effect: EffectNow, observer: ObserveResolver,
		source: "network/hostdns_config.go network/resolver_config.go network/static_host.go",
	},
	{keys: "machine.features.nodeAddressSortAlgorithm", effect: EffectNow, observer: ObserveAddresses, source: "network/node_address_sort_algorithm.go"},
	{keys: "TimeSyncConfig", effect: EffectNow, observer: NotVerified, quick: true, source: "network/timeserver_config.go time/sync.go"},
	{keys: "TCPProbeConfig HTTPProbeConfig", effect: EffectNow, observer: NotVerified, source: "network/probe_config.go"},
	{
		keys: "KubeSpanConfig.enabled KubeSpanConfig.mtu",
		when: onControlPlane(otherValue(kubeSpanMTU)), effect: EffectManifests, observer: ObserveManifests,
		source: "kubespan/config.go k8s/control_plane.go",
		note:   "KubeSpan changes immediately, but since Talos 1.14 the Flannel manifest contains its MTU.",
	},
	{keys: "KubeSpanConfig KubeSpanEndpointsConfig", effect: EffectNow, observer: NotVerified, traffic: true, source: "kubespan/config.go"},
	{
		keys: "cluster.discovery DiscoveryIdentityConfig DiscoveryServiceConfig", effect: EffectNow, observer: NotVerified,
		source: "cluster/config.go",
	},
}

const (
	podSubnetKey       = "KubeNetworkConfig.podSubnets"
	serviceSubnetKey   = "KubeNetworkConfig.serviceSubnets"
	clusterDNSKeys     = "KubeletConfig.config.clusterDNS KubeletConfig.clusterDNS"
	seccompDefaultKeys = "KubeletConfig.defaultRuntimeSeccompProfileEnabled KubeletConfig.config.seccompDefault"
	taintFlagKey       = "KubeletConfig.extraArgs.register-with-taints"
	taintListKey       = "KubeletConfig.config.registerWithTaints"
	labelFlagKey       = "KubeletConfig.extraArgs.node-labels"
	hostDNSForwardKey  = "ResolverConfig.hostDNS.forwardKubeDNSToHost"
	manifestsNote      = "New objects appear at once. Only changes to existing ones wait for the manifest step."
	renderedManifests  = "k8s/control_plane.go k8s/manifest_apply.go"
)

var kubernetesRules = []rule{
	{
		keys: "KubeletConfig KubeCredentialProviderConfig machine.kubelet.extraMounts machine.kubelet.disableManifestsDirectory", effect: EffectNow, observer: ObserveKubelet,
		source: "k8s/kubelet_config.go", note: "The kubelet restarts.",
	},
	{
		keys: clusterDNSKeys,
		when: otherValue(clusterDNS), effect: EffectPods, observer: ObserveKubelet,
		source: "k8s/kubelet_spec.go", note: "The kubelet restarts, but running pods keep their `resolv.conf`. The probe pod asks the new address.",
	},
	{
		keys: seccompDefaultKeys,
		when: otherValue(seccompDefault), effect: EffectPods, observer: ObserveKubelet,
		source: "k8s/kubelet_spec.go", note: "The kubelet restarts, but running containers keep their profile.",
	},
	{
		keys: taintFlagKey + " " + taintListKey,
		when: otherMarks(registeredTaints), effect: EffectRegistration, observer: ObserveKubelet,
		source: "k8s/kubelet_spec.go", note: "The kubelet restarts. An existing Node needs `kubectl taint`.",
	},
	{
		keys: labelFlagKey,
		when: otherMarks(registeredLabels), effect: EffectRegistration, observer: ObserveKubelet,
		source: "k8s/kubelet_spec.go", note: "The kubelet restarts. An existing Node needs `kubectl label`.",
	},
	{keys: "KubeStaticPodConfig", effect: EffectNow, observer: ObserveStaticPods, source: "k8s/static_pod_config.go"},
	{
		keys: "KubeNodeConfig.taints", when: onWorker,
		effect: EffectNow, observer: ObserveNodeObject, quick: true, needs: "kubectl taint", source: "k8s/kubelet_spec.go k8s/node_apply.go",
		note: "A worker may not change its taints (NodeRestriction), so try mode fails unless `kubectl taint` has made the change.",
	},
	{
		keys:   "KubeNodeConfig",
		effect: EffectNow, observer: ObserveNodeObject, quick: true,
		source: "k8s/node_apply.go",
	},
	{keys: "KubeNodeConfig.annotations", effect: EffectNow, observer: NotVerified, quick: true, source: "k8s/node_apply.go"},
	{
		keys:   "KubeNodeConfig.nodeIP KubeNodeConfig.registerWithFQDN KubeNodeConfig.skipNodeRegistration cluster.externalCloudProvider",
		effect: EffectNow, observer: ObserveKubelet, traffic: true,
		source: "k8s/kubelet_spec.go", note: "The kubelet restarts.",
	},
	{
		keys: "KubeAPIServerConfig KubeControllerManagerConfig KubeSchedulerConfig KubeAdmissionControlConfig KubeAuditPolicyConfig KubeAuthenticationConfig " +
			"KubeAuthorizerConfig KubeAuthenticationWebhookConfig cluster.apiServer.extraVolumes cluster.controllerManager.extraVolumes cluster.scheduler.extraVolumes",
		effect: EffectNow, observer: ObserveStaticPods, source: "k8s/control_plane.go", note: "The static pod restarts.",
	},
	{
		keys:   "cluster.token KubeClusterConfig KubeNetworkConfig KubeAPIServerCAConfig",
		effect: EffectNow, observer: ObserveKubelet, source: "secrets/root.go secrets/kubelet.go",
	},
	{
		keys:   "KubeAggregatorCAConfig KubeServiceAccountConfig KubeEtcdEncryptionConfig",
		effect: EffectNow, observer: ObserveStaticPods, source: "secrets/root.go", restarts: "the API server, controller manager and scheduler restart",
	},
	{keys: "KubeClusterConfig.clusterName", effect: EffectNow, observer: NotVerified, source: "secrets/root.go"},
	{
		keys: "KubeAPIServerConfig.certExtraSANs", effect: EffectNow, observer: NotVerified,
		source: "secrets/kubernetes_cert_sans.go",
	},
	{keys: "cluster.adminKubeconfig", effect: EffectNow, observer: NotVerified, quick: true, source: "/pkg/kubeconfig/generate.go"},
	{
		keys: "KubeTalosAPIAccessConfig", effect: EffectNow, observer: NotVerified,
		source: "kubeaccess/config.go",
	},
	{
		keys: "EtcdMemberConfig EtcdCAConfig", effect: EffectReboot, observer: ObserveBoot,
		source: "etcd/config.go etcd/service.go",
		note:   "Talos 1.14 and older do not restart etcd. Talos 1.15 would restart it at once, whatever the quorum, so the change is staged there too.",
	},

	{
		keys:   "cluster.externalCloudProvider.manifests KubeInlineManifestConfig KubeExternalManifestConfig",
		effect: EffectManifests, observer: ObserveManifests, quick: true,
		source: renderedManifests, note: manifestsNote,
	},
	{
		keys: "KubeFlannelCNIConfig KubeProxyConfig KubeCoreDNSConfig", effect: EffectManifests, observer: ObserveManifests, quick: true,
		source: renderedManifests, note: manifestsNote,
	},
	{keys: "KubePrismConfig.readinessCheck", effect: EffectNow, observer: ObserveKubelet, source: "k8s/kubeprism_config.go"},
	{
		keys: "KubePrismConfig", when: onControlPlane(anyChange),
		effect: EffectManifests, observer: ObserveManifests, source: "k8s/kubeprism_config.go k8s/control_plane.go",
		note: "KubePrism changes immediately, but the kube-proxy and Flannel manifests contain its port.",
	},
	{
		keys: "KubePrismConfig", effect: EffectNow, observer: ObserveKubelet,
		source: "k8s/kubeprism_config.go secrets/kubelet.go", note: "The kubelet restarts.",
	},
	{
		keys: podSubnetKey, when: onControlPlane(appended(podSubnets)), effect: EffectManifests, observer: ObserveManifests,
		source: renderedManifests, note: "An existing Node keeps its pod CIDRs.",
	},
	{keys: serviceSubnetKey, when: onControlPlane(appended(serviceSubnets)), effect: EffectManifests, observer: ObserveManifests, source: renderedManifests},
	{
		keys: "KubeNetworkConfig.nodeCIDRMaskSizeIPv4 KubeNetworkConfig.nodeCIDRMaskSizeIPv6", when: otherValue(nodeMaskSizes),
		effect: EffectReinstall, observer: ObserveStaticPods,
		source: "k8s/control_plane.go", note: "The controller manager restarts. An existing Node keeps its pod CIDRs.",
	},
}

const (
	locateVolume  = "block/internal/volumes/locate.go"
	formatVolume  = "block/internal/volumes/format.go"
	encryptVolume = "block/internal/volumes/encrypt.go"
	userVolumes   = "block/internal/volumes/volumeconfig/user_volumes.go"
	sizeNote      = "With `grow`, a boot extends the partition into free space after it."
)

var volumeRules = []rule{
	{
		keys: "UserVolumeConfig ExistingVolumeConfig", when: mountChanged, effect: EffectReboot, observer: ObserveBoot, source: userVolumes + " block/mount.go",
		note: "Talos accepts the documents live, but may mount the new volume before it unmounts the old one. Unlike `machine.disks`, they have `mount.secure` on by default.",
	},
	{
		keys: "UserVolumeConfig RawVolumeConfig SwapVolumeConfig ExistingVolumeConfig ExternalVolumeConfig", effect: EffectNow, observer: ObserveVolumes,
		source: userVolumes + " block/mount.go",
	},
	{keys: "VolumeConfig FilesystemTrimConfig FilesystemScrubConfig", effect: EffectNow, observer: ObserveVolumes, source: "block/volume_config.go block/volume_manager.go"},
	{keys: "ZswapConfig", effect: EffectNow, observer: NotVerified, source: "block/zswap_config.go"},
	{
		keys: "LVMVolumeGroupConfig LVMLogicalVolumeConfig RAIDArrayConfig", when: documentRemoved, effect: EffectReinstall, observer: ObservePending, quick: true,
		source: "storage/lvm_volume_group_reconcile.go storage/md_array_reconcile.go", note: "It stays until it is wiped.",
	},
	{
		keys: "LVMVolumeGroupConfig LVMLogicalVolumeConfig RAIDArrayConfig", effect: EffectNow, observer: NotVerified,
		source: "storage/lvm_logical_volume_reconcile.go storage/md_array_reconcile.go", note: "Talos creates and grows them, and never shrinks one.",
	},
	{
		keys: "LVMLogicalVolumeConfig.type LVMLogicalVolumeConfig.mirrors LVMLogicalVolumeConfig.stripes RAIDArrayConfig.level RAIDArrayConfig.metadata", when: volumeExists,
		effect: EffectReinstall, observer: ObservePending, quick: true, source: "storage/lvm_logical_volume_reconcile.go storage/md_array_reconcile.go",
	},

	{
		keys: "machine.disks machine.features.diskQuotaSupport", effect: EffectReboot, observer: ObserveBoot,
		source: "block/user_disk_config.go block/mount.go",
	},
	{
		keys: "VolumeConfig.encryption UserVolumeConfig.encryption RawVolumeConfig.encryption SwapVolumeConfig.encryption", when: volumeExists,
		effect: EffectReboot, observer: ObserveBoot,
		source: encryptVolume, note: "Talos syncs the keys when it opens the volume.",
	},
	{
		keys: "VolumeConfig.mount UserVolumeConfig.filesystem.projectQuotaSupport ExistingVolumeConfig.discovery ExternalVolumeConfig.filesystemType ExternalVolumeConfig.mount.virtiofs ExternalVolumeConfig.mount.nfs",
		when: volumeExists, effect: EffectReboot, observer: ObserveBoot, source: locateVolume, note: "Talos reads it when it locates the volume.",
	},

	{
		keys: "VolumeConfig.provisioning UserVolumeConfig.provisioning RawVolumeConfig.provisioning SwapVolumeConfig.provisioning", when: volumeExists,
		effect: EffectReinstall, observer: ObservePending, quick: true,
		source: locateVolume + " block/internal/volumes/grow.go", note: sizeNote,
	},
	{
		keys: "VolumeConfig.filesystem UserVolumeConfig.filesystem.xfs", when: volumeExists, effect: EffectReinstall, observer: ObservePending, quick: true,
		source: formatVolume,
	},
	{
		keys: "VolumeConfig.encryption.cipher VolumeConfig.encryption.keySize VolumeConfig.encryption.blockSize " +
			"UserVolumeConfig.encryption.cipher UserVolumeConfig.encryption.keySize UserVolumeConfig.encryption.blockSize " +
			"RawVolumeConfig.encryption.cipher RawVolumeConfig.encryption.keySize RawVolumeConfig.encryption.blockSize " +
			"SwapVolumeConfig.encryption.cipher SwapVolumeConfig.encryption.keySize SwapVolumeConfig.encryption.blockSize",
		when: volumeExists, effect: EffectReinstall, observer: ObservePending, quick: true, source: encryptVolume,
	},
}

var breakingRules = append([]rule{
	{keys: "KubeClusterConfig.endpoint", when: otherValue(machineconfig.Side.Endpoint), breaks: breaksEndpoint, source: "secrets/kubelet.go"},
	{
		keys: "KubeClusterConfig.endpoint KubeServiceAccountConfig.issuer.issuerURL KubeServiceAccountConfig.accepted.issuers KubeServiceAccountConfig.accepted.audiences " +
			"KubeAPIServerConfig.extraArgs.service-account-issuer KubeAPIServerConfig.extraArgs.api-audiences",
		when: tokensRejected, breaks: breaksIssuer, source: "k8s/control_plane_final.go",
		note: "To keep tokens valid, pin the old URL in the two extra arguments. With contract v1.14, list it in both lists of `accepted`, and the new URL among the audiences.",
	},
	{keys: podSubnetKey, when: replaced(podSubnets), breaks: breaksSubnets, source: "k8s/control_plane.go"},
	{keys: serviceSubnetKey, when: replaced(serviceSubnets), breaks: breaksSubnets, source: "k8s/control_plane.go"},
	{keys: "KubeNetworkConfig.dnsDomain", when: otherValue(dnsDomain), breaks: breaksDomain, source: "k8s/kubelet_config.go"},
	{
		keys: "KubePrismConfig",
		when: kubePrismClosed, breaks: breaksKubePrism,
		source: "k8s/kubeprism.go k8s/control_plane.go", note: "A CNI that Talos does not manage needs the new address too.",
	},
	{
		keys: hostDNSForwardKey,
		when: hostDNSClosed, breaks: breaksHostDNS,
		source: "network/hostdns_config.go network/etcfile.go",
		note:   "Afterwards, run `kubectl -n kube-system rollout restart deployment coredns`.",
	},
	{
		keys: "HostnameConfig KubeNodeConfig.registerWithFQDN",
		when: nodeRenamed, breaks: breaksHostname, source: "network/hostname_config.go k8s/nodename.go",
	},

	{
		keys: "UserVolumeConfig RawVolumeConfig ExistingVolumeConfig ExternalVolumeConfig", when: unlessStillMounted(documentRemoved), breaks: breaksVolumes,
		source: userVolumes, note: "Its partition stays.",
	},
	{keys: "ExistingVolumeConfig.discovery", when: unlessStillMounted(volumeFound), breaks: breaksVolumes, source: locateVolume},
	{keys: "UserVolumeConfig.volumeType", when: otherInVolume("partition", "volumeType"), breaks: breaksVolumes, source: userVolumes},
	{keys: "UserVolumeConfig.filesystem.type", when: otherInVolume("xfs", "filesystem", "type"), breaks: breaksVolumes, source: formatVolume, note: "The volume fails at the next boot."},
	{keys: "UserVolumeConfig.provisioning.diskSelector", when: unlessStillMounted(onWholeDisk), breaks: breaksVolumes, source: locateVolume},
	{
		keys: "VolumeConfig.encryption UserVolumeConfig.encryption RawVolumeConfig.encryption SwapVolumeConfig.encryption", when: dataEncryptionSwitched,
		breaks: breaksVolumes, source: encryptVolume,
	},
	{keys: "machine.disks", when: unlessStillMounted(notOnlyAdded), breaks: breaksVolumes, source: "block/user_disk_config.go"},

	{keys: "machine.type", when: otherRole, breaks: breaksRole, source: "k8s/control_plane.go"},
	{keys: "VolumeConfig.encryption", when: systemEncryptionSwitched, breaks: breaksEncryption, source: encryptVolume},
}, trustRules()...)
