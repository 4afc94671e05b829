package api

import (
	"github.com/talos-provision/provision/bmc/bmcreport"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Quorum says whether etcd has a leader. The values are part of the API.
type Quorum string

// The values of Quorum.
const (
	QuorumUnknown Quorum = ""
	QuorumHeld    Quorum = "held"
	QuorumLost    Quorum = "lost"
)

// MachineFacts are what the state, the inventory and Kubernetes know about a node that does not work.
type MachineFacts struct {
	// ControlPlane is its last known role, because a node that is down still counts towards the etcd quorum.
	ControlPlane bool `json:"controlPlane,omitempty"`
	// Install is the value in its file.
	Install bool `json:"install,omitempty"`
	// BMC is the address of its BMC.
	BMC string `json:"bmc,omitempty"`
	// Pinned means that its file has a bmc.fingerprint.
	Pinned bool `json:"pinned,omitempty"`
	// BMCKey says why the key of its BMC is not trusted, or is "".
	BMCKey string `json:"bmcKey,omitempty"`
	// BMCLogin says which login its BMC has rejected, or is "".
	BMCLogin string `json:"bmcLogin,omitempty"`
	// OldMACs are those of the NICs that were swapped since its installation, if its machine config selects a NIC by its MAC.
	OldMACs []string `json:"oldMACs,omitempty"`
	// Starting means that its BMC has reported it off, and then on, within the time that a boot may take.
	Starting bool `json:"starting,omitempty"`
	// Heartbeat means that Kubernetes reports its Node as Ready.
	Heartbeat bool `json:"heartbeat,omitempty"`
	// PortClosed means that a node with a Heartbeat refuses connections to its Talos API. Talos' firewall drops them instead.
	PortClosed bool `json:"portClosed,omitempty"`
	// Fallback is the Talos version that it ran before an upgrade which was never confirmed.
	Fallback string `json:"fallback,omitempty"`
	// NoNetworkBoot means that a network boot cannot bring Fallback back, as with virtual media.
	NoNetworkBoot bool `json:"noNetworkBoot,omitempty"`
	// WipedBy is the reinstallation that has told it to wipe its system disk, if it has not run since.
	WipedBy string `json:"wipedBy,omitempty"`
	// NeverReady means that an installation has given it a config, and that nothing has seen it Ready since.
	NeverReady bool `json:"neverReady,omitempty"`
	// AwaitsEtcd means that its etcd has not started, as before a bootstrap.
	AwaitsEtcd bool `json:"awaitsEtcd,omitempty"`
	// EmptyEtcd means that Talos has found no data of etcd. Before 1.15, it does not tell that from the pull of the image.
	EmptyEtcd bool `json:"emptyEtcd,omitempty"`
	// OwnNetwork means that the inventory's network settings do not reach its machine config. It is only set while its clock is not in sync.
	OwnNetwork bool `json:"ownNetwork,omitempty"`
	// Swapped says how the machine behind its BMC differs from its file, or is "".
	Swapped string `json:"swapped,omitempty"`
	// SameName means that the other machine at its address has its node name, as after a swap of the mainboard.
	SameName bool `json:"sameName,omitempty"`
	// Report is what the BMC says about the machine of a node that is silent or lacks a volume, and Stall what Talos says
	// about a boot that does not end.
	Report *bmcreport.Reading `json:"report,omitempty"`
	Stall  *talos.Stall       `json:"stall,omitempty"`
}
