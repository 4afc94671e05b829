package fleet

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// Endpoint returns the address of a cluster's Kubernetes API, which can be the virtual IP of its
// control planes.
func (f *Fleet) Endpoint(cluster string) netip.AddrPort {
	return netip.AddrPortFrom(f.kubernetesAddress(cluster), kubernetesPort)
}

// takeSupplied gives the machines their configs from Config.Supply.
func (f *Fleet) takeSupplied() error {
	if f.config.Supply == nil {
		return nil
	}
	configs, err := f.config.Supply(f)
	if err != nil {
		return fmt.Errorf("make the machine configs of the fleet: %w", err)
	}
	for _, m := range f.machines {
		if m.supplied = configs[m.Name]; m.supplied == nil && !m.Spare {
			return fmt.Errorf("start the fleet: %s has no machine config; supply one, or make it a spare", m.Name)
		}
	}
	return nil
}

// ActiveConfig returns the machine config that the machine runs, or nil if it runs none. One that
// has booted without a network counts as running none.
func (m *Machine) ActiveConfig() []byte {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	if m.ledger.system == nil {
		return nil
	}
	return m.ledger.system.ActiveConfig()
}

// MTU returns that of a link in the machine's kernel, or 0 if it has no such link.
func (m *Machine) MTU(link string) uint32 {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()

	if m.ledger.system == nil {
		return 0
	}

	return m.ledger.system.MTU(link)
}

// StoredConfig returns the machine config on the machine's disk, or nil.
func (m *Machine) StoredConfig() []byte { return m.Disk.State().MachineConfig }

// SentConfigs returns every config that the machine was sent by the Talos API, oldest first. It
// includes dry runs and refused ones. A fleet of 1,000 machines or more does not keep their Data.
func (m *Machine) SentConfigs() []talosnode.ApplyRequest {
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	return slices.Clone(m.ledger.requests)
}

// BeforeAnswer sets a function that is called when the machine has handled a config, and has not answered yet.
func (m *Machine) BeforeAnswer(call func(talosnode.ApplyRequest)) { m.beforeAnswer.Store(&call) }

// requested implements talosnode.Config.OnRequest.
func (m *Machine) requested(request talosnode.ApplyRequest) {
	if call := m.beforeAnswer.Load(); call != nil {
		(*call)(request)
	}
	if m.fleet.config.Nodes >= manyNodes {
		request.Data = nil
	}
	m.ledger.mu.Lock()
	defer m.ledger.mu.Unlock()
	m.ledger.requests = append(m.ledger.requests, request)
}
