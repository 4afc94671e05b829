package daemon

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// forgetEndedHolds keeps the records of the nodes that a job has left out from presenting a hold that no longer exists. The
// events still have it.
func (d *Daemon) forgetEndedHolds(records []store.Node) error {
	if !slices.ContainsFunc(records, isLeftForHold) {
		return nil
	}

	holds, err := d.opts.Store.Holds()
	if err != nil {
		return err
	}

	for i, n := range records {
		isItsHold := func(h store.Hold) bool {
			isOfNode := h.Cluster == n.Cluster && h.Node == n.Name || h.Machine != "" && h.Machine == n.Machine

			return isOfNode && !h.Since.After(n.Since)
		}

		if isLeftForHold(n) && !slices.ContainsFunc(holds, isItsHold) {
			records[i].Message, records[i].Error, records[i].Hint = "a hold kept the job away from it", "", ""
		}
	}

	return nil
}

func isLeftForHold(n store.Node) bool {
	return lifecycle.State(n.State) == lifecycle.Held && (n.ForHold || api.Cause(n.Cause) == api.CauseHeld)
}
