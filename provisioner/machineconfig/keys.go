package machineconfig

import (
	"fmt"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// newKey is a key that Talos added to a kind of document after it had introduced the kind.
type newKey struct {
	place
	since version
}

// newKeys is the difference between the releases of the Go module
// github.com/siderolabs/talos/pkg/machinery: the first of each minor version (v1.14.1 for 1.14),
// v1.9.5, v1.10.9, v1.11.6, v1.12.7, v1.13.9, and those between that show where a key began.
// The key paths of each release were listed twice, from the yaml tags of the structs in config/types
// and from config/schemas/config.schema.json. Both gave these additions. The schema also drops
// deprecated keys, but the structs, by which a node decodes, have lost none.
//
// A key below a new key has no row. kindSince has the new kinds.
var newKeys = []newKey{
	{at("SideroLinkConfig", "uniqueToken"), version{1, 10, 0}},
	{at("UserVolumeConfig", "encryption.keys.lockToState"), version{1, 11, 0}},
	{at("UserVolumeConfig", "filesystem.projectQuotaSupport"), version{1, 11, 0}},
	{at("VolumeConfig", "encryption"), version{1, 11, 0}},
	{at("RawVolumeConfig", "encryption.keys.tpm.options"), version{1, 12, 0}},
	{at("SwapVolumeConfig", "encryption.keys.tpm.options"), version{1, 12, 0}},
	{at("UserVolumeConfig", "encryption.keys.tpm.options"), version{1, 12, 0}},
	{at("UserVolumeConfig", "volumeType"), version{1, 12, 0}},
	{at("VolumeConfig", "encryption.keys.tpm.options"), version{1, 12, 0}},
	{at("EthernetConfig", "wakeOnLan"), version{1, 12, 0}},
	{at(mainKind, "machine.install.grubUseUKICmdline"), version{1, 12, 0}},
	{at(mainKind, "machine.network.kubespan.filters.excludeAdvertisedNetworks"), version{1, 12, 4}},
	{at("ExistingVolumeConfig", "mount.disableAccessTime"), version{1, 13, 0}},
	{at("ExistingVolumeConfig", "mount.secure"), version{1, 13, 0}},
	{at("UserVolumeConfig", "mount"), version{1, 13, 0}},
	{at("VolumeConfig", "mount"), version{1, 13, 0}},
	{at(mainKind, "cluster.network.cni.flannel.kubeNetworkPoliciesEnabled"), version{1, 13, 0}},
	{at("OOMConfig", "strictCgroupClassOrdering"), version{1, 13, 4}},
	{at("ExistingVolumeConfig", "scrub"), version{1, 14, 0}},
	{at("ExistingVolumeConfig", "trim"), version{1, 14, 0}},
	{at("RawVolumeConfig", "encryption.allowDiscards"), version{1, 14, 0}},
	{at("SwapVolumeConfig", "encryption.allowDiscards"), version{1, 14, 0}},
	{at("UserVolumeConfig", "encryption.allowDiscards"), version{1, 14, 0}},
	{at("UserVolumeConfig", "filesystem.xfs"), version{1, 14, 0}},
	{at("UserVolumeConfig", "scrub"), version{1, 14, 0}},
	{at("UserVolumeConfig", "trim"), version{1, 14, 0}},
	{at("VolumeConfig", "encryption.allowDiscards"), version{1, 14, 0}},
	{at("VolumeConfig", "filesystem"), version{1, 14, 0}},
	{at("VolumeConfig", "mount.disableAccessTime"), version{1, 14, 0}},
	{at("VolumeConfig", "scrub"), version{1, 14, 0}},
	{at("VolumeConfig", "trim"), version{1, 14, 0}},
	{at("DHCPv4Config", "ignoreRoutes"), version{1, 14, 0}},
	{at("ResolverConfig", "hostDNS"), version{1, 14, 0}},
	{at("ResolverConfig", "nameservers.protocol"), version{1, 14, 0}},
	{at("ResolverConfig", "nameservers.tlsServerName"), version{1, 14, 0}},
	{at("TimeSyncConfig", "ntp.useNTS"), version{1, 14, 0}},
	{at("BGPInstanceConfig", "neighbors.authPassword"), version{1, 15, 0}},
	{at("BGPInstanceConfig", "neighbors.ebgpMultiHop"), version{1, 15, 0}},
	{at("BGPInstanceConfig", "neighbors.gracefulRestart"), version{1, 15, 0}},
	{at("BondConfig", "addresses.scope"), version{1, 15, 0}},
	{at("BondConfig", "primary"), version{1, 15, 0}},
	{at("BridgeConfig", "addresses.scope"), version{1, 15, 0}},
	{at("ContainerConfig", "devices"), version{1, 15, 0}},
	{at("ContainerConfig", "lifecycle"), version{1, 15, 0}},
	{at("ContainerConfig", "mounts.volume"), version{1, 15, 0}},
	{at("ContainerConfig", "resources.limits.swap"), version{1, 15, 0}},
	{at("ContainerConfig", "security.readOnlyRootFS"), version{1, 15, 0}},
	{at("ContainerConfig", "security.seccompProfile"), version{1, 15, 0}},
	{at("DummyLinkConfig", "addresses.scope"), version{1, 15, 0}},
	{at("EthernetConfig", "flowControl"), version{1, 15, 0}},
	{at("EthernetConfig", "selector"), version{1, 15, 0}},
	{at("ExistingVolumeConfig", "trim.chunkDelay"), version{1, 15, 0}},
	{at("ExistingVolumeConfig", "trim.chunkSize"), version{1, 15, 0}},
	{at("ExistingVolumeConfig", "trim.minLength"), version{1, 15, 0}},
	{at("ExternalVolumeConfig", "mount.nfs"), version{1, 15, 0}},
	{at("FilesystemTrimConfig", "chunkDelay"), version{1, 15, 0}},
	{at("FilesystemTrimConfig", "chunkSize"), version{1, 15, 0}},
	{at("FilesystemTrimConfig", "minLength"), version{1, 15, 0}},
	{at("KmsgLogConfig", "extraTags"), version{1, 15, 0}},
	{at("KubeAuthorizerConfig", "kubeconfig"), version{1, 15, 0}},
	{at("KubeCredentialProviderConfig", "configFiles"), version{1, 15, 0}},
	{at("KubeFlannelCNIConfig", "healthzPort"), version{1, 15, 0}},
	{at("KubeFlannelCNIConfig", "kubeNetworkPoliciesArgs"), version{1, 15, 0}},
	{at("KubePrismConfig", "readinessCheck"), version{1, 15, 0}},
	{at("KubeSpanConfig", "filters.peerEndpoints"), version{1, 15, 0}},
	{at("LinkConfig", "addresses.scope"), version{1, 15, 0}},
	{at("ResolverConfig", "hostDNS.logLevel"), version{1, 15, 0}},
	{at("SecurityProfileConfig", "ignoreCtrlAltDelete"), version{1, 15, 0}},
	{at("SecurityProfileConfig", "selinuxCategories"), version{1, 15, 0}},
	{at("UserVolumeConfig", "mount.group"), version{1, 15, 0}},
	{at("UserVolumeConfig", "mount.mode"), version{1, 15, 0}},
	{at("UserVolumeConfig", "mount.owner"), version{1, 15, 0}},
	{at("UserVolumeConfig", "trim.chunkDelay"), version{1, 15, 0}},
	{at("UserVolumeConfig", "trim.chunkSize"), version{1, 15, 0}},
	{at("UserVolumeConfig", "trim.minLength"), version{1, 15, 0}},
	{at("VLANConfig", "addresses.scope"), version{1, 15, 0}},
	{at("VRFConfig", "addresses.scope"), version{1, 15, 0}},
	{at("VethConfig", "addresses.scope"), version{1, 15, 0}},
	{at("VethConfig", "peer.addresses.scope"), version{1, 15, 0}},
	{at("VolumeConfig", "trim.chunkDelay"), version{1, 15, 0}},
	{at("VolumeConfig", "trim.chunkSize"), version{1, 15, 0}},
	{at("VolumeConfig", "trim.minLength"), version{1, 15, 0}},
	{at("WireguardConfig", "addresses.scope"), version{1, 15, 0}},
	{at(mainKind, "machine.features.trustdCheckExtKeyUsage"), version{1, 15, 0}},
}

// backports are the patch releases of an earlier minor version that got one of newKeys too.
var backports = []newKey{
	{at("OOMConfig", "strictCgroupClassOrdering"), version{1, 12, 9}},
}

// firstFor returns the first release with the key for a node that runs a version.
func (k newKey) firstFor(runs version) version {
	for _, b := range backports {
		if b.kind == k.kind && slices.Equal(b.path, k.path) && b.since[1] == runs[1] {
			return b.since
		}
	}
	return k.since
}

// newKeysIn returns the new keys that a document has.
func newKeysIn(kind string, d *yaml.Node) []newKey {
	var found []newKey
	for _, key := range newKeys {
		if key.kind != kind {
			continue
		}
		last := len(key.path) - 1
		for _, parent := range findAll(d, key.path[:last]...) {
			if find(parent, key.path[last]) != nil {
				found = append(found, key)
				break
			}
		}
	}
	return found
}

// tooNew reports the keys that the library knows and the node's version of Talos does not.
func (c Config) tooNew(n inventory.Node, parts []part) inventory.Findings {
	runs, known := parseVersion(n.TalosVersion)
	var findings inventory.Findings
	for _, key := range c.of().facts.newKeys {
		since := key.firstFor(runs)
		if !known || !runs.less(since) || runs.less(version{1, kindSince[key.kind], 0}) { // knownTo reports a new kind
			continue
		}
		o, found := originOf(parts, key.isKeyOf)
		if !found {
			o.part = parts[0]
		}
		message := fmt.Sprintf("the machine config of %s is rejected by Talos: %sit has the key %s, which Talos %s does not support", n.ID(), o.where(), key.place, n.TalosVersion)
		hint := fmt.Sprintf("remove the key, or use Talos v%d.%d.%d or newer", since[0], since[1], since[2])
		findings = append(findings, o.locate(findingAt(n, o.field, inventory.Error, inventory.RuleConfigTalos, message, hint)))
	}
	return findings
}
