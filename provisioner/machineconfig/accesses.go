package machineconfig

import (
	"fmt"
	"sync"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Accesses reads the talosconfigs of the inventory's clusters, each once.
type Accesses struct {
	source Source

	mu    sync.Mutex
	known map[accessKey]*talos.Access
}

// accessKey identifies a talosconfig and its context. One file may be for several clusters, and a node
// without a machine config does not say which context is meant.
type accessKey struct {
	file, cluster string
	configured    bool
}

// NewAccesses reads nothing yet.
func NewAccesses(source Source) *Accesses {
	return &Accesses{source: source, known: map[accessKey]*talos.Access{}}
}

// Of returns the access to a node's cluster, or nil if the inventory names no talosconfig and no secrets bundle.
func (a *Accesses) Of(n inventory.Node) (*talos.Access, error) {
	field, written := "talosconfig", n.Talosconfig
	if written == "" {
		field, written = "secretsBundle", n.SecretsBundle
	}
	if written == "" {
		return nil, nil
	}
	from, err := a.source.Locate(n, inventory.Reference{Field: field, Written: written, Origin: n.Origin(field)})
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	key := accessKey{fmt.Sprintf("%q %q", from.Path, from.Command), n.Cluster, n.MachineConfig != "" || n.GeneratesConfig()}
	if access, known := a.known[key]; known {
		return access, nil
	}
	access, err := a.source.Access(n)
	if err != nil {
		return nil, err
	}
	a.known[key] = access
	return access, nil
}
