package machineconfig

import (
	"fmt"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// newKey is a key that Talos added to a kind of document after it had introduced the kind.
type newKey struct {
	Place
	since Version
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
	{At("SideroLinkConfig", "uniqueToken"), Version{1, 10, 0}},
	{At("UserVolumeConfig", "encryption.keys.lockToState"), Version{1, 11, 0}},
	{At("UserVolumeConfig", "filesystem.projectQuotaSupport"), Version{1, 11, 0}},
	{At("VolumeConfig", "encryption"), Version{1, 11, 0}},
	{At("RawVolumeConfig", "encryption.keys.tpm.options"), Version{1, 12, 0}},
	{At("SwapVolumeConfig", "encryption.keys.tpm.options"), Version{1, 12, 0}},
	{At("UserVolumeConfig", "encryption.keys.tpm.options"), Version{1, 12, 0}},
	{At("UserVolumeConfig", "volumeType"), Version{1, 12, 0}},
	{At("VolumeConfig", "encryption.keys.tpm.options"), Version{1, 12, 0}},
	{At("EthernetConfig", "wakeOnLan"), Version{1, 12, 0}},
	{At(MainKind, "machine.install.grubUseUKICmdline"), Version{1, 12, 0}},
	{At(MainKind, "machine.network.kubespan.filters.excludeAdvertisedNetworks"), Version{1, 12, 4}},
	{At("ExistingVolumeConfig", "mount.disableAccessTime"), Version{1, 13, 0}},
	{At("ExistingVolumeConfig", "mount.secure"), Version{1, 13, 0}},
	{At("UserVolumeConfig", "mount"), Version{1, 13, 0}},
	{At("VolumeConfig", "mount"), Version{1, 13, 0}},
	{At(MainKind, "cluster.network.cni.flannel.kubeNetworkPoliciesEnabled"), Version{1, 13, 0}},
	{At("OOMConfig", "strictCgroupClassOrdering"), Version{1, 13, 4}},
	{At("ExistingVolumeConfig", "scrub"), Version{1, 14, 0}},
	{At("ExistingVolumeConfig", "trim"), Version{1, 14, 0}},
	{At("RawVolumeConfig", "encryption.allowDiscards"), Version{1, 14, 0}},
	{At("SwapVolumeConfig", "encryption.allowDiscards"), Version{1, 14, 0}},
	{At("UserVolumeConfig", "encryption.allowDiscards"), Version{1, 14, 0}},
	{At("UserVolumeConfig", "filesystem.xfs"), Version{1, 14, 0}},
	{At("UserVolumeConfig", "scrub"), Version{1, 14, 0}},
	{At("UserVolumeConfig", "trim"), Version{1, 14, 0}},
	{At("VolumeConfig", "encryption.allowDiscards"), Version{1, 14, 0}},
	{At("VolumeConfig", "filesystem"), Version{1, 14, 0}},
	{At("VolumeConfig", "mount.disableAccessTime"), Version{1, 14, 0}},
	{At("VolumeConfig", "scrub"), Version{1, 14, 0}},
	{At("VolumeConfig", "trim"), Version{1, 14, 0}},
	{At("DHCPv4Config", "ignoreRoutes"), Version{1, 14, 0}},
	{At("ResolverConfig", "hostDNS"), Version{1, 14, 0}},
	{At("ResolverConfig", "nameservers.protocol"), Version{1, 14, 0}},
	{At("ResolverConfig", "nameservers.tlsServerName"), Version{1, 14, 0}},
	{At("TimeSyncConfig", "ntp.useNTS"), Version{1, 14, 0}},
	{At("BGPInstanceConfig", "neighbors.authPassword"), Version{1, 15, 0}},
	{At("BGPInstanceConfig", "neighbors.ebgpMultiHop"), Version{1, 15, 0}},
	{At("BGPInstanceConfig", "neighbors.gracefulRestart"), Version{1, 15, 0}},
	{At("BondConfig", "addresses.scope"), Version{1, 15, 0}},
	{At("BondConfig", "primary"), Version{1, 15, 0}},
	{At("BridgeConfig", "addresses.scope"), Version{1, 15, 0}},
	{At("ContainerConfig", "devices"), Version{1, 15, 0}},
	{At("ContainerConfig", "lifecycle"), Version{1, 15, 0}},
	{At("ContainerConfig", "mounts.volume"), Version{1, 15, 0}},
	{At("ContainerConfig", "resources.limits.swap"), Version{1, 15, 0}},
	{At("ContainerConfig", "security.readOnlyRootFS"), Version{1, 15, 0}},
	{At("ContainerConfig", "security.seccompProfile"), Version{1, 15, 0}},
	{At("DummyLinkConfig", "addresses.scope"), Version{1, 15, 0}},
	{At("EthernetConfig", "flowControl"), Version{1, 15, 0}},
	{At("EthernetConfig", "selector"), Version{1, 15, 0}},
	{At("ExistingVolumeConfig", "trim.chunkDelay"), Version{1, 15, 0}},
	{At("ExistingVolumeConfig", "trim.chunkSize"), Version{1, 15, 0}},
	{At("ExistingVolumeConfig", "trim.minLength"), Version{1, 15, 0}},
	{At("ExternalVolumeConfig", "mount.nfs"), Version{1, 15, 0}},
	{At("FilesystemTrimConfig", "chunkDelay"), Version{1, 15, 0}},
	{At("FilesystemTrimConfig", "chunkSize"), Version{1, 15, 0}},
	{At("FilesystemTrimConfig", "minLength"), Version{1, 15, 0}},
	{At("KmsgLogConfig", "extraTags"), Version{1, 15, 0}},
	{At("KubeAuthorizerConfig", "kubeconfig"), Version{1, 15, 0}},
	{At("KubeCredentialProviderConfig", "configFiles"), Version{1, 15, 0}},
	{At("KubeFlannelCNIConfig", "healthzPort"), Version{1, 15, 0}},
	{At("KubeFlannelCNIConfig", "kubeNetworkPoliciesArgs"), Version{1, 15, 0}},
	{At("KubePrismConfig", "readinessCheck"), Version{1, 15, 0}},
	{At("KubeSpanConfig", "filters.peerEndpoints"), Version{1, 15, 0}},
	{At("LinkConfig", "addresses.scope"), Version{1, 15, 0}},
	{At("ResolverConfig", "hostDNS.logLevel"), Version{1, 15, 0}},
	{At("SecurityProfileConfig", "ignoreCtrlAltDelete"), Version{1, 15, 0}},
	{At("SecurityProfileConfig", "selinuxCategories"), Version{1, 15, 0}},
	{At("UserVolumeConfig", "mount.group"), Version{1, 15, 0}},
	{At("UserVolumeConfig", "mount.mode"), Version{1, 15, 0}},
	{At("UserVolumeConfig", "mount.owner"), Version{1, 15, 0}},
	{At("UserVolumeConfig", "trim.chunkDelay"), Version{1, 15, 0}},
	{At("UserVolumeConfig", "trim.chunkSize"), Version{1, 15, 0}},
	{At("UserVolumeConfig", "trim.minLength"), Version{1, 15, 0}},
	{At("VLANConfig", "addresses.scope"), Version{1, 15, 0}},
	{At("VRFConfig", "addresses.scope"), Version{1, 15, 0}},
	{At("VethConfig", "addresses.scope"), Version{1, 15, 0}},
	{At("VethConfig", "peer.addresses.scope"), Version{1, 15, 0}},
	{At("VolumeConfig", "trim.chunkDelay"), Version{1, 15, 0}},
	{At("VolumeConfig", "trim.chunkSize"), Version{1, 15, 0}},
	{At("VolumeConfig", "trim.minLength"), Version{1, 15, 0}},
	{At("WireguardConfig", "addresses.scope"), Version{1, 15, 0}},
	{At(MainKind, "machine.features.trustdCheckExtKeyUsage"), Version{1, 15, 0}},
}

// backports are the patch releases of an earlier minor version that got one of newKeys too.
var backports = []newKey{
	{At("OOMConfig", "strictCgroupClassOrdering"), Version{1, 12, 9}},
}

// firstFor returns the first release with the key for a node that runs a version.
func (k newKey) firstFor(runs Version) Version {
	for _, b := range backports {
		if b.Kind == k.Kind && slices.Equal(b.Path, k.Path) && b.since[1] == runs[1] {
			return b.since
		}
	}
	return k.since
}

// newKeysIn returns the new keys that a document has.
func newKeysIn(kind string, d *yaml.Node) []newKey {
	var found []newKey
	for _, key := range newKeys {
		if key.Kind != kind {
			continue
		}
		last := len(key.Path) - 1
		for _, parent := range FindAll(d, key.Path[:last]...) {
			if Find(parent, key.Path[last]) != nil {
				found = append(found, key)
				break
			}
		}
	}
	return found
}

// tooNew reports the keys that the library knows and the node's version of Talos does not.
func (c Config) tooNew(n inventory.Node, parts []Part) inventory.Findings {
	runs, known := ParseVersion(n.TalosVersion)
	var findings inventory.Findings
	for _, key := range c.Of().Facts.newKeys {
		since := key.firstFor(runs)
		if !known || !runs.Less(since) || runs.Less(Version{1, kindSince[key.Kind], 0}) { // knownTo reports a new kind
			continue
		}
		o, found := originOf(parts, key.isKeyOf)
		if !found {
			o.Part = parts[0]
		}
		message := fmt.Sprintf("the machine config of %s is rejected by Talos: %sit has the key %s, which Talos %s does not support", n.ID(), o.where(), key.Place, n.TalosVersion)
		hint := fmt.Sprintf("remove the key, or use Talos v%d.%d.%d or newer", since[0], since[1], since[2])
		findings = append(findings, o.locate(findingAt(n, o.field, inventory.Error, inventory.RuleConfigTalos, message, hint)))
	}
	return findings
}
