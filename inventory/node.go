// Package inventory reads a tree of YAML files into the nodes of a fleet. It merges the defaults,
// remembers where each value came from, and reports all errors in one pass.
package inventory

import (
	"reflect"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/inventory/schematic"
)

// Node is one machine of the inventory with its defaults. Scalars keep their text: "0123" and "1e5"
// are not numbers.
type Node struct {
	// Name is the hostname, which is the file's name without its extension.
	Name string `json:"name"`
	// Cluster is the first folder below the root, unless the key cluster says otherwise.
	Cluster string `json:"cluster"`
	// File is the node's own file, relative to the inventory's root.
	File string `json:"file"`

	Install bool `json:"install"`
	// SchematicID identifies the Talos image. It is computed if Schematic is given.
	SchematicID  string `json:"schematicID,omitempty"`
	TalosVersion string `json:"talosVersion,omitempty"`
	// InstallerRegistry is the Image Factory from which the node pulls installers. "" means that of the controller's settings.
	InstallerRegistry string `json:"installerRegistry,omitempty"`
	// KubernetesVersion is the version that nodes are installed with and upgraded to.
	KubernetesVersion string `json:"kubernetesVersion,omitempty"`
	KernelArgs        string `json:"kernelArgs,omitempty"`
	Arch              string `json:"arch"` // amd64 (default) or arm64

	// IP is a bare address. A prefix length that the file gives with it is in Netmask.
	IP        string `json:"ip,omitempty"`
	Netmask   string `json:"netmask,omitempty"`
	Gateway   string `json:"gateway,omitempty"`
	Interface string `json:"interface,omitempty"`
	VLAN      string `json:"vlan,omitempty"`
	DNS0      string `json:"dns0,omitempty"`
	DNS1      string `json:"dns1,omitempty"`
	NTP       string `json:"ntp,omitempty"`
	Bond      Bond   `json:"bond,omitzero"`
	MTU       string `json:"mtu,omitempty"`
	// VIP is the address that the control planes share. Workers ignore it.
	VIP string `json:"vip,omitempty"`
	// Addresses is the range from which new nodes get their IP, as FIRST-LAST/BITS.
	Addresses string `json:"addresses,omitempty"`

	// InstallDisk is the path of the disk that the generated node patch installs on.
	InstallDisk string `json:"installDisk,omitempty"`
	// InstallDiskModel selects the disk if InstallDisk is empty.
	InstallDiskModel string `json:"installDiskModel,omitempty"`

	Serial      string   `json:"serial,omitempty"`
	BoardSerial string   `json:"boardSerial,omitempty"`
	UUID        string   `json:"uuid,omitempty"`
	MACs        []string `json:"macs,omitempty"`
	// NodeID is the Talos node ID of a node without hardware identity, such as a container. Such a node is
	// never installed.
	NodeID string `json:"nodeID,omitempty"`

	// Schematic describes the image. It is nil if only the id is given.
	Schematic *schematic.Schematic `json:"schematic,omitempty"`
	// SecureBoot makes the node boot the signed image (UKI). It ignores other kernel arguments, and
	// the address comes from DHCP.
	SecureBoot bool `json:"secureBoot,omitempty"`

	// Labels are chosen by users, for selections. The nodes of a folder share this map, so do not
	// change it.
	Labels map[string]string `json:"labels,omitempty"`

	// Data is what the inventory's own files give to templates. The values of DataFiles are not in it, because they may be secret.
	Data      Data     `json:"data,omitempty"`
	DataFiles []string `json:"dataFiles,omitempty"`

	// LocalBoot is how iPXE sends the machine to its own disk. "" means auto.
	LocalBoot string `json:"localBoot,omitempty"`
	// BootTimeout limits each stage of a boot, in the form of time.ParseDuration. "" means the limit
	// of the controller.
	BootTimeout string `json:"bootTimeout,omitempty"`

	// MachineConfig, ConfigPatches and Talosconfig are paths as they are written.
	// provisioner/machineconfig reads the files.
	MachineConfig string   `json:"machineConfig,omitempty"`
	ConfigPatches []string `json:"configPatches,omitempty"`
	Talosconfig   string   `json:"talosconfig,omitempty"`
	// ExtraConfigPatches follow ConfigPatches. They come from several files, which Patches tells.
	ExtraConfigPatches []string `json:"extraConfigPatches,omitempty"`

	// Without MachineConfig, the config is generated from these values.
	SecretsBundle   string `json:"secretsBundle,omitempty"`
	ClusterEndpoint string `json:"clusterEndpoint,omitempty"`
	VersionContract string `json:"versionContract,omitempty"`
	NetworkFrom     string `json:"networkFrom,omitempty"` // inventory (default) or patches
	// LegacySections are generated in their v1alpha1 form with every contract, such as LegacyInterfaces and LegacyInstall.
	LegacySections []string `json:"legacySections,omitempty"`

	BMC BMC `json:"bmc,omitzero"`
	// Power is for a machine without a BMC.
	Power Power `json:"power,omitzero"`

	// Upgrade has the cluster's settings for upgrades, or is nil. All nodes of a cluster have the
	// same.
	Upgrade *maintenance.Policy `json:"upgrade,omitempty"`
	// Bootstrap has the steps that follow the bootstrap of the cluster. All its nodes have the same.
	Bootstrap maintenance.BootstrapSteps `json:"bootstrap,omitempty"`

	bootMAC string  // see BootedFrom
	values  *values // for the origin of values; nil for a node that was not loaded from files
}

// ID returns "cluster/name".
func (n Node) ID() string { return n.Cluster + "/" + n.Name }

// Equal reports whether two nodes have the same values, wherever these came from.
func (n Node) Equal(other Node) bool {
	n.values, other.values = nil, nil
	return reflect.DeepEqual(n, other)
}

// Facts returns the values that identify the machine.
func (n Node) Facts() identity.Facts {
	return identity.Facts{Serial: n.Serial, BoardSerial: n.BoardSerial, UUID: n.UUID, MACs: n.MACs, NodeID: n.NodeID}
}

// NamesHardware reports whether the node has a serial, a UUID, a MAC, or a BMC that reports them.
func (n Node) NamesHardware() bool {
	return n.BMC.Address != "" || n.Serial != "" || n.BoardSerial != "" || n.UUID != "" || len(n.MACs) > 0
}

// Bond joins several network cards into one link.
type Bond struct {
	Members []string `json:"members,omitempty"` // names or MACs
	Mode    string   `json:"mode,omitempty"`    // "" means 802.3ad
}

// BMC describes how to reach a node's baseboard management controller. It never contains the
// password.
type BMC struct {
	Address         string   `json:"address,omitempty"` // https://host[:port], or a host
	Username        string   `json:"username,omitempty"`
	PasswordEnv     string   `json:"passwordEnv,omitempty"`
	PasswordFile    string   `json:"passwordFile,omitempty"`
	PasswordCommand []string `json:"passwordCommand,omitempty"` // runs without a shell, see Password
	BasicAuth       bool     `json:"basicAuth,omitempty"`       // instead of a Redfish session
	IPMIPrivilege   string   `json:"ipmiPrivilege,omitempty"`   // operator (default) or administrator
	Insecure        bool     `json:"insecure,omitempty"`
	CAFile          string   `json:"caFile,omitempty"`
	Fingerprint     string   `json:"fingerprint,omitempty"` // SHA-256 of the certificate's public key, hex or base64
	LegacyTLS       bool     `json:"legacyTLS,omitempty"`   // accept TLS 1.0, 1.1 and RSA key exchange
	System          string   `json:"system,omitempty"`
	BootMode        string   `json:"bootMode,omitempty"` // uefi (default) or legacy
	Boot            string   `json:"boot,omitempty"`     // pxe (default), uefi-http or virtual-media
	Timeout         string   `json:"timeout,omitempty"`  // in the form of time.ParseDuration
	NeverOff        bool     `json:"neverOff,omitempty"` // the machine is restarted, and never switched off
}
