package inventory

import (
	"cmp"
	"strings"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/inventory/schematic"
)

// kind is the form of a field's value in YAML.
type kind int

const (
	text    kind = iota // any scalar, with its original text
	flag                // true or false
	list                // of scalars
	words               // a list of scalars, or one scalar that is split at white space
	section             // a mapping with fields of its own
	free                // a mapping with any keys and scalar values
	anyData             // a mapping with any keys and values
	image               // an Image Factory schematic, which is one value
	policy              // a maintenance.Policy, which is one value
	steps               // the maintenance.BootstrapSteps, which are one value
)

// field is one key of the inventory.
type field struct {
	path    string // "serial", "bmc.address"
	kind    kind
	format  format                  // of each scalar of a text or list
	whole   func([]string) *problem // all words together
	doc     string                  // for people, one sentence or two
	example string                  // YAML of the value
	set     func(*Node, value)      // nil for a section
}

// value is the value of a leaf, depending on the kind of its field.
type value struct {
	text      string
	flag      bool
	list      []string
	schematic *schematic.Schematic // with its id as text
	file      string               // of the schematic, if it has one
	policy    *maintenance.Policy
	steps     maintenance.BootstrapSteps
	places    []Origin // of the steps
	data      Data
}

// fields lists all keys of inventory files. To add a field, add an entry here and to Node. Schema
// and documentation are made from them.
var fields = []field{
	{
		path: "addresses", format: rangeFormat, example: "10.20.0.11-10.20.0.60/24", set: func(n *Node, v value) { n.Addresses = v.text },
		doc: "Address range from which new nodes get their ip. Set it in the cluster's _defaults.yaml. A node that has it but no ip stops in maintenance mode.",
	},
	{
		path: "arch", format: archFormat, example: "arm64", set: func(n *Node, v value) { n.Arch = v.text },
		doc: "CPU architecture of the machine, amd64 (default) or arm64.",
	},
	{path: "bmc", kind: section, example: "{address: 10.99.0.11, username: provisioner, passwordEnv: BMC_PASSWORD}", doc: "BMC connection settings."},
	{
		path: "bmc.address", format: bmcFormat, example: "10.99.0.11", set: func(n *Node, v value) { n.BMC.Address = v.text },
		doc: "Host, host:port or https URL of the BMC, or ipmi://host[:port] for one without Redfish; http:// only on loopback. With it a node needs no serial: its identity is read from the BMC.",
	},
	{
		path: "bmc.basicAuth", kind: flag, example: "true", set: func(n *Node, v value) { n.BMC.BasicAuth = v.flag },
		doc: "Use HTTP Basic authentication, for a BMC that offers Redfish sessions but rejects every login.",
	},
	{
		path: "bmc.boot", format: bootFormat, example: "uefi-http", set: func(n *Node, v value) { n.BMC.Boot = v.text },
		doc: "Boot method: pxe (default), uefi-http or virtual-media.",
	},
	{
		path: "bmc.bootMode", format: bootModeFormat, example: "legacy", set: func(n *Node, v value) { n.BMC.BootMode = v.text },
		doc: "Firmware mode for the network boot, uefi (default) or legacy. On a Dell it changes the BIOS setting, and behind sushy-tools the firmware; if unset, these keep their mode.",
	},
	{
		path: "bmc.caFile", example: "/etc/provision/bmc-ca.pem", set: func(n *Node, v value) { n.BMC.CAFile = v.text },
		doc: "PEM file of the CA that signed the BMC certificate.",
	},
	{
		path: "bmc.fingerprint", format: fingerprintFormat, example: "0yLxDTFKw1Q6RyHtGzdTUjgFrT6Sk6cqFxQHhTxC2vU=", set: func(n *Node, v value) { n.BMC.Fingerprint = v.text },
		doc: "SHA-256 of the public key in the BMC certificate, in base64 or hex: only that key is accepted, whoever signed it.",
	},
	{
		path: "bmc.insecure", kind: flag, example: "true", set: func(n *Node, v value) { n.BMC.Insecure = v.flag },
		doc: "Accept any certificate. Prefer caFile or fingerprint.",
	},
	{
		path: "bmc.ipmiPrivilege", format: enumerated("operator", "administrator"), example: "administrator", set: func(n *Node, v value) { n.BMC.IPMIPrivilege = v.text },
		doc: "Privilege level of IPMI sessions. Default: operator, raised to administrator for the console if the BMC requires it.",
	},
	{
		path: "bmc.legacyTLS", kind: flag, example: "true", set: func(n *Node, v value) { n.BMC.LegacyTLS = v.flag },
		doc: "Allow legacy TLS for old BMCs: TLS 1.0 and 1.1, and ciphers without forward secrecy.",
	},
	{
		path: "bmc.neverOff", kind: flag, example: "true", set: func(n *Node, v value) { n.BMC.NeverOff = v.flag },
		doc: "Never power the machine off; restart it instead. Use it for a BMC that loses its network while the machine is off.",
	},
	{
		path: "bmc.passwordCommand", kind: words, whole: checkPasswordCommand, example: "[pass, show, bmc/rack-1]", set: func(n *Node, v value) { n.BMC.PasswordCommand = v.list },
		doc: "Command that prints the BMC password on its first line: a list, or one string split at spaces. It runs without a shell, with a 10 s timeout.",
	},
	{
		path: "bmc.passwordEnv", format: envFormat, example: "BMC_PASSWORD", set: func(n *Node, v value) { n.BMC.PasswordEnv = v.text },
		doc: "Name of the environment variable that holds the BMC password.",
	},
	{
		path: "bmc.passwordFile", example: "/run/secrets/bmc", set: func(n *Node, v value) { n.BMC.PasswordFile = v.text },
		doc: "File that holds the BMC password. A sops-encrypted file is decrypted, and may have the password in its key password.",
	},
	{
		path: "bmc.system", example: "System.Embedded.1", set: func(n *Node, v value) { n.BMC.System = v.text },
		doc: "Redfish name of the system, where one BMC serves several.",
	},
	{
		path: "bmc.timeout", format: timeoutFormat, example: "30s", set: func(n *Node, v value) { n.BMC.Timeout = v.text },
		doc: "Timeout for the TLS handshake and first response of a slow BMC, if 10s is too short.",
	},
	{
		path: "bmc.username", example: "provisioner", set: func(n *Node, v value) { n.BMC.Username = v.text },
		doc: "BMC username.",
	},
	{
		path: "boardSerial", format: serialFormat, example: "ZM123S000004", set: func(n *Node, v value) { n.BoardSerial = v.text },
		doc: "Serial of the motherboard (SMBIOS type 2). It distinguishes boards in the same chassis.",
	},
	{path: "bond", kind: section, example: "{members: [ens1f0, ens1f1], mode: 802.3ad}", doc: "Bond of NICs that carries ip. The bond is called bond0, unless interface gives it another name that starts with bond."},
	{
		path: "bond.members", kind: list, format: cardFormat, example: "[ens1f0, 0c:c4:7a:00:00:02]", set: func(n *Node, v value) { n.Bond.Members = v.list },
		doc: "Member NICs, by name or MAC.",
	},
	{
		path: "bond.mode", format: bondModeFormat, example: "active-backup", set: func(n *Node, v value) { n.Bond.Mode = v.text },
		doc: "Linux bonding mode. The default is 802.3ad, which is LACP.",
	},
	{
		path: "bootTimeout", format: timeoutFormat, example: "30m", set: func(n *Node, v value) { n.BootTimeout = v.text },
		doc: "Timeout for each boot stage of this machine, including POST. Overrides budgets.bootTimeout in provision.yaml.",
	}, {
		path: bootstrapPath, kind: steps, example: "[{name: cni, manifests: cni.yaml}]", set: func(n *Node, v value) { n.Bootstrap = v.steps },
		doc: "Steps that run once in a new cluster. Set them in its _defaults.yaml. Each has a name, which identifies it in the state, either manifests or a program, " +
			"and a timeout (default 10m). With manifests, namespace is for objects without one, and is created if it is missing (default: the --namespace of helm template). " +
			"fieldManager names the tool that takes them over (default: helm for helm template, otherwise kubectl-provision-NAME).",
	},

	{
		path: "cluster", format: clusterFormat, example: "k8s-prod", set: func(n *Node, v value) { n.Cluster = v.text },
		doc: "Cluster of the node, when it is not the first directory of its path.",
	},
	{
		path: "clusterEndpoint", format: endpointFormat, example: "https://10.20.0.10:6443", set: func(n *Node, v value) { n.ClusterEndpoint = v.text },
		doc: "URL of the cluster's Kubernetes API, for a generated machine config.",
	},
	{
		path: "configPatches", kind: list, format: pathFormat, example: "[../configs/k8s-prod/common.yaml]", set: func(n *Node, v value) { n.ConfigPatches = v.list },
		doc: "Machine config patches, applied in this order. A directory expands to its files, sorted by name. Paths are resolved as for machineConfig.",
	},
	{
		path: dataPath, kind: anyData, example: "{subnet: 10.20.0.0/24, mirrors: [a.example, b.example]}",
		doc: "Your own values for templates, as .data. Mappings are merged key by key with inherited ones. Secrets belong in dataFiles.",
	},
	{
		path: dataFilesPath, kind: list, format: dataFileFormat, example: "[../configs/k8s-prod/data.sops.yaml]",
		doc: "YAML files with more values for .data, optionally encrypted with sops. They are appended to the inherited ones, and merged before this file's data. Paths and commands cannot use their values.",
	},
	{
		path: "dns0", format: ipFormat, example: "1.1.1.1", set: func(n *Node, v value) { n.DNS0 = v.text },
		doc: "First DNS server of the node.",
	},
	{
		path: "dns1", format: ipFormat, example: "8.8.8.8", set: func(n *Node, v value) { n.DNS1 = v.text },
		doc: "Second DNS server of the node.",
	},
	{
		path: "extraConfigPatches", kind: list, format: pathFormat, example: "[../configs/k8s-prod/gpu.yaml]",
		doc: "Patches appended to the inherited ones. They are applied after configPatches and use the same syntax.",
	},
	{
		path: "gateway", format: ipFormat, example: "10.20.0.1", set: func(n *Node, v value) { n.Gateway = v.text },
		doc: "Default gateway of the node, in the network of ip.",
	},
	{
		path: "install", kind: flag, example: "true", set: func(n *Node, v value) { n.Install = v.flag },
		doc: "Whether the node may be installed. A job never powers a node without it, and the node boots its local disk.",
	},
	{
		path: "installDisk", format: diskFormat, example: "/dev/nvme0n1", set: func(n *Node, v value) { n.InstallDisk = v.text },
		doc: "Disk on which Talos is installed. It goes into a generated machine config.",
	},
	{
		path: "installDiskModel", format: modelFormat, example: "SAMSUNG MZ7L3480", set: func(n *Node, v value) { n.InstallDiskModel = v.text },
		doc: "Model of the install disk, as Talos reports it. Without installDisk it selects the disk, and must match exactly one.",
	},
	{
		path: "installerRegistry", format: registryFormat, example: "factory.example.com", set: func(n *Node, v value) { n.InstallerRegistry = v.text },
		doc: "Image Factory or mirror from which the node pulls its installer, for generated machine configs and upgrades. Overrides upgrade.registry in provision.yaml.",
	},
	{
		path: "interface", format: cardFormat, example: "ens1", set: func(n *Node, v value) { n.Interface = v.text },
		doc: "NIC that gets ip, by Linux name or MAC. The default is the boot NIC.",
	},
	{
		path: "ip", format: addressFormat, example: "10.20.0.11", set: func(n *Node, v value) { n.IP, n.Netmask, _ = strings.Cut(v.text, "/") },
		doc: "Address of the node. A prefix length, as in 10.20.0.11/24, replaces netmask. Without an address the node boots with DHCP.",
	},
	{
		path: "kernelArgs", format: argsFormat, example: "talos.platform=metal slab_nomerge pti=on console=tty0", set: func(n *Node, v value) { n.KernelArgs = v.text },
		doc: "Kernel arguments after ip= and vlan=, which are generated from the other fields.",
	},
	{
		path: "kubernetesVersion", format: kubernetesFormat, example: "v1.36.3", set: func(n *Node, v value) { n.KubernetesVersion = v.text },
		doc: "Kubernetes version that a node is installed with, and that `provision upgrade --kubernetes inventory` upgrades the cluster to.",
	},
	{
		path: labelsPath, kind: free, example: "{role: worker, rack: r07}",
		doc: "Your own labels, for --selector. They are not Kubernetes node labels. The role label selects the machine type of a generated machine config.",
	},
	{
		path: "legacySections", kind: list, format: enumerated(LegacySectionNames()...), example: "[machine.network.interfaces]",
		set: func(n *Node, v value) { n.LegacySections = v.list },
		doc: "Sections that a generated machine config keeps in v1alpha1 although versionContract is v1.14 or later, so that patches can set what no document has, such as extraMounts in machine.kubelet or the kernel command line in machine.install. machine.network.interfaces keeps DHCP on the NICs that link documents would turn off. machine.nodeLabels includes taints and annotations. `provision config migrate` maintains it.",
	},
	{
		path: "localBoot", format: localBootFormat, example: "sanboot", set: func(n *Node, v value) { n.LocalBoot = v.text },
		doc: "How iPXE boots the local disk when the machine is not being installed: auto (default), exit1, exit0, sanboot, http404 or poweroff.",
	},
	{
		path: "mac", format: macFormat, example: "0c:c4:7a:00:00:01", set: func(n *Node, v value) { n.MACs = append(n.MACs, v.text) },
		doc: "MAC of a host NIC, not of the BMC.",
	},
	{
		path: "machineConfig", format: pathFormat, example: "../configs/k8s-prod/{{ .name }}.yaml", set: func(n *Node, v value) { n.MachineConfig = v.text },
		doc: "File with the node's machine config. Its path is relative to the inventory file with this field, and may be a template with the node's values. The content is a template too if the name ends in .tmpl. A sops-encrypted file is decrypted, and exec:PROGRAM ARGUMENTS uses the output of a command.",
	},
	{
		path: "macs", kind: list, format: macFormat, example: "[0c:c4:7a:00:00:01, 0c:c4:7a:00:00:02]", set: func(n *Node, v value) { n.MACs = append(n.MACs, v.list...) },
		doc: "MACs of the host's NICs. mac adds one more.",
	},
	{
		path: "mtu", format: mtuFormat, example: "9000", set: func(n *Node, v value) { n.MTU = v.text },
		doc: "MTU of the NIC or bond that gets ip, and of its VLAN.",
	},
	{
		path: "netmask", format: netmaskFormat, example: "255.255.255.0", set: func(n *Node, v value) { n.Netmask = cmp.Or(n.Netmask, v.text) },
		doc: "Netmask of ip, dotted or as a prefix length.",
	},
	{
		path: "networkFrom", format: networkFromFormat, example: "patches", set: func(n *Node, v value) { n.NetworkFrom = v.text },
		doc: "Source of the hostname and network settings in a generated machine config: the inventory (default), or only your patches.",
	},
	{
		path: "nodeID", format: nodeIDFormat, example: "7x1SuC8Ege5BGXdAfTEff5iQnlWZLfv9h1LGMxA2pYk", set: func(n *Node, v value) { n.NodeID = v.text },
		doc: "Talos node ID, as `talosctl get identity` shows it, of a running node without serial, UUID or physical MAC, such as a container. `provision cluster adopt` writes it. It cannot be combined with those keys, bmc.address or install: true.",
	},
	{
		path: "ntp", format: hostFormat, example: "10.20.0.1", set: func(n *Node, v value) { n.NTP = v.text },
		doc: "NTP server of the node. Use an IP address: Talos cannot parse a hostname in ip=, so a job omits it.",
	},
	{path: "power", kind: section, example: "{driver: apc, parameters: {outlet: 3}}", doc: "Power driver of a machine without a BMC, such as a PDU outlet."},
	{
		path: "power.driver", example: "apc", set: func(n *Node, v value) { n.Power.Driver = v.text },
		doc: "Name of an entry of powerDrivers in provision.yaml. It cannot be combined with bmc.address.",
	},
	{
		path: parametersPath, kind: free, example: "{pdu: 10.99.0.5, outlet: 3}",
		doc: "Values of the parameters that the driver declares, merged key by key with inherited ones. No two nodes may have the same driver and values.",
	},
	{
		path: schematicPath, kind: image, example: "{customization: {extraKernelArgs: [net.ifnames=0]}}", set: func(n *Node, v value) { n.Schematic, n.SchematicID = v.schematic, v.text },
		doc: "Schematic of the Talos image, in Image Factory format, or the path of a file with it, relative to the inventory file with this field. The ID is computed from it and overrides an inherited schematicID. It replaces an inherited value and is never merged.",
	},
	{
		path: "schematicID", format: schematicFormat, example: schematic.Vanilla, set: func(n *Node, v value) { n.SchematicID = v.text },
		doc: "Schematic ID of the Talos image, as the Image Factory shows it.",
	},
	{
		path: "secretsBundle", format: pathFormat, example: "../configs/k8s-prod/secrets.sops.yaml", set: func(n *Node, v value) { n.SecretsBundle = v.text },
		doc: "The cluster's secrets, as talosctl gen secrets writes them. Without machineConfig, the node's config is generated from them. Its path is resolved as for machineConfig.",
	},
	{
		path: "secureBoot", kind: flag, example: "true", set: func(n *Node, v value) { n.SecureBoot = v.flag },
		doc: "Boot the signed image (UKI) by UEFI HTTP boot, for machines with Secure Boot enabled. It needs a mac or uuid, and accepts no kernel arguments that are not in the image.",
	},
	{
		path: "serial", format: serialFormat, example: "S123456X0000001", set: func(n *Node, v value) { n.Serial = v.text },
		doc: "System, board or chassis serial of the machine. Boards in the same chassis may share it.",
	},
	{
		path: "talosVersion", format: versionFormat, example: "v1.14.1", set: func(n *Node, v value) { n.TalosVersion = v.text },
		doc: "Talos version, " + supportedRange() + ".",
	},
	{
		path: "talosconfig", format: pathFormat, example: "../configs/k8s-prod/talosconfig", set: func(n *Node, v value) { n.Talosconfig = v.text },
		doc: "File with the credentials for the cluster's Talos API, as talosctl uses it. Without it, short-lived ones are issued from secretsBundle. Its path is resolved as for machineConfig.",
	},
	{
		path: policyPath, kind: policy, example: `{windows: [{cron: "0 22 * * 1-5", duration: 6h, timeZone: Europe/Berlin}]}`, set: func(n *Node, v value) { n.Upgrade = v.policy },
		doc: "When and how the cluster may be upgraded. Set it in the cluster's _defaults.yaml. Without windows, those in provision.yaml apply. Its checks and hooks are added to those in provision.yaml. The keys singleNode, bmcRescue, powercycle, evictBarePods, canary, exclude, maxUnavailable and manifests correspond to the flags of `provision upgrade` and `provision config apply`. acceptFailingControllers lists the Talos controllers whose failures are only warnings. It replaces an inherited value and is never merged.",
	},
	{
		path: "uuid", format: uuidFormat, example: "4c4c4544-0042-4310-8031-b2c04f333334", set: func(n *Node, v value) { n.UUID = v.text },
		doc: "SMBIOS UUID of the machine, in either byte order.",
	},
	{
		path: "versionContract", format: contractFormat, example: "v1.14", set: func(n *Node, v value) { n.VersionContract = v.text },
		doc: "Talos version whose defaults a generated machine config uses. Do not change it when you upgrade.",
	},
	{
		path: "vip", format: ipFormat, example: "10.20.0.10", set: func(n *Node, v value) { n.VIP = v.text },
		doc: "VIP shared by the control planes, in the network of ip. Workers ignore it.",
	},
	{
		path: "vlan", format: vlanFormat, example: "1234", set: func(n *Node, v value) { n.VLAN = v.text },
		doc: "Tagged VLAN of ip on its NIC or bond, from 1 to 4094.",
	},
}

// slotOf gives each field a number by its path.
var slotOf = func() map[string]int {
	slots := make(map[string]int, len(fields))
	for i, f := range fields {
		slots[f.path] = i
	}
	return slots
}()

// schematicPath is the field with a schematic.
const schematicPath = "schematic"

// labelsPath is the field whose keys users choose.
const labelsPath = "labels"

// FieldInfo describes one field of the inventory for people.
type FieldInfo struct {
	Path    string // as in the files; those of bmc have a dot
	Text    string
	Example string // YAML of a value
}

// Fields describes every field, sorted by path.
func Fields() []FieldInfo {
	infos := make([]FieldInfo, 0, len(fields))
	for _, f := range fields {
		infos = append(infos, FieldInfo{Path: f.path, Text: f.doc, Example: f.example})
	}
	return infos
}
