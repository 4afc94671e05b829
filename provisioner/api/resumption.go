package api

import "errors"

// Resumption is what `provision resume` does besides lifting the suspensions of a cluster.
type Resumption struct {
	// Open has every job that has stopped or failed, and has not been given up. Job is the ID of the one that is continued, whose
	// request is in the field of its kind.
	Open []OpenJob `json:"open,omitempty"`
	Job  string    `json:"job,omitempty"`
	// Rollout continues the one that has stopped or failed. It is nil if there is none, or if the daemon continues it by itself.
	Rollout *UpgradeRequest `json:"rollout,omitempty"`
	// Recovers means that Rollout brings back a node that an upgrade has lost. The suspensions then stay.
	Recovers bool `json:"recovers,omitempty"`
	// Continues means that the daemon continues an unfinished rollout by itself.
	Continues bool `json:"continues,omitempty"`
	// Install is the request for the nodes that an installation has left, or nil.
	Install *RunRequest `json:"install,omitempty"`
	// Removal, Wipe and Restore are nil unless the job has that kind.
	Restore *RestoreRequest `json:"restore,omitempty"`
	Removal *RemovalRequest `json:"removal,omitempty"`
	Wipe    *WipeRequest    `json:"wipe,omitempty"`
	// Withdrawn means that the inventory no longer asks for that rollout, so that a cleanup ends it.
	Withdrawn bool `json:"withdrawn,omitempty"`
}

// OpenJob is a job that was confirmed, and is not done, given up or withdrawn.
type OpenJob struct {
	ID string `json:"run"`
	// Kind is install, talos, kubernetes, config, reboot, defrag, removal, wipe or restore.
	Kind string `json:"kind"`
	// Nodes is a hostlist. It is empty for a rollout and a restore.
	Nodes string `json:"nodes,omitempty"`
	// Wipes is true for a reinstallation, a removal and a wipe.
	Wipes bool `json:"wipes,omitempty"`
	// Command repeats it. Only that continues a job that another one or a suspension has overtaken.
	Command   string `json:"command,omitempty"`
	Overtaken bool   `json:"overtaken,omitempty"`
}

// AbandonRequest names the open job to give up.
type AbandonRequest struct {
	Job string `json:"job"` // required
}

// Check refuses a request without a job.
func (r AbandonRequest) Check() error {
	if r.Job == "" {
		return Invalid(errors.New("the request names no job"), "send one of the open jobs of the cluster's resumption")
	}
	return nil
}

// AbandonedJob is a job that was given up. A rollout or a restore that had begun says in which state that leaves the nodes.
type AbandonedJob struct {
	OpenJob
	Rollout *UpgradeInfo `json:"rollout,omitempty"`
	Restore *RestoreInfo `json:"restore,omitempty"`
}

// Cleanup is the result of cleaning up after the jobs of a cluster.
type Cleanup struct {
	// Ended is the title of the withdrawn rollout that it has ended.
	Ended      string   `json:"ended,omitempty"`
	Uncordoned []string `json:"uncordoned,omitempty"`
	// Cordoned says why other nodes stay cordoned.
	Cordoned []Obstacle `json:"cordoned,omitempty"`
}
