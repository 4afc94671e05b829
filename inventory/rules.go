package inventory

// Rule is the kind of a finding. The names do not change between versions, so that a CI system can
// recognise known findings.
type Rule string

// The rules about files.
const (
	RuleUnreadable    Rule = "unreadable-file"
	RuleNotAFile      Rule = "not-a-file"
	RuleLinkOutside   Rule = "link-outside"
	RuleTooLarge      Rule = "file-too-large"
	RuleNotUTF8       Rule = "not-utf8"
	RuleSyntax        Rule = "yaml-syntax"
	RuleAliases       Rule = "yaml-aliases"
	RuleIgnored       Rule = "ignored-file"
	RuleDefaultsTwice Rule = "two-defaults"
	RuleNoNodes       Rule = "no-nodes"
)

// The rules about single keys and values.
const (
	RuleUnknownKey      Rule = "unknown-key"
	RuleKeyTwice        Rule = "key-twice"
	RuleWrongType       Rule = "wrong-type"
	RuleInvalid         Rule = "invalid-value"
	RuleSchematic       Rule = "invalid-schematic"
	RuleVersion         Rule = "invalid-version"
	RuleUnsupported     Rule = "unsupported-version"
	RuleUntested        Rule = "untested-version"
	RulePlaceholder     Rule = "placeholder"
	RuleSpaces          Rule = "surrounding-spaces"
	RuleClearPassword   Rule = "clear-text-password"
	RuleOmni            Rule = "omni-argument"
	RuleWipe            Rule = "wipe-argument"
	RuleTalosConfig     Rule = "talos-config"
	RuleUnbootable      Rule = "unbootable-argument"
	RuleMissingArgument Rule = "missing-argument"
	RuleCommandLine     Rule = "command-line"
)

// The rules about the values of a node in combination.
const (
	RuleHostname       Rule = "invalid-hostname"
	RuleName           Rule = "invalid-name"
	RuleUnusualName    Rule = "unusual-name"
	RuleNoCluster      Rule = "no-cluster"
	RuleIsGateway      Rule = "ip-is-gateway"
	RuleIsNetwork      Rule = "ip-is-network"
	RuleIsBroadcast    Rule = "ip-is-broadcast"
	RuleAddressFamily  Rule = "address-family"
	RuleGatewayOutside Rule = "gateway-outside"
	RuleNoNetmask      Rule = "no-netmask"
	RuleTimeServerName Rule = "time-server-name"
	RuleVLANUnused     Rule = "vlan-unused"
	RuleNICUnlisted    Rule = "nic-unlisted"
	RuleVLANNowhere    Rule = "vlan-without-interface"
	RuleBond           Rule = "invalid-bond"
	RuleBondUnused     Rule = "bond-unused"
	RuleVIPTaken       Rule = "vip-taken"
	RuleNoRoute        Rule = "no-route"
	RuleCardRenamed    Rule = "card-renamed"
	RuleNodeID         Rule = "node-id-with-hardware"
	RuleUnidentified   Rule = "unidentified"
	RuleUnbootableNode Rule = "not-bootable"
	RuleTwoPasswords   Rule = "two-passwords"
	RuleNoPassword     Rule = "no-password"
	RuleNoBMCAddress   Rule = "no-bmc-address"
	RulePower          Rule = "invalid-power"
	RuleSameOutlet     Rule = "duplicate-outlet"
	RuleTwoSchematics  Rule = "two-schematics"
	RulePolicyDiffers  Rule = "upgrade-differs"
	RuleSignedArgument Rule = "secure-boot-argument"
	RuleSignedVLAN     Rule = "secure-boot-vlan"
	RuleSignedLegacy   Rule = "secure-boot-legacy"
	RuleSignedNameless Rule = "secure-boot-unnamed"
	RuleSignedAddress  Rule = "secure-boot-address"
)

// The rules about the files in machineConfig, configPatches and talosconfig.
const (
	RuleConfigFile     Rule = "config-file"
	RuleConfigTemplate Rule = "config-template"
	RuleConfigPatch    Rule = "config-patch"
	RuleConfigSecret   Rule = "config-encrypted"
	RuleConfigSyntax   Rule = "config-syntax"
	RuleConfigTalos    Rule = "config-talos"
	RuleConfigType     Rule = "config-machine-type"
	RuleConfigHostname Rule = "config-hostname"
	RuleConfigImage    Rule = "config-install-image"
	RuleConfigKube     Rule = "config-kubernetes"
	RuleConfigArgs     Rule = "config-kernel-args"
	RuleConfigDisk     Rule = "config-install-disk"
	RuleConfigAddress  Rule = "config-address"
	RuleConfigLink     Rule = "config-link"
	RuleConfigSubnets  Rule = "config-subnets"
	RuleConfigPKI      Rule = "config-pki"
	RuleConfigShared   Rule = "config-shared-secrets"
	RuleConfigClient   Rule = "config-client-certificate"

	RuleConfigUnfinished Rule = "config-unfinished"

	RuleConfigInputs    Rule = "config-inputs"
	RuleConfigUnchecked Rule = "config-unchecked"
	RuleConfigMissing   Rule = "config-patch-missing"
	RuleConfigUnread    Rule = "config-patch-unread"
	RuleConfigLimit     Rule = "config-limit"
	RuleConfigUnfilled  Rule = "config-unfilled"
	RuleConfigCreate    Rule = "config-created-file"
	RuleConfigFirewall  Rule = "config-firewall"
	RuleConfigTPM       Rule = "config-tpm"
	RuleConfigExempt    Rule = "config-pod-security"
	RuleConfigManifest  Rule = "config-inline-manifest"
	RuleConfigEtcd      Rule = "config-etcd-args"

	RuleConfigRestricted Rule = "config-node-restriction"
	RuleConfigLacks      Rule = "config-unlike-role"
	RuleConfigIncomplete Rule = "config-missing-document"
	RuleConfigOverridden Rule = "config-value-overridden"
)

// The rules about what an inventory names on the controller's host.
const (
	RuleJobFile    Rule = "job-file"
	RuleNotAllowed Rule = "not-allowed"
)

// The rules about bootstrap steps.
const (
	RuleBootstrapStep   Rule = "bootstrap-step"
	RuleBootstrapUnread Rule = "bootstrap-unread"
)

// The rules about values that nodes share.
const (
	RuleSameName        Rule = "duplicate-hostname"
	RuleSameIP          Rule = "duplicate-ip"
	RuleAddressTaken    Rule = "address-taken"
	RuleSameSerial      Rule = "duplicate-serial"
	RuleSameBoardSerial Rule = "duplicate-board-serial"
	RuleSameUUID        Rule = "duplicate-uuid"
	RuleSameMAC         Rule = "duplicate-mac"
	RuleSameNodeID      Rule = "duplicate-node-id"
	RuleSameBMC         Rule = "duplicate-bmc"
)

// RuleInfo is a rule with its description.
type RuleInfo struct {
	Rule     Rule
	Severity Severity
	Text     string
}

// Rules returns all rules in the order of the tables below.
func Rules() []RuleInfo { return append([]RuleInfo(nil), ruleInfos...) }

var ruleInfos = []RuleInfo{
	{RuleUnreadable, Error, "An inventory file cannot be read."},
	{RuleNotAFile, Error, "An inventory entry is not a regular file: a pipe, a device, or a symbolic link to a directory."},
	{RuleLinkOutside, Error, "A symbolic link points outside the inventory."},
	{RuleTooLarge, Error, "A file is larger than 1 MiB."},
	{RuleNotUTF8, Error, "A file is not text in UTF-8, or in UTF-16 with a byte order mark."},
	{RuleSyntax, Error, "A file is not one YAML document with a mapping."},
	{RuleAliases, Error, "A file is nested too deeply, or is too large with its YAML aliases expanded."},
	{RuleIgnored, Warning, "A file is ignored although its name looks like that of a node, of a list of machines, or of the defaults."},
	{RuleDefaultsTwice, Error, "A directory has two defaults files."},
	{RuleNoNodes, Warning, "The inventory has no nodes."},
	{RuleUnknownKey, Error, "A key is not an inventory field."},
	{RuleKeyTwice, Error, "A key is set twice in one file."},
	{RuleWrongType, Error, "A value has the wrong type, such as a list instead of a string."},
	{RuleInvalid, Error, "A value is invalid for its field."},
	{RuleSchematic, Error, "A schematic ID is not 64 lower-case hex digits."},
	{RuleVersion, Error, "A Talos version is not in the format v1.14.1."},
	{RuleUnsupported, Error, "A Talos version is outside of the supported range."},
	{RuleUntested, Warning, "A Talos or Kubernetes version is one minor version newer than those that provision knows."},
	{RulePlaceholder, Error, "A serial, UUID or MAC is one that many machines share and that identifies nothing."},
	{RuleSpaces, Warning, "A serial has spaces around it, which are ignored."},
	{RuleClearPassword, Error, "A password is written in the inventory."},
	{RuleOmni, Error, "siderolink.api= in kernelArgs makes a node join Omni, so that it never exposes the maintenance API."},
	{RuleWipe, Error, "talos.experimental.wipe= in kernelArgs or a schematic wipes the disk at every boot, and talos.halt_if_installed=1 in a schematic halts every boot."},
	{RuleTalosConfig, Error, "talos.config= in kernelArgs has a form that Talos interprets differently than you would expect."},
	{RuleUnbootable, Error, "A kernel argument cannot be passed on by the boot loader."},
	{RuleMissingArgument, Error, "kernelArgs is missing an argument that this Talos version needs to boot on metal."},
	{RuleCommandLine, Error, "The kernel command line cannot be built, or exceeds the kernel limit of 2,047 bytes."},
	{RuleHostname, Error, "A node's name is not a DNS label."},
	{RuleName, Error, "A cluster name or label key contains characters that a shell or terminal may interpret."},
	{RuleUnusualName, Warning, "A cluster name or label key is not valid in Kubernetes."},
	{RuleNoCluster, Error, "A node does not belong to a cluster."},
	{RuleIsGateway, Warning, "A node has the address of its gateway."},
	{RuleIsNetwork, Error, "A node has the address of its network."},
	{RuleIsBroadcast, Error, "A node has the broadcast address of its network."},
	{RuleAddressFamily, Error, "ip, netmask and gateway are not all IPv4 or all IPv6."},
	{RuleGatewayOutside, Error, "ip and gateway are not in the same subnet."},
	{RuleNoNetmask, Error, "A node has an ip without a netmask."},
	{RuleTimeServerName, Warning, "ntp is a hostname: a job omits it from ip=, and in static files Talos drops ip= and vlan= because of it."},
	{RuleNICUnlisted, Warning, "interface or bond.members has a MAC that macs lacks, although it has others of that maker, as after a swap of the board."},
	{RuleVLANUnused, Warning, "A node has a vlan without an ip and boots without the vlan."},
	{RuleVLANNowhere, Error, "A node with Talos 1.9 has a vlan, and interface is not a NIC name."},
	{RuleBond, Error, "A bond has no members, has a NIC twice, is defined twice, or has a bond= that Talos cannot parse."},
	{RuleBondUnused, Warning, "A node has a bond without an ip and boots without the bond."},
	{RuleVIPTaken, Error, "vip is the address of a node, of the gateway or of another cluster, or the first or last one of its network."},
	{RuleNoRoute, Warning, "A node to install has a static address and no route, so it cannot pull its installer from another network."},
	{RuleCardRenamed, Warning, "A NIC has a name like eth0 only while the node boots from the network, because the schematic is missing net.ifnames=0."},
	{RuleUnidentified, Error, "A node to install has nothing that identifies its machine."},
	{RuleNodeID, Error, "A node has a nodeID together with a serial, boardSerial, uuid, mac or bmc.address."},
	{RuleUnbootableNode, Error, "A node to install is missing talosVersion, or both schematicID and schematic."},
	{RuleTwoPasswords, Error, "A BMC has more than one source for its password."},
	{RuleNoPassword, Warning, "A BMC has no source for its password."},
	{RuleNoBMCAddress, Warning, "A node to install has BMC credentials, but no bmc.address."},
	{RulePower, Error, "A node has a power driver and a bmc.address, or a driver or parameters that provision.yaml does not allow."},
	{RuleSameOutlet, Error, "Two nodes have the same power driver and parameters."},
	{RuleTwoSchematics, Error, "schematicID does not match the ID of the node's schematic."},
	{RulePolicyDiffers, Error, "The nodes of a cluster have different upgrade settings."},
	{RuleSignedArgument, Error, "A node with secureBoot has kernel arguments that its signed image ignores."},
	{RuleSignedVLAN, Error, "A node with secureBoot has a vlan, which its signed image ignores."},
	{RuleSignedLegacy, Error, "A node with secureBoot boots in legacy mode."},
	{RuleSignedNameless, Error, "A node with secureBoot has neither mac nor uuid, which its firmware needs to request its image."},
	{RuleSignedAddress, Warning, "A node with secureBoot has an ip, but no mac for which DHCP could reserve it."},
	{RuleConfigFile, Error, "A file referenced by machineConfig, configPatches or talosconfig cannot be read."},
	{RuleConfigTemplate, Error, "A machine config template or path template cannot be rendered."},
	{RuleConfigPatch, Error, "A patch cannot be applied to the machine config."},
	{RuleConfigSecret, Error, "A machine config, a patch or a talosconfig is encrypted and cannot be decrypted, or its command fails."},
	{RuleConfigUnchecked, Warning, "A secret is not available on this host, so validation skipped it. A job needs it."},
	{RuleConfigMissing, Error, "A patch that git ignores is missing, or a command prints nothing."},
	{RuleConfigUnread, Warning, "No node reads a patch. It is an error if the patch is evidently meant for a node."},
	{RuleConfigLimit, Error, "A machine config, a patch or the output of a command is too large or too deeply nested."},
	{RuleConfigUnfinished, Warning, "A node is missing its role, address or install disk, so a job leaves it in maintenance mode."},
	{RuleConfigInputs, Error, "A value that a machine config is generated from is missing or invalid."},
	{RuleConfigUnfilled, Error, "A machine config or a secrets bundle has an unresolved envsubst, 1Password, vals or template reference."},
	{RuleConfigSyntax, Error, "A machine config or talosconfig is malformed."},
	{RuleConfigTalos, Error, "The node's Talos version rejects the machine config or warns about it, or a component of Kubernetes would not start with a flag in extraArgs."},
	{RuleConfigType, Error, "A machine config has no machine.type: Talos would accept it and stay in maintenance mode."},
	{RuleConfigHostname, Error, "A machine config has a hostname that differs from the node name."},
	{RuleConfigImage, Error, "A machine config installs a Talos image that does not match talosVersion, schematicID and secureBoot."},
	{RuleConfigKube, Error, "The node's Talos refuses a Kubernetes image of a machine config. A tag that differs from kubernetesVersion, a version skew between components, and an etcd that this Talos cannot start are warnings."},
	{RuleConfigArgs, Error, "A machine config has kernel arguments that Talos rejects or ignores."},
	{RuleConfigDisk, Error, "A machine config has no install disk, or one that differs from installDisk. A name such as /dev/sdb in machine.disks is a warning."},
	{RuleConfigAddress, Warning, "A machine config does not contain the node's ip, leaves the node, etcd or the kubelet without an address, gives etcd or the kubelet a lower address than ip, disables the IPv6 that it uses, sends a worker to its control planes through a proxy, or a control plane cannot use its vip."},
	{RuleConfigLink, Error, "A machine config uses a bond without defining it, or gives a link a name that Linux rejects. A bond without miimon is a warning."},
	{RuleConfigSubnets, Error, "The node's ip is in the pod or service subnets of its cluster: the installed node would be unreachable."},
	{RuleConfigCreate, Error, "A machine config creates a file outside of /var, or has a file without a valid op, so the installed node never finishes booting."},
	{RuleConfigFirewall, Error, "The firewall of a machine config blocks all access to the Talos API, or blocks other nodes from etcd, the kubelet, trustd or the APIs."},
	{RuleConfigTPM, Warning, "A TPM key requires Secure Boot on a node without secureBoot, so its volume gets no key."},
	{RuleConfigLacks, Warning, "A node with install: true is missing links, documents or keys that most nodes of its role, or all installed ones, have."},
	{RuleConfigRestricted, Warning, "A worker has labels or taints that NodeRestriction does not let it set, or a kubelet has such a label in its flag node-labels."},
	{RuleConfigExempt, Error, "A name appears twice in the PodSecurity exemptions, so the API server does not start."},
	{RuleConfigManifest, Warning, "An inline manifest cannot be parsed, or has malformed labels or annotations. A config change that adds such a mistake is refused."},
	{RuleConfigEtcd, Error, "cluster.etcd.extraArgs has a flag that Talos reserves, that conflicts with one of Talos, or that etcd has removed, so etcd does not start."},
	{RuleConfigIncomplete, Error, "A machine config lacks a document or section that Kubernetes needs, such as a KubeAuthenticationConfig beside a KubeAPIServerConfig. A missing Node or RBAC authorizer is a warning, and so is a KubeAuthenticationConfig that lacks anonymous or that Talos ignores."},
	{RuleConfigOverridden, Warning, "A value of a patch or a field of the inventory reaches no node, because a patch overrides or deletes it on every node that reads it."},
	{RuleConfigPKI, Error, "The machine configs and talosconfig of a cluster do not share the same CA, or have a CA that is not a valid certificate."},
	{RuleConfigShared, Warning, "Two clusters have the same cluster ID or CA. No node is installed into one of them that is not running yet."},
	{RuleConfigClient, Warning, "The client certificate of a talosconfig has expired, expires within 30 days, is not valid for client authentication, or is from a retired CA."},
	{RuleJobFile, Error, "The jobFile of a hook cannot be read, or is not a Job manifest."},
	{RuleNotAllowed, Error, "An unverified commit references a program, Job, environment variable or host file that serve.git.allow does not list. Only the daemon reports this."},
	{RuleBootstrapStep, Error, "A bootstrap step is missing its program or valid manifests, or the nodes of a cluster have different steps."},
	{RuleBootstrapUnread, Warning, "A bootstrap step was not checked, because of --no-exec, or because this host is missing its program or the sops key."},
	{RuleSameName, Error, "Two nodes of a cluster have the same hostname."},
	{RuleSameIP, Error, "Two nodes have the same ip."},
	{RuleAddressTaken, Warning, "A node's ip, or an address in its machine config, also belongs to another node, its BMC, a VIP, or a Kubernetes API endpoint that the node does not serve."},
	{RuleSameSerial, Error, "Nodes share a serial and nothing distinguishes them."},
	{RuleSameBoardSerial, Error, "Two nodes have the same board serial."},
	{RuleSameUUID, Error, "Two nodes have the same UUID."},
	{RuleSameMAC, Error, "Two nodes have the same MAC."},
	{RuleSameNodeID, Error, "Two nodes have the same Talos node ID."},
	{RuleSameBMC, Error, "Two nodes have the same BMC."},
}

// warnings are the rules whose findings are warnings.
var warnings = func() map[Rule]bool {
	set := make(map[Rule]bool)
	for _, r := range ruleInfos {
		set[r.Rule] = r.Severity == Warning
	}
	return set
}()

// severity is Error, unless the rule is in warnings.
func (r Rule) severity() Severity {
	if warnings[r] {
		return Warning
	}
	return Error
}
