package machines

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/store"
)

// Told returns the machines of a state that another process has open, as far as its node records
// and holds show them.
func Told(records []store.Node, holds []store.Hold) *Known {
	all := make([]store.Machine, 0, len(records)+len(holds))
	for _, r := range records {
		if r.Machine != "" {
			all = append(all, store.Machine{ID: r.Machine, Cluster: r.Cluster, Node: r.Name, Facts: r.Facts, ConfiguredBy: r.ConfiguredBy, Address: r.Address})
		}
	}
	for _, h := range holds {
		i := slices.IndexFunc(all, func(m store.Machine) bool { return m.ID == h.MachineID() })
		if i < 0 {
			i = len(all)
			all = append(all, store.Machine{ID: h.MachineID(), Cluster: h.Cluster, Node: h.Node})
		}
		if all[i].BMC = h.BMC; h.Removed && !stillRecorded(records, h) {
			all[i].Removed = h.Since
		}
	}
	return New(all, holds)
}

// stillRecorded reports whether the removal behind a hold has not reached its end, which deletes the node's record.
// A newer record is from an installation that the hold has refused.
func stillRecorded(records []store.Node, h store.Hold) bool {
	return slices.ContainsFunc(records, func(r store.Node) bool { return r.Cluster == h.Cluster && r.Name == h.Node && r.Since.Before(h.Since) })
}
