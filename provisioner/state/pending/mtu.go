package pending

import (
	"fmt"
	"maps"
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// When its timer rolls back a config that added an MTU, Talos leaves that MTU in the kernel. No config shows it, and a link's
// default is not always 1500. So the value from before the change is recorded, and compared until the node reboots.

// addLinks records the MTUs of a node that is about to get a new one. Of several changes in one boot, the first one counts.
func (l *Ledger) addLinks(n Node, run string) error {
	installation := Installation(n.Running)
	if !n.Drift.AddsMTU || installation == "" {
		return nil
	}

	mtus, err := n.UnmanagedMTUs()
	if err != nil {
		return fmt.Errorf("read the MTUs of its links: %w", err)
	}

	return l.update([]string{installation}, func([]Entry) []Entry {
		entries := l.book.with(n, nil, run)

		for _, link := range slices.Sorted(maps.Keys(mtus)) {
			if slices.ContainsFunc(entries, func(e Entry) bool { return e.Link == link }) {
				continue
			}

			entries = append(entries, Entry{
				Path: "the MTU of " + link, Effect: compare.EffectReboot,
				Talos: n.talos(), Run: run, Boot: n.Running.BootID,
				Link: link, MTU: mtus[link],
			})
		}

		return entries
	})
}

// keepsMTU reports whether a link has another MTU than before, although nothing states one.
func (n Node) keepsMTU(e Entry) bool {
	if n.hasRebooted(e) {
		return false
	}

	mtus, _ := n.UnmanagedMTUs() // the entry stays, so the next reading shows it
	mtu, isUnmanaged := mtus[e.Link]

	return isUnmanaged && mtu != e.MTU
}
