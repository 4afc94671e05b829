package install

import (
	"time"

	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// signers is the state of the control planes of a run, without which a new worker does not open its Talos API.
type signers int

const (
	signersUp     signers = iota
	signersAbsent         // the run has none that has its config
	signersComing
	signersFailed
)

// findSigners counts control planes as coming until one has been up for the timeout.
func findSigners(worker *node, timeout time.Duration) signers {
	if worker.config.ControlPlane() {
		return signersUp
	}
	found := signersAbsent
	for _, n := range worker.env.active.list() {
		r := n.snapshot()
		switch state := lifecycle.State(r.State); {
		case n.run != worker.run, !n.config.ControlPlane():
		case n.done() && time.Since(r.Since) >= timeout:
			return signersUp
		case state == lifecycle.Failed && found == signersAbsent:
			found = signersFailed
		case !state.GivenUp() && state.Rank() >= lifecycle.Configured.Rank(): // an earlier one may be waiting for this worker's turn to end
			found = signersComing
		}
	}
	return found
}
