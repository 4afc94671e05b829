package talos

import (
	"slices"
	"strings"
)

// Stall has the reasons that Talos knows for a boot which does not end, and that its MachineStatus lacks. It has no secret.
type Stall struct {
	// Task is the task at which the boot sequence waits before it starts the services, or "".
	Task string `json:"task,omitempty"`
	// Volumes are those that have failed, also on a node that is ready.
	Volumes []StalledVolume `json:"volumes,omitempty"`
	Pull    StalledPull     `json:"pull,omitzero"`
	// Clock is set while the time is not in sync, and names the servers. Every boot has that for a moment, so it is no lasting cause.
	Clock string `json:"clock,omitempty"`
}

// StalledVolume is a volume that has failed, or has found no disk.
type StalledVolume struct {
	ID    string `json:"id"`
	Error string `json:"error,omitempty"`
	// StopsBoot is false for a user volume, without which Talos goes on.
	StopsBoot bool `json:"stopsBoot,omitempty"`
}

// StalledPull is the failed pull of an image that a service needs. The zero value means that there is none.
type StalledPull struct {
	Service string `json:"service"`
	Image   string `json:"image"`
	Error   string `json:"error,omitempty"`
	// GaveUp means that Talos does not try again in this boot.
	GaveUp bool `json:"gaveUp,omitempty"`
}

// String continues a text about its node.
func (v StalledVolume) String() string {
	return strings.TrimSuffix("its volume "+v.ID+" has failed: "+v.Error, ": ")
}

// String continues a text about its node.
func (p StalledPull) String() string {
	if p.GaveUp {
		return "its service " + p.Service + " has given up pulling " + p.Image + ": " + p.Error
	}

	return "its service " + p.Service + " cannot pull " + p.Image + ": " + p.Error
}

// IsUnknownImage reports whether the registry has answered, and lacks the image. Talos only passes on containerd's text for that.
func (p StalledPull) IsUnknownImage() bool { return strings.HasSuffix(p.Error, ": not found") }

// IsAtVolume reports whether a failed volume holds the boot up.
func (s Stall) IsAtVolume() bool {
	return slices.ContainsFunc(s.Volumes, func(v StalledVolume) bool { return v.StopsBoot })
}

// IsAtPull reports whether an image holds a service up.
func (s Stall) IsAtPull() bool { return s.Pull.Image != "" }

// HasCause reports whether the node cannot become ready until somebody acts.
func (s Stall) HasCause() bool { return s.IsAtVolume() || s.IsAtPull() }

// ListEvidence returns a clause for each fact.
func (s Stall) ListEvidence() (clauses []string) {
	for _, v := range s.Volumes {
		clauses = append(clauses, v.String())
	}

	if s.IsAtPull() {
		clauses = append(clauses, s.Pull.String())
	}
	if s.Task != "" {
		clauses = append(clauses, "its boot waits in the task "+s.Task)
	}

	return clauses
}

// Describe returns the facts as one text, or "".
func (s Stall) Describe() string { return strings.Join(s.ListEvidence(), "; ") }
