package observation

import (
	"sync"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Admins returns an Observer.Admin that uses the talosconfigs of an inventory. access may be nil, and a
// timeout of 0 means the default.
func Admins(access func(inventory.Node) (*talos.Access, error), timeout time.Duration) func(inventory.Node) Admin {
	return func(n inventory.Node) Admin {
		if access == nil {
			return nil
		}
		found, _ := access(n) // whoever needs the talosconfig reports its error
		if found == nil {
			return nil
		}
		return talos.Admin{Access: found, Timeout: timeout}
	}
}

// Configs returns an Observer.Config that reads the machine config of each node once.
func Configs(source machineconfig.Source) func(inventory.Node) (machineconfig.Config, bool) {
	var read sync.Map // the values are functions, by the id of the node
	return func(n inventory.Node) (machineconfig.Config, bool) {
		once, _ := read.LoadOrStore(n.ID(), sync.OnceValues(func() (machineconfig.Config, bool) {
			config, has, err := source.Read(n)
			return config, has && err == nil
		}))
		return once.(func() (machineconfig.Config, bool))()
	}
}
