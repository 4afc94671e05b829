package store

import (
	"time"

	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/state/approval"
)

// Node is the last known state of a node. It contains no secret (I9).
type Node struct {
	Cluster string `json:"cluster"`
	Name    string `json:"node"`
	// Machine is the ID of the machine behind the node.
	Machine string `json:"machine,omitempty"`
	// Run is the run that wrote this record last.
	Run string `json:"run"`
	// Goal is how far the last installation was to take the node. Until and MaxFailures are the limits that its
	// request named. They outlast the run, so that another attempt can keep them.
	Goal        string `json:"goal,omitempty"`
	Until       string `json:"until,omitempty"`
	MaxFailures string `json:"maxFailures,omitempty"`
	// State is the state of the node, such as PowerCycled.
	State string `json:"state"`
	// Step is the progress inside of State, if a step has an effect that must not be repeated.
	Step string `json:"step,omitempty"`
	// Since is when the node entered State.
	Since   time.Time `json:"since"`
	Message string    `json:"message,omitempty"`
	Error   string    `json:"error,omitempty"`
	Hint    string    `json:"hint,omitempty"`
	// Cause is the class of Error, in words that do not change.
	Cause string `json:"cause,omitempty"`
	// ForHold means that a rollout, which gives no Cause, has left the node out for a hold. Only Status sets it.
	ForHold bool `json:"-"`
	// InFirmware means that the machine was in its POST or in a firmware update when it was given up.
	InFirmware bool `json:"inFirmware,omitempty"`
	// Progress is the progress of the download in Message.
	Progress *Progress `json:"progress,omitempty"`

	// Attempts is the number of power cycles in this run (I7).
	Attempts int `json:"attempts"`
	// LastPowerOn is when the program last asked the BMC to power the node on (I7).
	LastPowerOn time.Time `json:"lastPowerOn,omitzero"`
	// StageSince is when the node reached its latest stage of a boot. The boot timeout counts from it.
	StageSince time.Time `json:"stageSince,omitzero"`

	// Facts are what the BMC reported about the machine.
	Facts identity.Facts `json:"facts,omitzero"`
	// IdentifiedBy is the key of Facts that tells the node from all others.
	IdentifiedBy identity.Key `json:"identifiedBy,omitempty"`
	Vendor       string       `json:"vendor,omitempty"`
	Model        string       `json:"model,omitempty"`
	// Role is controlplane or worker, if the run knew it.
	Role string `json:"role,omitempty"`
	// Power is On or Off, as the machine was at PowerSeen. Nothing watches it between runs.
	Power     string    `json:"power,omitempty"`
	PowerSeen time.Time `json:"powerSeen,omitzero"`
	// Address is where the node's Talos API answered, or where the node was last seen.
	Address string `json:"address,omitempty"`
	// SeenInMaintenance means that this run found the machine in maintenance. At that time it was
	// not a member of a cluster.
	SeenInMaintenance bool `json:"seenInMaintenance,omitempty"`
	// MayBeInUse means that nothing has shown yet that the machine is unused, although the run works on it.
	MayBeInUse bool `json:"mayBeInUse,omitempty"`
	// NoWipe means that the run reinstalls the machine only if it turns out to have no installation.
	NoWipe bool `json:"noWipe,omitempty"`
	// OwnDisk is what this run has seen of the system on the machine's disk, or is empty.
	OwnDisk OwnDisk `json:"ownDisk,omitempty"`
	// OverrideLasts means that the BMC keeps the boot override for every boot, so that it must be
	// removed.
	OverrideLasts bool `json:"overrideLasts,omitempty"`
	// Reinstall means that this run may wipe the machine, because it was named.
	Reinstall bool `json:"reinstall,omitempty"`
	// ToldToWipe is when this run told the machine to wipe its system disk. It is written before
	// the order is sent (I8).
	ToldToWipe time.Time `json:"toldToWipe,omitzero"`
	// FormerSystem identifies the installation that this run was to wipe, if it reported that.
	FormerSystem string `json:"formerSystem,omitempty"`
	// FormerVolumes identify the system volumes of that installation.
	FormerVolumes []string `json:"formerVolumes,omitempty"`
	// DataWipe has the data disks that this run has yet to wipe. It is nil once they are wiped, or the node is given up.
	DataWipe *DataWipe `json:"wipeDataDisks,omitempty"`
	// ConfiguredBy is the run that gave the machine its config, or found it with one, since it was
	// last in maintenance. All runs keep this value (I2).
	ConfiguredBy string `json:"configuredBy,omitempty"`
	// InstallDisk is the disk that the machine config selected, such as /dev/sda.
	InstallDisk string `json:"installDisk,omitempty"`
	// InstallDiskID identifies that disk, because Linux may give it another name at the next boot.
	InstallDiskID string `json:"installDiskID,omitempty"`
	// TalosVersion is what the node reported. Talos 1.9 does not report it.
	TalosVersion string `json:"talosVersion,omitempty"`
	// TalosFacts are what Talos reported about the machine when it was last confirmed.
	TalosFacts identity.Facts `json:"talosFacts,omitzero"`
	// BootMAC belongs to the card that last asked for the install script. All runs keep this value.
	BootMAC string `json:"bootMAC,omitempty"`
	// LastWords are the last lines of the serial console, or what the BMC knows, after a boot that failed.
	LastWords []string `json:"lastWords,omitempty"`
	// Warnings say where the machine config does not fit the NICs of the machine, and what this run could not verify.
	Warnings []string `json:"warnings,omitempty"`
	// Hardware is nil until the machine was seen in maintenance. All runs keep this value.
	Hardware *Hardware `json:"hardware,omitempty"`

	// Usual is how long machines of its model stay in State. A daemon tells it of nodes that are worked on;
	// it is never stored.
	Usual *Usual `json:"usual,omitempty"`
}

// Event is one step of a node. Its JSON is the stable format of `-o json`, and contains no secret
// (I9).
type Event struct {
	Time     time.Time `json:"time"`
	Run      string    `json:"run"`
	Cluster  string    `json:"cluster"`
	Node     string    `json:"node"`
	State    string    `json:"state"`
	Previous string    `json:"previous"`
	Message  string    `json:"message"`
	Error    string    `json:"error"`
	Hint     string    `json:"hint"`
	// Cause is the class of Error, in words that do not change. It is empty if nothing failed.
	Cause string `json:"cause,omitempty"`
	// Health is the new health, if the event reports that and no step of a job. It leaves State as it was.
	Health string `json:"health,omitempty"`
	// NeedsPerson means that the node has no BMC, and waits until a person switches it on.
	NeedsPerson bool `json:"needsPerson,omitempty"`
	// Progress is present if the event reports the progress of a download.
	Progress *Progress `json:"progress,omitempty"`
}

// Subject returns what the event is about: a node, or a whole cluster.
func (e Event) Subject() string {
	if e.Node == "" {
		return e.Cluster
	}
	return e.Cluster + "/" + e.Node
}

// Progress is the progress of the download of one file. Both numbers are bytes.
type Progress struct {
	File  string `json:"file"`
	Bytes int64  `json:"bytes"`
	Total int64  `json:"total"`
}

// Run is one `provision install --cluster NAME`. Several processes may have worked on it if the first one
// was killed. A cluster has one run in each site.
type Run struct {
	ID      string `json:"run"`
	Cluster string `json:"cluster"`
	// Site is the site of the controllers that carry it out. It is empty without sites.
	Site     string    `json:"site,omitempty"`
	Started  time.Time `json:"started"`
	Finished time.Time `json:"finished,omitzero"`
	// Daemon means that a daemon began the run, and continues it by itself.
	Daemon bool `json:"daemon,omitempty"`
	// Stopped means that a person stopped the run. No daemon continues it.
	Stopped bool `json:"stopped,omitempty"`
	// Until, MaxFailures and Nodes are the values of the last request. Nodes are given as
	// cluster/name.
	Until       string   `json:"until,omitempty"`
	MaxFailures string   `json:"maxFailures,omitempty"`
	Nodes       []string `json:"nodes,omitempty"`
	// Automatic means that no person made that request. The other fields are what the person allowed.
	Automatic      bool     `json:"automatic,omitempty"`
	AllAtOnce      bool     `json:"allAtOnce,omitempty"`
	AcceptDataLoss bool     `json:"acceptDataLoss,omitempty"`
	WipeVolumes    []string `json:"wipeVolumes,omitempty"`
	// Approved is what the run may do. It is nil for a run of a version that stored none.
	Approved *approval.Plan `json:"approved,omitempty"`
}

// OwnDisk is what a machine has shown when it ran from its own disk.
type OwnDisk string

const (
	// DiskSilent means that no Talos has responded.
	DiskSilent OwnDisk = "silent"
	// DiskUnconfigured means that its Talos has no config.
	DiskUnconfigured OwnDisk = "unconfigured"
)
