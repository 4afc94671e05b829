package talosnode

import (
	"context"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/config"
	configres "github.com/siderolabs/talos/pkg/machinery/resources/config"

	"github.com/talos-provision/provision/internal/clock"
)

// ActiveConfig returns the machine config that the node runs, or nil if it runs none. The stored
// one is on its Disk.
func (n *Node) ActiveConfig() []byte {
	n.mu.Lock()
	running := n.running
	n.mu.Unlock()
	if running == nil || running.active() == nil {
		return nil
	}
	data, _ := running.active().Bytes() // it returns the bytes that were parsed
	return data
}

// active returns the config that the system runs, for callers that need not hold its lock.
func (s *system) active() config.Provider {
	s.configMu.Lock()
	defer s.configMu.Unlock()
	return s.config
}

// reconfigure applies a new config without a reset, unless ctx has ended.
func (s *system) reconfigure(ctx context.Context, cfg config.Provider) {
	s.changing.Lock()
	defer s.changing.Unlock()
	if ctx.Err() != nil {
		return
	}
	name := s.chooseHostname(cfg)
	s.mu.Lock()
	s.configMu.Lock()
	before, kubeletSecrets := s.config, s.secrets.kubelet
	s.config, s.hostname = cfg, name
	s.configMu.Unlock()
	s.secrets = s.publishSecrets(cfg)
	s.mu.Unlock()
	s.publishConfig(configres.ActiveID, cfg)
	s.cluster.change(func() {
		s.self.rename(name)
		s.self.config = cfg
		s.self.chooseAddresses()
	})
	s.renewCertificate(before, cfg)
	s.publishObjects(cfg)
	s.mountVolumes(cfg)
	s.note(s.followNetwork(cfg))
	s.refresh()
	if s.secrets.kubelet != kubeletSecrets {
		s.wakeKubelet()
	}
}

// try runs a config for a while. The node then goes back to the config that was active before, so
// after a second try it keeps the first tried config until it reboots (Talos: RollbackToConfigAfter
// in v1alpha1_runtime.go). The caller holds applying.
func (s *system) try(cfg config.Provider, timeout time.Duration) {
	before := s.active()
	s.reconfigure(s.life, cfg)
	ctx, cancel := context.WithCancel(s.life)
	s.stopTry = cancel
	s.work.Go(func() {
		defer cancel()
		if clock.Sleep(ctx, timeout) == nil {
			s.reconfigure(ctx, before)
		}
	})
}

// endTry stops the timer of a tried config, which stays active. The caller holds applying.
func (s *system) endTry() {
	if s.stopTry != nil {
		s.stopTry()
	}
}

// publishStored sets the resource "persistent". A system that has read its config from the disk
// does not have it until it stores another (Talos: controllers/config/acquire.go).
func (s *system) publishStored(cfg config.Provider) {
	if s.act.persistentResource {
		s.publishConfig(configres.PersistentID, cfg)
	}
}

// publishConfig creates or replaces a resource MachineConfig. It has the bytes that the node got.
func (s *system) publishConfig(id resource.ID, cfg config.Provider) {
	next := configres.NewMachineConfigWithID(cfg, id)
	old, err := s.resources.Get(s.life, next.Metadata())
	if err != nil {
		s.note(s.resources.Create(s.life, next))
		return
	}
	next.Metadata().SetVersion(old.Metadata().Version())
	s.note(s.resources.Update(s.life, next))
}
