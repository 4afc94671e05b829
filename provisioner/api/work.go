package api

// NodeWork is a change that some nodes need, and who makes it.
type NodeWork struct {
	Nodes []string `json:"nodes"`
	// Kind is install, delete-file, or that of a Rollout.
	Kind string `json:"kind"`
	// By is ByDaemon, ByDaemonLater or ByOperator.
	By string `json:"by"`
	// Reason is the code of what the daemon waits for, or of why it does not make the change.
	Reason string `json:"reason,omitempty"`
}

// The values of NodeWork.By.
const (
	// ByDaemon means that the daemon is about to make the change.
	ByDaemon = "daemon"
	// ByDaemonLater means that the daemon makes it when the reason is gone.
	ByDaemonLater = "daemon-later"
	ByOperator    = "operator"
)
