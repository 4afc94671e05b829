package machineconfig

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"
)

// mainKeys returns rows for the tables that say what the change of a key means for a running node.
func mainKeys(paths ...string) []place {
	all := make([]place, 0, len(paths))
	for _, path := range paths {
		all = append(all, at(mainKind, path))
	}
	return all
}

func within(table []place, p place) bool {
	return slices.ContainsFunc(table, func(row place) bool { return row.contains(p) })
}

// immediate are the keys of the v1alpha1 document that Talos 1.9 to 1.13 take without a reboot
// (CanApplyImmediate). Talos 1.14 takes every key, but reads the others only while it boots.
var immediate = mainKeys("debug", "cluster", "machine.ca", "machine.acceptedCAs", "machine.certSANs", "machine.time",
	"machine.install", "machine.network", "machine.sysfs", "machine.sysctls", "machine.logging", "machine.controlPlane", "machine.kubelet",
	"machine.kernel", "machine.registries", "machine.pods", "machine.seccompProfiles", "machine.nodeAnnotations", "machine.nodeLabels",
	"machine.nodeTaints", "machine.features.kubernetesTalosAPIAccess", "machine.features.kubePrism", "machine.features.hostDNS",
	"machine.features.imageCache", "machine.features.nodeAddressSortAlgorithm")

// afterReboot are keys that every version takes at once, and that have their effect after a reboot
// (Talos documentation 1.14, "Edit Machine Configuration").
var afterReboot = []place{
	at(mainKind, "cluster.etcd"), at(mainKind, "machine.registries.config"), at("RegistryAuthConfig", ""), at("EnvironmentConfig", ""),
	at("VolumeConfig", "encryption"), at("UserVolumeConfig", "encryption"), at("RawVolumeConfig", "encryption"), at("SwapVolumeConfig", "encryption"),
}

// kernelModules are loaded at once, but only a reboot unloads them or changes their parameters.
var kernelModules = []place{at(mainKind, "machine.kernel.modules"), at("KernelModuleConfig", "")}

// installerImages change nothing on an installed node, and every upgrade leaves them behind.
var installerImages = []place{at(mainKind, "machine.install.image"), at(unattendedKind, "installer.image")}

// orderedKinds are documents whose order has a meaning.
var orderedKinds = []string{"KubeAuthorizerConfig", "LinkAliasConfig"}

// clusterSecrets make a node a member of its cluster, or open the cluster's data.
var clusterSecrets = append(mainKeys("machine.ca", "machine.token", "cluster.id", "cluster.secret", "cluster.token", "cluster.ca",
	"cluster.aggregatorCA", "cluster.serviceAccount", "cluster.etcd.ca", "cluster.secretboxEncryptionSecret", "cluster.aescbcEncryptionSecret"),
	at("DiscoveryIdentityConfig", ""), at("KubeAPIServerCAConfig", ""), at("KubeAggregatorCAConfig", ""), at("KubeEtcdEncryptionConfig", ""),
	at("KubeServiceAccountConfig", "issuer.privateKey"))

// rebootAt returns the part of the config that must wait for a reboot because of a difference, or nil.
func (d difference) rebootAt() *place {
	for _, p := range afterReboot {
		if p.contains(d.place) {
			return &p
		}
	}
	for _, p := range kernelModules {
		if p.contains(d.place) && !d.onlyAdds() {
			return &p
		}
	}
	if d.kind != mainKind || within(immediate, d.place) {
		return nil
	}
	depth := 2
	if at(mainKind, "machine.features").contains(d.place) {
		depth = 3
	}
	return &place{mainKind, d.path[:min(depth, len(d.path))]}
}

// onlyAdds reports whether a document is new, or a list keeps all of its items.
func (d difference) onlyAdds() bool {
	if d.kind != mainKind {
		return len(d.path) == 0 && d.before == nil
	}
	return !slices.ContainsFunc(items(d.before), func(old *yaml.Node) bool {
		return !slices.ContainsFunc(items(d.after), func(item *yaml.Node) bool { return canonical(item) == canonical(old) })
	})
}

// encrypts reports whether a config encrypts a system volume, in either form.
func (t tree) encrypts(volume string) bool {
	return canonical(find(t.root(documentID{kind: mainKind}), "machine", "systemDiskEncryption", strings.ToLower(volume))) != "" ||
		canonical(find(t.root(documentID{"VolumeConfig", volume}), "encryption")) != ""
}

// refusalOf says why a change would take a node out of its cluster, or keep it from booting.
func refusalOf(running, wanted Config, before, after tree, found []difference) string {
	if running.ControlPlane() != wanted.ControlPlane() {
		return "it would change its role from " + running.MachineType() + " to " + wanted.MachineType()
	}
	for _, d := range found {
		if slices.ContainsFunc(clusterSecrets, func(p place) bool { return p.contains(d.place) || d.contains(p) }) {
			return "it would get other authorities or secrets than its cluster has (" + d.key(wanted).String() + ")"
		}
	}
	for _, volume := range []string{"STATE", "EPHEMERAL"} {
		if before.encrypts(volume) != after.encrypts(volume) {
			return "the encryption of " + volume + " would be switched on or off, and Talos cannot open the volume then"
		}
	}
	return ""
}
