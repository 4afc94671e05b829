package record

import (
	"time"

	"github.com/talos-provision/provision/internal/advice"
)

// Fallback is the Talos that a node ran before an upgrade which was installed, and never confirmed. It is a part of the
// node's record in that rollout, and has the same JSON names.
type Fallback struct {
	Cluster string    `json:"cluster"`
	Node    string    `json:"node"`
	Host    string    `json:"host"`
	Role    string    `json:"role"`
	UUID    string    `json:"uuid"`
	Since   time.Time `json:"since"`
	// Version is empty in the record of any other node.
	Version   string `json:"fallback"`
	Schematic string `json:"fallbackSchematic"`
}

// Command returns the command that boots the version from the network, and installs it again.
func (f Fallback) Command() advice.Command {
	return advice.Upgrade.Of(f.Cluster, f.Node).With("--to", f.Version, "--method", "pxe")
}

// Remedy says how a node that cannot boot its upgrade gets the version back.
func (f Fallback) Remedy(canNetBoot bool) string {
	rollback := advice.TalosctlDirect("rollback").For(advice.Subject{Host: f.Host})
	byHand := "select Talos " + f.Version + " in the boot menu of its disk, and then make that the default with " + rollback

	if !canNetBoot {
		return "if its new Talos does not boot, " + byHand
	}

	return "if " + advice.Console.Of(f.Cluster, f.Node).Inline() + " shows that its new Talos does not boot, " + f.Command().Inline() +
		" brings " + f.Version + " back and keeps its data, if the node has install: true; you can also " + byHand
}

// Contents are parts of an image that a node reports.
type Contents struct {
	Extensions []string `json:"extensions,omitempty"`
	KernelArgs []string `json:"kernelArgs,omitempty"`
}
