package record

import (
	"encoding/json"
	"slices"
)

// The kinds of OpenJob besides the rollouts, which have the names of package kinds.
const (
	KindInstall = "install"
	KindRemoval = "removal"
	KindWipe    = "wipe"
	KindRestore = "restore"
)

// OpenJob is a job from its confirmation until it is done, given up or withdrawn. Its approval and its progress stay with its engine.
type OpenJob struct {
	// Run is its ID. Orders that have continued one installation share it.
	Run  string `json:"run"`
	Kind string `json:"kind"`
	Site string `json:"site,omitempty"`
	// Nodes is the hostlist of the nodes that are left to an installation, or the node of a removal or a wipe.
	Nodes string `json:"nodes,omitempty"`
	// Targets are the machines that it wipes.
	Targets []Target `json:"targets,omitempty"`
	// Request has the type that belongs to its kind. It is nil if an earlier release has not stored it.
	Request json.RawMessage `json:"request,omitempty"`
	// Command repeats the order.
	Command string `json:"command,omitempty"`
	// Overtaken means that another job or a suspension has come since the order. Only Command continues it then, because the
	// operator may have changed their mind (I15).
	Overtaken bool `json:"overtaken,omitempty"`
}

// Target is a machine that a job was ordered to wipe.
type Target struct {
	// Node is its name at the time of the order. An installation follows a rename.
	Node string `json:"node"`
	// Machine is a store.Machine. It has no values for a node without a file.
	Machine json.RawMessage `json:"machine,omitempty"`
	// Installation identifies the one that a reinstallation has seen at its order, and Unseen means that none has answered. The job
	// wipes no other one (I15). Both are empty if it was not asked or not identified, or an earlier release has stored the order.
	Installation string `json:"installation,omitempty"`
	Unseen       bool   `json:"unseen,omitempty"`
	// Emptied means that the installation which it had at the order is gone.
	Emptied bool `json:"emptied,omitempty"`
	// Reinstalled means that this job or another one has brought it back since, so that it is not wiped again.
	Reinstalled bool `json:"reinstalled,omitempty"`
	// BootsOldDisk means that another machine has its name, and runs an installation that no job has made since the order, as after
	// a swap of the mainboard. The job has no permission to wipe that machine (I15).
	BootsOldDisk bool `json:"bootsOldDisk,omitempty"`
}

// IsRollout reports whether the job is an upgrade, a config change, a reboot or a defragmentation.
func (j OpenJob) IsRollout() bool {
	return !slices.Contains([]string{KindInstall, KindRemoval, KindWipe, KindRestore}, j.Kind)
}

// CloseJobs ends the open jobs that a function selects.
func (c *Cluster) CloseJobs(ends func(OpenJob) bool) {
	c.Open = slices.DeleteFunc(c.Open, ends)
}
