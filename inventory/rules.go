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
	RuleVLANNowhere    Rule = "vlan-without-interface"
	RuleVLANName       Rule = "vlan-name-too-long" // never reported, because Talos shortens such a name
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

	RuleConfigRestricted Rule = "config-node-restriction"
	RuleConfigLacks      Rule = "config-unlike-role"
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
	{RuleUnreadable, Error, "A file of the inventory cannot be read."},
	{RuleNotAFile, Error, "A name of the inventory is not a regular file: a pipe, a device, or a symbolic link to a folder."},
	{RuleLinkOutside, Error, "A symbolic link leads out of the inventory."},
	{RuleTooLarge, Error, "A file is larger than 1 MiB."},
	{RuleNotUTF8, Error, "A file is not UTF-8 text."},
	{RuleSyntax, Error, "A file is not one YAML document with a mapping."},
	{RuleAliases, Error, "The aliases of a file repeat its values too often."},
	{RuleIgnored, Warning, "A file is ignored although its name looks like that of a node, of a list of machines, or of the defaults."},
	{RuleDefaultsTwice, Error, "A folder has two files of defaults."},
	{RuleNoNodes, Warning, "The inventory has no node."},
	{RuleUnknownKey, Error, "A key is not a field of the inventory."},
	{RuleKeyTwice, Error, "A key is given twice in one file."},
	{RuleWrongType, Error, "A value has the wrong type, such as a list in place of a text."},
	{RuleInvalid, Error, "A value is not what its field takes."},
	{RuleSchematic, Error, "A schematic ID is not 64 lower-case hex digits."},
	{RuleVersion, Error, "A Talos version is not written like v1.14.1."},
	{RuleUnsupported, Error, "A Talos version is outside of the supported range."},
	{RulePlaceholder, Error, "A serial, UUID or MAC is one that many machines share and that identifies nothing."},
	{RuleSpaces, Warning, "A serial has spaces around it, which are ignored."},
	{RuleClearPassword, Error, "A password is written in the inventory."},
	{RuleOmni, Error, "siderolink.api= in kernelArgs makes a node join Omni, so that it never shows the maintenance API."},
	{RuleWipe, Warning, "talos.experimental.wipe= in kernelArgs wipes the disk at every boot from the network, so that the node is never installed."},
	{RuleTalosConfig, Error, "talos.config= in kernelArgs has a form that Talos interprets differently than it seems."},
	{RuleUnbootable, Error, "A kernel argument cannot be passed on by the boot loader."},
	{RuleMissingArgument, Error, "kernelArgs lacks an argument without which this version of Talos does not boot on metal."},
	{RuleCommandLine, Error, "The kernel command line cannot be made, or is longer than the 2,047 bytes that the kernel takes."},
	{RuleHostname, Error, "A node's name is not a DNS label."},
	{RuleName, Error, "The name of a cluster, or the key of a label, has characters on which a shell or a terminal may act."},
	{RuleUnusualName, Warning, "The name of a cluster, or the key of a label, is one that Kubernetes does not take."},
	{RuleNoCluster, Error, "A node is in no cluster."},
	{RuleIsGateway, Warning, "A node has the address of its gateway."},
	{RuleIsNetwork, Error, "A node has the address of its network."},
	{RuleIsBroadcast, Error, "A node has the broadcast address of its network."},
	{RuleAddressFamily, Error, "ip, netmask and gateway are not all IPv4 or all IPv6."},
	{RuleGatewayOutside, Error, "ip and gateway are not in one network of the netmask."},
	{RuleNoNetmask, Error, "A node has an ip without a netmask."},
	{RuleTimeServerName, Warning, "ntp is a name: a run leaves it out of ip=, and in static files Talos drops ip= and vlan= for it."},
	{RuleVLANUnused, Warning, "A node has a vlan without an ip and boots without the vlan."},
	{RuleVLANNowhere, Error, "A node with Talos 1.9 has a vlan, and interface is not the name of a card."},
	{RuleBond, Error, "A bond has no members, has a card twice, is described twice, or has a bond= that Talos cannot read."},
	{RuleBondUnused, Warning, "A node has a bond without an ip and boots without the bond."},
	{RuleVIPTaken, Error, "vip is the address of a node, of the gateway or of another cluster, or the first or last one of its network."},
	{RuleNoRoute, Warning, "A node to install has a fixed address and no route, so it cannot pull its installer from another network."},
	{RuleCardRenamed, Warning, "A card has a name like eth0 only while the node boots from the network, because the schematic lacks net.ifnames=0."},
	{RuleUnidentified, Error, "A node to install has nothing that identifies its machine."},
	{RuleNodeID, Error, "A node has a nodeID beside a serial, boardSerial, uuid, mac or bmc.address."},
	{RuleUnbootableNode, Error, "A node to install lacks talosVersion, or both schematicID and schematic."},
	{RuleTwoPasswords, Error, "A BMC has more than one source for its password."},
	{RuleNoPassword, Warning, "A BMC has no source for its password."},
	{RuleNoBMCAddress, Warning, "A node to install has an account for a BMC, but no bmc.address."},
	{RuleTwoSchematics, Error, "schematicID is not the id of the schematic that is given beside it."},
	{RulePolicyDiffers, Error, "The nodes of a cluster have different settings for its upgrades."},
	{RuleSignedArgument, Error, "A node with secureBoot has kernel arguments that its signed image ignores."},
	{RuleSignedVLAN, Error, "A node with secureBoot has a vlan, which its signed image ignores."},
	{RuleSignedLegacy, Error, "A node with secureBoot boots in legacy mode."},
	{RuleSignedNameless, Error, "A node with secureBoot has neither mac nor uuid, which its firmware needs to request its image."},
	{RuleSignedAddress, Warning, "A node with secureBoot has an ip, but no mac for which DHCP could reserve it."},
	{RuleConfigFile, Error, "A file that machineConfig, configPatches or talosconfig names cannot be read."},
	{RuleConfigTemplate, Error, "A template of a machine config, or of its path, cannot be filled in."},
	{RuleConfigPatch, Error, "A patch cannot be applied to the machine config."},
	{RuleConfigSecret, Error, "A machine config, a patch or a talosconfig is encrypted and cannot be decrypted, or its command fails."},
	{RuleConfigUnchecked, Warning, "A secret is not available on this host, so validation has left it out. A run needs it."},
	{RuleConfigMissing, Error, "A patch that git ignores is missing, or a command prints nothing."},
	{RuleConfigUnread, Warning, "No node reads a patch. It is an error if the patch is evidently meant for a node."},
	{RuleConfigLimit, Error, "A machine config, a patch or the output of a command is too large or too deeply nested."},
	{RuleConfigUnfinished, Warning, "A node lacks its role, address or install disk, so a run takes it no further than maintenance."},
	{RuleConfigInputs, Error, "A value that a machine config is generated from is missing or does not fit."},
	{RuleConfigUnfilled, Error, "A machine config or a secrets bundle has a reference of envsubst, 1Password, vals or a template that nothing has filled in."},
	{RuleConfigSyntax, Error, "A machine config or talosconfig is not what its name says."},
	{RuleConfigTalos, Error, "The node's version of Talos refuses the machine config, or warns of it."},
	{RuleConfigType, Error, "A machine config has no machine.type: Talos would take it and stay in maintenance mode."},
	{RuleConfigHostname, Error, "A machine config has another hostname than the node."},
	{RuleConfigImage, Error, "A machine config installs another Talos than talosVersion, schematicID and secureBoot say."},
	{RuleConfigKube, Error, "A machine config has a Kubernetes version that the node's Talos does not run, or another one than kubernetesVersion."},
	{RuleConfigArgs, Error, "A machine config has kernel arguments that Talos refuses or ignores."},
	{RuleConfigDisk, Error, "A machine config does not say on which disk to install, or names another one than installDisk."},
	{RuleConfigAddress, Warning, "A machine config does not contain the node's ip, leaves the node, etcd or the kubelet without an address, or a control plane cannot use its vip."},
	{RuleConfigLink, Error, "A machine config uses a bond without defining it, or gives a link a name that Linux refuses."},
	{RuleConfigSubnets, Error, "The node's ip is in the pod or service subnets of its cluster: the installed node would not answer."},
	{RuleConfigCreate, Error, "A machine config creates a file outside of /var, or has a file without a valid op, so the installed node never finishes its boot."},
	{RuleConfigFirewall, Error, "The firewall of a machine config admits nobody to the Talos API, or keeps other nodes from etcd, the kubelet, trustd or the APIs."},
	{RuleConfigTPM, Warning, "A TPM key demands Secure Boot on a node without secureBoot, so its volume gets no key."},
	{RuleConfigLacks, Warning, "A node with install: true lacks links, documents or keys that most nodes of its role have."},
	{RuleConfigRestricted, Warning, "A worker has labels or taints that NodeRestriction does not let it set."},
	{RuleConfigExempt, Error, "A name is twice among the exemptions of PodSecurity, so the API server does not start."},
	{RuleConfigPKI, Error, "The machine configs and talosconfig of a cluster are not of one cluster, or have a CA that is no certificate."},
	{RuleConfigClient, Warning, "The client certificate of a talosconfig has expired, expires within 30 days, or is not one for clients."},
	{RuleJobFile, Error, "The jobFile of a hook cannot be read, or is not the manifest of a Job."},
	{RuleNotAllowed, Error, "A commit that is not verified names a program, a Job, a variable or a file of the host that serve.git.allow does not list. Only the daemon reports this."},
	{RuleBootstrapStep, Error, "A bootstrap step lacks its program or valid manifests, or the nodes of a cluster have different steps."},
	{RuleBootstrapUnread, Warning, "A bootstrap step was not checked, because of --no-exec, or because this host lacks its program or the sops key."},
	{RuleSameName, Error, "Two nodes of a cluster have one hostname."},
	{RuleSameIP, Error, "Two nodes have one ip."},
	{RuleSameSerial, Error, "Nodes share a serial and nothing tells them apart."},
	{RuleSameBoardSerial, Error, "Two nodes have one board serial."},
	{RuleSameUUID, Error, "Two nodes have one UUID."},
	{RuleSameMAC, Error, "Two nodes have one MAC."},
	{RuleSameNodeID, Error, "Two nodes have one Talos node ID."},
	{RuleSameBMC, Error, "Two nodes have one BMC."},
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
