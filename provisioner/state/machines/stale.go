package machines

import (
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// WithStale returns the machines together with the stale etcd data that another process has reported.
func (k *Known) WithStale(stale []record.StaleMember) *Known {
	with := *k
	with.stale = stale
	return &with
}

// staleAmong follows the same evidence as a hold: the machine, its BMC, and the machines that it may be (I11).
func (f Found) staleAmong(all []record.StaleMember) *record.StaleMember {
	if i := slices.IndexFunc(all, f.mayHave); i >= 0 {
		return &all[i]
	}
	return nil
}

func (f Found) mayHave(m record.StaleMember) bool {
	return m.Machine == f.ID || m.BMC != "" && m.BMC == f.node.BMC.Key() || f.mayBe(m.Machine)
}

// NewStale returns the entry for the machine behind a node, which the caller adds to a cluster's record.
func NewStale(s *store.Store, n inventory.Node, restore string, since time.Time) (record.StaleMember, error) {
	f, err := remember(s, n)
	return record.StaleMember{Machine: f.ID, Node: n.Name, BMC: n.BMC.Key(), Restore: restore, Since: since.UTC()}, err
}

// AdoptStale gives the machine its own entry for the stale data of one that it may be. Adopt ends the doubt through which
// that entry applied.
func (f Found) AdoptStale(s *store.Store) error {
	if f.Stale == nil || f.Stale.Machine == f.ID {
		return nil
	}
	own := *f.Stale
	own.Machine, own.Node, own.BMC = f.ID, f.node.Name, f.node.BMC.Key()
	return f.changeStale(s, func(c *record.Cluster) { c.AddStale(own) })
}

// EndStale notes that the machine was seen without its old etcd data. A machine that it has replaced keeps its entry, because
// that one may come back under another BMC address.
func (f Found) EndStale(s *store.Store) error {
	if f.Stale == nil {
		return nil
	}
	return f.changeStale(s, func(c *record.Cluster) {
		c.Stale = slices.DeleteFunc(c.Stale, func(m record.StaleMember) bool { return m.Machine == f.ID || !f.New && f.mayBe(m.Machine) })
		for i, m := range c.Stale {
			if m.BMC == f.node.BMC.Key() {
				c.Stale[i].BMC = ""
			}
		}
	})
}

// changeStale changes each record that has an entry for the machine. It may have moved to another cluster since.
func (f Found) changeStale(s *store.Store, change func(*record.Cluster)) error {
	clusters, err := s.Clusters()
	for _, c := range clusters {
		if err == nil && slices.ContainsFunc(c.Stale, f.mayHave) {
			_, err = s.UpdateCluster(c.ID, change)
		}
	}
	return err
}
