package host

import (
	"fmt"
	"sync"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/job/install"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Accesses reads the talosconfigs of the inventory's clusters, each once.
type Accesses struct {
	source machineconfig.Source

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
func NewAccesses(source machineconfig.Source) *Accesses {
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

// admin returns what reaches the configured nodes of a node's cluster, or nil if the inventory names no
// talosconfig.
func (a *Accesses) admin(n inventory.Node, confirm func(identity.Facts) error) (install.Admin, error) {
	access, err := a.Of(n)
	if access == nil {
		return nil, err // not a talos.Admin without access, because in an interface it is not nil
	}
	return talos.Admin{Access: access, Confirm: confirm}, nil
}
