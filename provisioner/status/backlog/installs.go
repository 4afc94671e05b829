package backlog

import "github.com/talos-provision/provision/provisioner/api"

// Presence says whether a node is installed in its cluster.
type Presence int

// The values of Presence.
const (
	Unknown Presence = iota
	Present
	Absent
)

// Node has the facts about a node with install: true.
type Node struct {
	Name string
	// File is its path in the repository.
	File     string
	Presence Presence
	// IsRequested means that a commit asks for its installation, and that the daemon has not tried that yet.
	IsRequested bool
	// IsIncomplete means that its file lacks the role, the address or the disk.
	IsIncomplete bool
	// IsHeld means that its machine is on hold, and IsRemoved that a finished removal keeps it so until its file is deleted.
	IsHeld, IsRemoved bool
}

// decideInstall lets the daemon go ahead on a node of unknown presence, because the plan of its job asks the machine (I2).
func (c Cluster) decideInstall(n Node) (work api.NodeWork, isLeft bool) {
	isAutomatic := c.AutoInstall && n.IsRequested

	switch {
	case n.Presence == Present:
		return work, false
	case n.IsRemoved:
		return forOperator(KindDeleteFile, ReasonRemoved), true
	case isAutomatic && n.IsHeld:
		return forDaemon(KindInstall, ReasonHeld), true
	case isAutomatic:
		return forDaemon(KindInstall, c.InstallPause), true
	case n.Presence == Unknown:
		return work, false
	case n.IsHeld:
		return forOperator(KindInstall, ReasonHeld), true
	case n.IsIncomplete:
		return forOperator(KindInstall, ReasonIncomplete), true
	case c.AutoInstall:
		return forOperator(KindInstall, ReasonNoCommit), true
	}

	return forOperator(KindInstall, ReasonManual), true
}

// ListUnknown returns the nodes that may need an installation, and may not (I14).
func (c Cluster) ListUnknown() (names []string) {
	for _, n := range c.Nodes {
		if n.Presence == Unknown {
			names = append(names, n.Name)
		}
	}

	return names
}
