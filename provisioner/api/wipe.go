package api

import (
	"errors"

	"github.com/talos-provision/provision/provisioner/state/store"
)

// WipeRequest contains the flags of `provision wipe`.
type WipeRequest struct {
	Cluster string `json:"cluster"` // required
	Node    string `json:"node"`    // required
	// Disks are serials, WWIDs or device paths.
	Disks []string `json:"disks"` // required
	// Method is fast, which is the default, or zeroes.
	Method string `json:"method,omitempty"`
	// WipeVolumes lists the user's volumes that may be lost, with commas between their names.
	WipeVolumes string `json:"wipeVolumes,omitempty"`
	// Reboot allows a drain and a reboot, if Talos cannot release a disk otherwise.
	Reboot bool `json:"reboot,omitempty"`
	// SkipChecks does not run upgrade.checks, which may fail until the disk is in use again.
	SkipChecks    bool `json:"skipChecks,omitempty"`
	OutsideWindow bool `json:"outsideWindow,omitempty"`
	// AcceptDegradedStorage accepts what replicated storage lacks now. A job still waits for whatever else is missing.
	AcceptDegradedStorage bool `json:"acceptDegradedStorage,omitempty"`
	// These fields are as for a reboot.
	NoDrain       bool   `json:"noDrain,omitempty"`
	NoHealth      bool   `json:"noHealth,omitempty"`
	NoSnapshot    bool   `json:"noSnapshot,omitempty"`
	SingleNode    bool   `json:"singleNode,omitempty"`
	EvictBarePods bool   `json:"evictBarePods,omitempty"`
	DrainTimeout  string `json:"drainTimeout,omitempty"`
	// Digest names the confirmed plan. A start requires it.
	Digest string `json:"digest,omitempty"`
}

// Check refuses a request without a cluster, a node or a disk.
func (r WipeRequest) Check() error {
	if r.Cluster == "" || r.Node == "" || len(r.Disks) == 0 {
		return Invalid(errors.New("the request must name a cluster, a node and a disk"), "specify NODE, --cluster and --disk")
	}
	return nil
}

// WipePlan is what a wipe would do.
type WipePlan struct {
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	Host    string `json:"host"`
	// Maintenance means that the node is in maintenance mode.
	Maintenance bool             `json:"maintenance,omitempty"`
	Method      string           `json:"method"`
	Disks       []store.DataDisk `json:"disks"`
	// Reboots means that the node is drained and rebooted.
	Reboots bool     `json:"reboots,omitempty"`
	Steps   []string `json:"steps"`
	// Refusals forbid the wipe. Notes do not.
	Refusals []Obstacle `json:"refusals"`
	Notes    []string   `json:"notes,omitempty"`
	// Command is the same command with the flags that lift all refusals, if there are such flags.
	Command string `json:"command,omitempty"`
	// Digest changes with the disks and their contents. A refused plan has none.
	Digest string `json:"digest,omitempty"`
}

// WipeInfo is a wipe that this daemon has begun. The history has its disks.
type WipeInfo struct {
	ID      string `json:"run"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	By      string `json:"by,omitempty"`
	// After is the number of the newest event before the wipe.
	After  uint64 `json:"after"`
	Active bool   `json:"active"`
	// Outcome is how it ended: done, failed or refused. It is empty if it was stopped.
	Outcome string `json:"outcome,omitempty"`
	Error   string `json:"error,omitempty"`
}
