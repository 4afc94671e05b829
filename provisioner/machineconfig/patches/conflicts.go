package patches

import (
	"slices"
	"strings"
)

// Conflict is a key of the v1alpha1 document that Talos refuses beside a kind of document.
type Conflict struct {
	Key, Kind string
	// Name is that of the document, if its kind has several.
	Name string
	// ControlPlane means that only a control plane may get the replacement.
	ControlPlane bool
	// Moves are the values that the document has too.
	Moves []Move
	// Proven are further moves, which are only right in some configs. A Migration makes them, because its result is compared.
	Proven []Move
	// Note says what to do about the other values.
	Note string
	// Secret means that the generated config has a value of the secrets bundle there.
	Secret bool
}

// Move is a value that both forms have.
type Move struct {
	// From is its path below the key of the conflict, or "" for the key itself. To is its path in the document.
	From string
	To   []string
	Conversion
}

func same(keys ...string) []Move {
	moves := make([]Move, 0, len(keys))
	for _, key := range keys {
		moves = append(moves, Move{From: key, To: []string{key}})
	}
	return moves
}

func move(from string, how Conversion, to ...string) []Move { return []Move{{from, to, how}} }

func all(moves ...[]Move) []Move { return slices.Concat(moves...) }

const (
	directive = "$patch"
	deletion  = "delete"

	fromBundle = "remove it: the secrets bundle has this value"
	noVolumes  = "the document has no extraVolumes"
)

// Conflicts returns what the methods V1Alpha1ConflictValidate of Talos' pkg/machinery/config/types refuse. The first
// move of a value wins.
func Conflicts() []Conflict { return slices.Concat(nodeConflicts(), clusterConflicts()) }

func nodeConflicts() []Conflict {
	var as Conversion
	untainted := all(move("", literal("true", deletion), "taints", "node-role.kubernetes.io/control-plane", directive), move("", literal("false", "")))
	switched := all(move("enabled", literal("false", deletion), directive), move("enabled", literal("true", "")))
	return []Conflict{
		{Key: "cluster.allowSchedulingOnControlPlanes", Kind: "KubeNodeConfig", ControlPlane: true, Moves: untainted},
		{Key: "cluster.allowSchedulingOnMasters", Kind: "KubeNodeConfig", ControlPlane: true, Moves: untainted},
		{Key: "machine.nodeLabels", Kind: "KubeNodeConfig", Moves: move("", as, "labels")},
		{Key: "machine.nodeAnnotations", Kind: "KubeNodeConfig", Moves: move("", as, "annotations")},
		{Key: "machine.nodeTaints", Kind: "KubeNodeConfig", Moves: move("", as, "taints")},
		{
			Key: "machine.kubelet", Kind: "KubeletConfig", Note: "instead of extraMounts, add a UserVolumeConfig, which the kubelet sees in /var/mnt",
			Moves: all(same("image", "extraArgs", "clusterDNS", "defaultRuntimeSeccompProfileEnabled"), move("extraConfig", as, "config"), move("disableManifestsDirectory", literal("true", ""))),
		},
		{Key: "machine.kubelet", Kind: "KubeCredentialProviderConfig", Moves: move("credentialProviderConfig", as, "configuration")},
		{Key: "machine.kubelet.nodeIP", Kind: "KubeNodeConfig", Moves: move("", as, "nodeIP")},
		{Key: "machine.kubelet.registerWithFQDN", Kind: "KubeNodeConfig", Moves: move("", as, "registerWithFQDN")},
		{Key: "machine.kubelet.skipNodeRegistration", Kind: "KubeNodeConfig", Moves: move("", as, "skipNodeRegistration")},
		{Key: "machine.features.kubePrism", Kind: "KubePrismConfig", Moves: all(switched, move("port", defaulted(), "port"))},
		{Key: "machine.features.kubernetesTalosAPIAccess", Kind: "KubeTalosAPIAccessConfig", ControlPlane: true, Moves: all(switched, same("allowedRoles", "allowedKubernetesNamespaces"))},
		{Key: "machine.features.hostDNS", Kind: "ResolverConfig", Moves: move("", as, "hostDNS")},
		{Key: "machine.features.imageCache", Kind: "ImageCacheConfig", Moves: move("localEnabled", as, "local", "enabled")},
		{Key: "machine.features.stableHostname", Kind: "HostnameConfig", Proven: move("", as), Note: "remove it: the HostnameConfig sets the hostname"},
		{
			Key: "machine.network.hostname", Kind: "HostnameConfig", Proven: move("", staticHostname(), "hostname"),
			Note: "set the hostname only once: remove it, or the HostnameConfig; a generated config already has the node's name",
		},
		{Key: "machine.network.nameservers", Kind: "ResolverConfig", Moves: move("", addresses(), "nameservers")},
		{Key: "machine.network.searchDomains", Kind: "ResolverConfig", Moves: move("", as, "searchDomains", "domains")},
		{Key: "machine.network.disableSearchDomain", Kind: "ResolverConfig", Moves: move("", as, "searchDomains", "disableDefault")},
		{Key: "machine.network.kubespan", Kind: "KubeSpanConfig", Moves: same("enabled", "advertiseKubernetesNetworks", "allowDownPeerBypass", "harvestExtraEndpoints", "mtu", "filters")},
		{Key: "machine.time", Kind: "TimeSyncConfig", Moves: all(move("disabled", negated(), "enabled"), move("servers", as, "ntp", "servers"), same("bootTimeout"))},
		{Key: "machine.baseRuntimeSpecOverrides", Kind: "CRIBaseRuntimeSpecConfig", Moves: move("", as, "overrides")},
		{Key: "machine.systemDiskEncryption.state", Kind: "VolumeConfig", Name: "STATE", Moves: move("", as, "encryption")},
		{Key: "machine.systemDiskEncryption.ephemeral", Kind: "VolumeConfig", Name: "EPHEMERAL", Moves: move("", as, "encryption")},
		{
			Key: "machine.install", Kind: "UnattendedInstallConfig", Proven: installMoves(),
			Note: "the inventory has installDisk for the disk, and schematic for extensions and kernel arguments; " +
				"to describe the installation in a patch instead, use only one of the two forms, and remove installDisk",
		},
		{
			Key: "cluster.discovery", Kind: "DiscoveryServiceConfig", Name: "default", Note: "the document has no Kubernetes registry",
			Moves: all(switched, move("registries.service.endpoint", as, "endpoint"), move("registries.service.disabled", literal("true", deletion), directive),
				move("registries.service.disabled", literal("false", "")), move("registries.kubernetes.disabled", literal("true", ""))),
		},
	}
}

func clusterConflicts() []Conflict {
	var as Conversion
	pod := same("image", "extraArgs", "env", "resources")
	enabled := move("disabled", negated(), "enabled")
	return []Conflict{
		{Key: "cluster.network", Kind: "KubeNetworkConfig", Moves: all(
			move("dnsDomain", defaulted(), "dnsDomain"), move("podSubnets", defaulted(), "podSubnets"), move("serviceSubnets", defaulted(), "serviceSubnets"))},
		{
			Key: "cluster.network", Kind: "KubeFlannelCNIConfig", Note: "instead of cni.urls, add a KubeExternalManifestConfig or a bootstrap step",
			Moves: all(move("cni.name", literal("none", deletion), directive), move("cni.name", literal("custom", deletion), directive), move("cni.name", literal("flannel", ""))),
		},
		{Key: "cluster.network.cni.flannel", Kind: "KubeFlannelCNIConfig", ControlPlane: true, Moves: same("extraArgs", "kubeNetworkPoliciesEnabled")},
		{Key: "cluster.proxy", Kind: "KubeProxyConfig", ControlPlane: true, Moves: all(enabled, same("image", "mode", "extraArgs"))},
		{Key: "cluster.coreDNS", Kind: "KubeCoreDNSConfig", ControlPlane: true, Moves: all(enabled, same("image"))},
		{
			Key: "cluster.apiServer", Kind: "KubeAPIServerConfig", ControlPlane: true, Note: noVolumes,
			Moves:  all(pod, move("certSANs", as, "certExtraSANs"), move("disablePodSecurityPolicy", literal("true", ""))),
			Proven: move("disablePodSecurityPolicy", as),
		},
		{Key: "cluster.apiServer", Kind: "KubeAuthorizerConfig", ControlPlane: true, Moves: move("authorizationConfig", each())},
		{Key: "cluster.apiServer.admissionControl", Kind: "KubeAdmissionControlConfig", Name: "PodSecurity", ControlPlane: true, Moves: move("", each())},
		{Key: "cluster.apiServer.auditPolicy", Kind: "KubeAuditPolicyConfig", ControlPlane: true, Moves: move("", defaulted(), "configuration")},
		{Key: "cluster.controlPlane.localAPIServerPort", Kind: "KubeAPIServerConfig", ControlPlane: true, Moves: move("", as, "apiPort")},
		{Key: "cluster.controllerManager", Kind: "KubeControllerManagerConfig", ControlPlane: true, Moves: pod, Note: noVolumes},
		{Key: "machine.controlPlane.controllerManager", Kind: "KubeControllerManagerConfig", ControlPlane: true, Moves: enabled},
		{Key: "cluster.scheduler", Kind: "KubeSchedulerConfig", ControlPlane: true, Moves: all(pod, same("config")), Note: noVolumes},
		{Key: "machine.controlPlane.scheduler", Kind: "KubeSchedulerConfig", ControlPlane: true, Moves: enabled},
		{Key: "cluster.clusterName", Kind: "KubeClusterConfig", Moves: move("", as, "clusterName")},
		{Key: "cluster.controlPlane.endpoint", Kind: "KubeClusterConfig", Moves: move("", as, "endpoint")},
		{Key: "cluster.id", Kind: "DiscoveryIdentityConfig", Proven: move("", as), Note: fromBundle, Secret: true},
		{Key: "cluster.secret", Kind: "DiscoveryIdentityConfig", Proven: move("", as), Note: fromBundle, Secret: true},
		{Key: "cluster.ca", Kind: "KubeAPIServerCAConfig", Proven: move("", as), Note: fromBundle, Secret: true},
		{Key: "cluster.aggregatorCA", Kind: "KubeAggregatorCAConfig", ControlPlane: true, Proven: move("", as), Note: fromBundle, Secret: true},
		{Key: "cluster.serviceAccount", Kind: "KubeServiceAccountConfig", ControlPlane: true, Proven: move("", as), Note: fromBundle, Secret: true},
		{Key: "cluster.secretboxEncryptionSecret", Kind: "KubeEtcdEncryptionConfig", ControlPlane: true, Proven: move("", as), Note: fromBundle, Secret: true},
		{Key: "cluster.aescbcEncryptionSecret", Kind: "KubeEtcdEncryptionConfig", ControlPlane: true, Proven: move("", as), Note: olderKey, Secret: true},
		{
			Key: "cluster.etcd", Kind: "EtcdMemberConfig", ControlPlane: true, Note: "instead of subnet, use advertisedSubnets",
			Moves: same("image", "extraArgs", "advertisedSubnets", "listenSubnets"),
		},
		{Key: "cluster.etcd", Kind: "EtcdCAConfig", ControlPlane: true, Proven: move("ca", as), Note: "remove ca: the secrets bundle has this value", Secret: true},
	}
}

// olderKey is the note for the AES-CBC key, which a bundle with a secretbox key lacks.
const olderKey = "remove it only if the secrets bundle has it as aescbcencryptionsecret; otherwise keep it as the key key1 of an aescbc provider"

// Path returns the key of a conflict as a path.
func (c Conflict) Path() []string { return strings.Split(c.Key, ".") }

// Covers reports whether a dotted path is the key of a conflict, or lies below it.
func (c Conflict) Covers(path string) bool { return strings.HasPrefix(path+".", c.Key+".") }

// from returns the whole path of a move in the v1alpha1 document.
func (c Conflict) from(m Move) []string {
	return strings.Split(strings.TrimSuffix(c.Key+"."+m.From, "."), ".")
}
