package talosnode

import (
	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// bootResources returns the resources that describe how the system was booted.
func (s *system) bootResources() []resource.Resource {
	security := runtime.NewSecurityStateSpec(runtime.NamespaceName)
	security.TypedSpec().SecureBoot = s.node.cfg.SecureBoot
	// Talos goes by LoaderEntryDefault, so a boot from the network reports the entry of the disk
	// (security_state.go and booted_entry.go in internal/app/machined/pkg/controllers/runtime).
	sdboot := s.entry != "" && !s.node.cfg.GRUB
	security.TypedSpec().BootedWithUKI = sdboot || s.node.cfg.SecureBoot
	all := []resource.Resource{security}
	if s.act.cmdlineResource && len(s.args) > 0 {
		cmdline := runtime.NewKernelCmdline()
		cmdline.TypedSpec().Cmdline = s.args.String()
		all = append(all, cmdline)
	}
	if s.act.cmdlineResource && sdboot {
		entry := runtime.NewBootedEntrySpec()
		entry.TypedSpec().BootedEntry = s.entry
		all = append(all, entry)
	}
	return all
}

func setMeta(d *DiskState, tag uint8, value string) {
	if d.Meta == nil {
		d.Meta = map[uint8]string{}
	}
	d.Meta[tag] = value
}

// refreshMeta loads the partition META into the resources. Talos does not notice what an installer
// writes there (Upgrade in internal/app/lifecycle/lifecycle.go has no ReloadMeta).
func (s *system) refreshMeta() {
	values := s.disk().Meta
	for tag, value := range values {
		modify(s, runtime.NewMetaKey(runtime.NamespaceName, runtime.MetaKeyTagToID(tag)), func(r *runtime.MetaKey) { r.TypedSpec().Value = value })
	}
	listed, err := safe.StateListAll[*runtime.MetaKey](s.life, s.resources)
	if err != nil {
		s.note(err)
		return
	}
	kept := map[resource.ID]bool{}
	for tag := range values {
		kept[runtime.MetaKeyTagToID(tag)] = true
	}
	for key := range listed.All() {
		if !kept[key.Metadata().ID()] {
			s.note(s.resources.Destroy(s.life, key.Metadata()))
		}
	}
}

// prove marks an upgraded system as working after it has booted. The next boots use it too, and the
// node does not return to the old system by itself.
func (s *system) prove() {
	if !s.unproven {
		return
	}
	s.note(s.node.cfg.Disk.Update(func(d *DiskState) {
		d.Unproven = false
		delete(d.Meta, upgradeFallback)
	}))
	s.refreshMeta()
}

// revert makes the other boot slot the next one to boot.
func revert(d *DiskState) {
	d.Version, d.PreviousVersion = d.PreviousVersion, d.Version
	d.Schematic, d.PreviousSchematic = d.PreviousSchematic, d.Schematic
	d.Entry, d.PreviousEntry = d.PreviousEntry, d.Entry
	d.Cmdline = installedCmdline(d.Version, nil)
	d.Unproven = false
	delete(d.Meta, upgradeFallback)
}

// selectedSlot returns the disk as if the entry that is booted were its default.
func (c *Config) selectedSlot() DiskState {
	disk := c.Disk.State()
	if c.PreviousEntry && disk.PreviousVersion != "" {
		revert(&disk)
	}
	return disk
}

// panics reports whether the kernel of this boot cannot start.
func (n *Node) panics() bool {
	version := n.cfg.Version
	if n.cfg.FromDisk {
		version = n.cfg.selectedSlot().Version
	}
	return version != "" && version == n.cfg.Faults.UnbootableVersion
}

// revertFailedBoot is what machined does after a fatal error. It reports whether the next boot is
// that of the other slot, which needs the upgrade tag (internal/app/machined/revert.go).
func (n *Node) revertFailedBoot() bool {
	n.log.Info("emulated Talos node fails to boot", "address", n.cfg.Address)
	return n.cfg.Disk.State().Meta[upgradeFallback] != "" && n.cfg.Disk.Update(revert) == nil
}

// meetsUpgradeFault applies the configured faults to a reset into an upgraded system, and reports
// whether the machine hangs.
func (n *Node) meetsUpgradeFault() (hangs bool) {
	faults := n.cfg.Faults
	if !n.cfg.Disk.State().Unproven {
		return false
	}
	if faults.UpgradeLosesConfig {
		err := n.cfg.Disk.Update(func(d *DiskState) { d.MachineConfig = nil })
		if err != nil {
			n.log.Error("emulated Talos node cannot lose its config", "address", n.cfg.Address, "error", err)
		}
	}
	if faults.UpgradeHangs || faults.UpgradeNeverReturns {
		n.log.Info("emulated Talos node hangs in the reset after its upgrade", "address", n.cfg.Address)
		return true
	}
	return false
}
