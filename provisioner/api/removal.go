package api

import "errors"

// Check refuses a request without a cluster or a node.
func (r RemovalRequest) Check() error {
	if r.Cluster == "" || r.Node == "" {
		return Invalid(errors.New("the request must name a cluster and a node"), "specify NODE and --cluster")
	}
	return nil
}

// RemovalRequest contains the flags of `provision remove`.
type RemovalRequest struct {
	Cluster string `json:"cluster"` // required
	Node    string `json:"node"`    // required
	// Dead means that the node does not come back, so that it is not asked to leave.
	Dead bool `json:"dead,omitempty"`
	// ToMaintenance wipes only the system volumes, and leaves the node running in maintenance mode.
	ToMaintenance bool `json:"toMaintenance,omitempty"`
	// AcceptDHCP allows that for a node whose static address is lost with its machine config.
	AcceptDHCP bool `json:"acceptDHCP,omitempty"`
	// AcceptDataLoss allows a removal that leaves a single copy of the cluster's data.
	AcceptDataLoss bool   `json:"acceptDataLoss,omitempty"`
	EvictBarePods  bool   `json:"evictBarePods,omitempty"`
	DrainTimeout   string `json:"drainTimeout,omitempty"`
	// WipeVolumes lists the user's volumes that may be lost, with commas between their names.
	WipeVolumes string `json:"wipeVolumes,omitempty"`
	// WipeDataDisks also wipes all data disks, with the method fast or zeroes. A start then requires Digest.
	WipeDataDisks string `json:"wipeDataDisks,omitempty"`
	// NoSnapshot removes a control plane without an etcd snapshot.
	NoSnapshot bool `json:"noSnapshot,omitempty"`
	// OutsideWindow allows the removal of a living node outside of the maintenance windows.
	OutsideWindow bool `json:"outsideWindow,omitempty"`
	// AcceptDegradedStorage accepts what replicated storage lacks now. A job still waits for whatever else is missing.
	AcceptDegradedStorage bool `json:"acceptDegradedStorage,omitempty"`
	// Digest names the confirmed plan. If it is given, the removal refuses to destroy anything else.
	Digest string `json:"digest,omitempty"`
}

// RemovalPlanAnswer is the plan of a removal.
type RemovalPlanAnswer struct {
	// Digest changes if the removal would destroy anything else.
	Digest string `json:"digest,omitempty"`
	// Plan has the format of `provision remove --dry-run -o json`.
	Plan map[string]any `json:"plan"`
}

// RemovalInfo is the newest removal of a node from a cluster that this daemon has begun.
type RemovalInfo struct {
	ID      string `json:"run"`
	Cluster string `json:"cluster"`
	Node    string `json:"node"`
	By      string `json:"by"`
	// After is the number of the newest event before the removal.
	After  uint64 `json:"after"`
	Active bool   `json:"active"`
	// Outcome is how it ended: done, failed or refused. It is empty if it was stopped.
	Outcome string `json:"outcome,omitempty"`
	Error   string `json:"error,omitempty"`
	// Remains is the line of the inventory that still installs the node.
	Remains string `json:"remains,omitempty"`
}
