package machineconfig

import (
	"slices"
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
// documents, between the Talos branches release-1.9 and release-1.15.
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
	{text: ".machine.seccompProfiles is deprecated", since: 15, path: "machine.seccompProfiles"},
	{text: "invalid time server (.machine.time.servers)", since: 15, path: "machine.time.servers"},
	{text: "extension mount path is required"},
	{text: "extension mount path", since: 15, hint: "give each file of the extension an absolute, clean path that does not lie below another one"},
	{text: "authorizer name is invalid", since: 15},
	{text: "authorizer kubeconfig is required", since: 15},
	{text: "connectionInfo type KubeConfigFile is not supported", since: 15},
	{text: "use KubeAuthenticationWebhookConfig", since: 15},
	{text: "holdTime must be whole seconds", since: 15},
	{text: "PTP device", since: 15},
	{text: "dependsOn.containers lists", since: 15},
	{text: "has host bits set", since: 15},
	{text: ", it will be ignored", since: 15},
	{text: "it will not be written to /etc/hosts", since: 15},
	{text: "primaryReselect has no effect", since: 15},
}

func remarkOn(message string) remark {
	for _, r := range remarks {
		if strings.Contains(message, r.text) {
			return r
		}
	}
	return remark{}
}

// RefusesWith reports whether a version of Talos has an error of the library's validation too. An older one may be more lenient.
func RefusesWith(talosVersion string, err error) bool {
	runs, known := ParseVersion(talosVersion)

	return slices.ContainsFunc(eachOf(err), func(one error) bool { return !known || remarkOn(one.Error()).since <= runs[1] })
}
