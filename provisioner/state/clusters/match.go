package clusters

import (
	"cmp"
	"crypto/rand"
	"maps"
	"slices"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/machines"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// matching gives each record to at most one cluster.
type matching struct {
	Registry
	records []record.Cluster
	// These are by the name of a cluster. found points into records.
	nodes      map[string][]inventory.Node
	machines   map[string][]string
	found      map[string]*record.Cluster
	identities map[string]record.Identity
	// guessed has the clusters that only their name has matched.
	guessed map[string]bool
}

// match recognises a cluster by its machines, then by its name, and then by its CA and endpoint. The last, and telling a new
// cluster from the one whose name it has, read its files, which may run programs. That is only done for the clusters in read.
func (r Registry) match(read ...string) (*matching, error) {
	m := &matching{
		Registry: r, nodes: map[string][]inventory.Node{}, machines: map[string][]string{},
		found: map[string]*record.Cluster{}, identities: map[string]record.Identity{}, guessed: map[string]bool{},
	}
	if err := m.load(len(read) > 0); err != nil {
		return m, err
	}
	m.matchByMachines()
	m.matchRest(read, func(name string, c *record.Cluster) bool {
		return c.Name == name && mayBeSame(c.Identity, m.identity(name))
	})
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(m.nodes)), func(name string) bool { return slices.Contains(read, name) })
	m.matchRest(others, func(name string, c *record.Cluster) bool {
		contested := func(rival string) bool { return m.found[rival] == nil && isSame(c.Identity, m.identity(rival)) }
		m.guessed[name] = c.Name == name && (!slices.ContainsFunc(read, contested) || mayBeSame(c.Identity, m.identity(name)))
		return m.guessed[name]
	})
	m.matchRest(read, func(name string, c *record.Cluster) bool { return isSame(c.Identity, m.identity(name)) })
	for i, c := range m.records {
		if m.nodes[c.Name] == nil && m.found[c.Name] == nil && !m.taken(&m.records[i]) {
			m.found[c.Name] = &m.records[i]
		}
	}
	return m, nil
}

func (m *matching) load(needsMachines bool) (err error) {
	if m.State != nil {
		if m.records, err = m.State.Clusters(); err != nil {
			return err
		}
	}
	if len(m.records) == 0 && !needsMachines {
		return nil
	}
	known, err := machines.Load(m.State)
	if err != nil {
		return err
	}
	for i, f := range known.FindAll(m.Nodes) {
		name := m.Nodes[i].Cluster
		if m.nodes[name] = append(m.nodes[name], m.Nodes[i]); !f.New && f.IdentifiesCluster() {
			m.machines[name] = append(m.machines[name], f.ID)
		}
	}
	for _, ids := range m.machines {
		slices.Sort(ids)
	}
	return nil
}

func (m *matching) has(name, machine string) bool {
	_, found := slices.BinarySearch(m.machines[name], machine)
	return found
}

func (m *matching) taken(c *record.Cluster) bool {
	return slices.Contains(slices.Collect(maps.Values(m.found)), c)
}

// matchByMachines serves the pairs with the most common machines first. Among equals, the name decides.
func (m *matching) matchByMachines() {
	type pair struct {
		name   string
		record *record.Cluster
		score  int
	}
	var pairs []pair
	for _, name := range slices.Sorted(maps.Keys(m.machines)) {
		for i, c := range m.records {
			score := 0
			for _, id := range c.Machines {
				if m.has(name, id) {
					score += 2
				}
			}
			if score > 0 && c.Name == name {
				score++
			}
			if score > 0 {
				pairs = append(pairs, pair{name, &m.records[i], score})
			}
		}
	}
	slices.SortStableFunc(pairs, func(a, b pair) int { return cmp.Compare(b.score, a.score) })
	for _, p := range pairs {
		if m.found[p.name] == nil && !m.taken(p.record) {
			m.found[p.name] = p.record
		}
	}
}

func (m *matching) matchRest(names []string, fits func(name string, c *record.Cluster) bool) {
	for _, name := range names {
		for i := range m.records {
			if c := &m.records[i]; m.found[name] == nil && !m.taken(c) && fits(name, c) {
				m.found[name] = c
			}
		}
	}
}

// checkSecrets takes a record from a cluster with other secrets, and gives it the one that has its secrets, if there is one.
func (m *matching) checkSecrets(name string) {
	if c := m.found[name]; c == nil || !differ(c.Identity.Secrets, m.identity(name).Secrets) {
		return
	}
	delete(m.found, name)
	m.matchRest([]string{name}, func(name string, c *record.Cluster) bool { return isSame(c.Identity, m.identity(name)) })
}

func differ(a, b string) bool { return a != "" && b != "" && a != b }

// mayBeSame only compares the CAs if it must, because they can be rotated.
func mayBeSame(a, b record.Identity) bool {
	if a.Secrets != "" && b.Secrets != "" {
		return a.Secrets == b.Secrets
	}
	isOfB := func(ca string) bool { return ca != "" && (ca == b.CA || ca == b.FirstCA) }
	return !differ(a.CA, b.CA) || isOfB(a.CA) || isOfB(a.FirstCA)
}

// isSame also needs the endpoint, because clusters may share their secrets.
func isSame(a, b record.Identity) bool {
	return a.CA != "" && b.CA != "" && mayBeSame(a, b) && a.Endpoint == b.Endpoint
}

func (m *matching) identity(name string) record.Identity {
	id, known := m.identities[name]
	switch {
	case known:
	case m.Identity != nil:
		id = m.Identity(m.nodes[name])
	default:
		source := machineconfig.Source{Inventory: m.Folder}
		id = ReadIdentity(source, m.nodes[name], source.Read)
	}
	m.identities[name] = id
	return id
}

// newID is derived from the cluster, so that a controller that has lost its state still owns its backups, also after a rotation.
func (m *matching) newID(name string) string {
	identity := m.identity(name)
	id := record.Fingerprint(cmp.Or(identity.FirstCA, identity.CA, rand.Text()), identity.Endpoint)
	for slices.ContainsFunc(m.records, func(c record.Cluster) bool { return c.ID == id }) {
		id = record.Fingerprint(id, name)
	}
	return id
}

// named returns a copy of a cluster's record with its name in the inventory.
func (m *matching) named(name string) (c record.Cluster) {
	if found := m.found[name]; found != nil {
		c = *found
	}
	c.Rename(name)
	return c
}

// save also stores the cluster's machines, and takes them from other records.
func (m *matching) save(name string, change func(*record.Cluster)) (record.Cluster, error) {
	stored, ids := m.found[name], m.machines[name]
	if stored == nil {
		stored = &record.Cluster{ID: m.newID(name), Name: name, Identity: m.identity(name)}
	}
	isOwn := func(id string) bool { return m.has(name, id) }
	for i, other := range m.records {
		replaced := m.found[name] == nil && other.Name == name && !m.taken(&m.records[i])
		if other.ID == stored.ID || !replaced && !slices.ContainsFunc(other.Machines, isOwn) {
			continue
		}
		_, err := m.State.UpdateCluster(other.ID, func(c *record.Cluster) {
			if c.Machines = slices.DeleteFunc(c.Machines, isOwn); replaced {
				c.Rename(c.SpareName())
			}
		})
		if err != nil {
			return record.Cluster{}, err
		}
	}
	c, err := m.State.UpdateCluster(stored.ID, func(c *record.Cluster) {
		if c.Name == "" {
			c.Name, c.Identity = stored.Name, stored.Identity
		}
		if c.Name != name && !slices.Contains(c.FormerNames, name) { // files may get this name before a Sync
			c.FormerNames = append(c.FormerNames, name)
		}
		if len(ids) > 0 {
			c.Machines = ids
		}
		change(c)
	})
	c.Rename(name)
	return c, err
}

// rename first moves the record away that has the name. It is that of a cluster that is renamed next, or was deleted.
func (m *matching) rename(c *record.Cluster, to string) error {
	for i, other := range m.records {
		if other.Name == to && other.ID != c.ID {
			if err := m.rename(&m.records[i], other.SpareName()); err != nil {
				return err
			}
		}
	}
	err := m.State.RenameCluster(c.ID, c.Name, to)
	c.Name = to
	return err
}
