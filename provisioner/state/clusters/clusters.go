// Package clusters finds and updates the record of a cluster of the inventory, including its unfinished restore. A directory
// is only a name, and what is known about a cluster follows its ID (I22).
package clusters

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Registry matches the records of a state with one version of the inventory. The records that it returns have the cluster's
// name in that inventory.
type Registry struct {
	// State may be nil, and has no records then.
	State *store.Store
	// Folder has the inventory's files, and Nodes are those of all clusters.
	Folder string
	Nodes  []inventory.Node
	// Identity replaces ReadIdentity, for a caller that has rendered the configs already. It may be nil.
	Identity func(nodes []inventory.Node) record.Identity
}

// All returns the records by the names of their clusters. That includes those that the inventory no longer has, unless another
// cluster has their name. It reads no file.
func (r Registry) All() (map[string]record.Cluster, error) {
	m, err := r.match()
	all := make(map[string]record.Cluster, len(m.found))
	for name := range m.found {
		all[name] = m.named(name)
	}
	return all, err
}

// Find returns one of All. Its ID is empty if there is none.
func (r Registry) Find(name string) (record.Cluster, error) {
	m, err := r.match()
	return m.named(name), err
}

// StoredName returns the name under which the state has a cluster's rollout until the next Sync. It is empty if what is stored under
// the cluster's name belongs to another one.
func (r Registry) StoredName(name string) (string, error) {
	m, err := r.match(name)
	if c := m.found[name]; c != nil {
		return c.Name, err
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(m.found)), func(c *record.Cluster) bool { return c.Name == name }) {
		return "", err
	}
	return name, err
}

// Identify is like Find, but also compares the cluster's secrets, so it tells a new cluster from the one whose machines or name
// it has taken. Without a record, it returns the one that NoteEtcd would create.
func (r Registry) Identify(name string) (record.Cluster, error) {
	m, err := r.match(name)
	if err != nil {
		return record.Cluster{}, err
	}
	m.checkSecrets(name)
	c := m.named(name)
	if c.ID == "" {
		c.ID = m.newID(name)
	}
	return c, nil
}

// Update changes the record of a cluster, and creates it if there is none. change may run several times.
func (r Registry) Update(name string, change func(*record.Cluster)) (record.Cluster, error) {
	m, err := r.match(name)
	if err != nil {
		return record.Cluster{}, err
	}
	return m.save(name, change)
}

// Confirm is Update for a cluster whose nodes have accepted the inventory's credentials. Only that proves that changed secrets
// are those of another cluster, which gets a new record, and no mistake in the inventory.
func (r Registry) Confirm(name string, change func(*record.Cluster)) (record.Cluster, error) {
	m, err := r.match(name)
	if err != nil {
		return record.Cluster{}, err
	}
	m.checkSecrets(name)
	now := m.identity(name)
	return m.save(name, func(c *record.Cluster) {
		was := c.Identity
		c.Identity = record.Identity{
			Secrets: cmp.Or(now.Secrets, was.Secrets), Endpoint: cmp.Or(now.Endpoint, was.Endpoint),
			CA: cmp.Or(now.CA, was.CA), FirstCA: cmp.Or(now.FirstCA, was.FirstCA),
		}
		change(c)
	})
}

// NoteEtcd stores that a member of the cluster's etcd has answered, or that its bootstrap has succeeded.
func (r Registry) NoteEtcd(name string) (record.Cluster, error) {
	return r.Confirm(name, func(c *record.Cluster) {
		if c.EtcdSince.IsZero() || c.Bootstrapping {
			c.EtcdSince, c.Bootstrapping = time.Now().UTC(), false
		}
	})
}

// Sync stores the inventory's names and machines in the records, and moves the jobs and histories of renamed clusters. It
// renames none while a job works under one of the names, and done is false then. It only reads the files of the
// clusters in read.
func (r Registry) Sync(read ...string) (done bool, err error) {
	m, err := r.match(read...)
	if err != nil {
		return false, err
	}
	var renamed []string
	for _, name := range slices.Sorted(maps.Keys(m.found)) {
		if m.found[name].Name != name {
			renamed = append(renamed, name)
		}
		isCertain := !m.guessed[name] && !slices.ContainsFunc(m.nodes[name], inventory.Node.Damaged)
		if ids := m.machines[name]; len(ids) > 0 && isCertain && !slices.Equal(ids, m.found[name].Machines) {
			if _, err := m.save(name, func(*record.Cluster) {}); err != nil {
				return false, err
			}
		}
	}
	if len(renamed) == 0 {
		return true, nil
	}
	holders, err := r.State.Holders()
	if err != nil || slices.ContainsFunc(holders, func(h store.Holder) bool {
		claimed, _, _ := strings.Cut(h.Key, "/")
		return slices.ContainsFunc(renamed, func(name string) bool { return claimed == name || claimed == m.found[name].Name })
	}) {
		return false, err
	}
	for _, name := range renamed {
		if err := m.rename(m.found[name], name); err != nil {
			return false, err
		}
	}
	return true, nil
}
