package fleet

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/talos-provision/provision/bmc/redfishtest"
)

// HardwareEvent is something that happens to a server in its rack.
type HardwareEvent struct {
	// Name selects it, and Summary describes it for help texts.
	Name, Summary string

	apply func(context.Context, *Machine) error
}

// The names of the hardware events.
const (
	PowerLoss   = "power-loss"
	PowerReturn = "power-return"
	Breakdown   = "breakdown"
	BMCSilence  = "bmc-silence"
	BMCRecovery = "bmc-recovery"
	NewBMCKey   = "new-bmc-key"
	DiskSwap    = "disk-swap"
	NICSwap     = "nic-swap"
	BoardSwap   = "board-swap"
	ServerSwap  = "server-swap"

	Reset          = "reset"
	DIMMFault      = "dimm-fault"
	DIMMSwap       = "dimm-swap"
	UpdateStaging  = "update-staging"
	UpdateEnd      = "update-end"
	DataDiskFault  = "data-disk-fault"
	DataDiskRepair = "data-disk-repair"
	MirrorOutage   = "mirror-outage"
	MirrorRecovery = "mirror-recovery"

	NewBMCPassword = "new-bmc-password"
	NewLease       = "new-lease"
)

// HardwareEvents lists what Undergo accepts.
func HardwareEvents() []HardwareEvent {
	return []HardwareEvent{
		{PowerLoss, "the server loses its power and stays off, while its BMC responds", losePower},
		{PowerReturn, "the server starts, as it does if its BIOS restores the power", regainPower},
		{Breakdown, "the server goes off, and hangs in POST until its board or all of it is swapped", breakDown},
		{BMCSilence, "the BMC closes every connection without a response", silenceBMC},
		{BMCRecovery, "the BMC responds again", recoverBMC},
		{NewBMCKey, "the BMC has a certificate with another key, as after a firmware update", renewBMCKey},
		{DiskSwap, "the server is off, and has an empty system disk with another serial", swapSystemDisk},
		{NICSwap, "the server is off, and its first NIC has another MAC", swapNIC},
		{BoardSwap, "the server is off, and has another board serial, UUID and MACs", swapBoard},
		{ServerSwap, "a new server with empty disks is off, and has the old BMC address", swapServer},
		{Reset, "a server that is on crashes, and boots through its firmware", resetServer},
		{DIMMFault, "the BMC reports a failed DIMM, and each further POST stops at it", failDIMM},
		{DIMMSwap, "the server is off, and has a new DIMM", swapDIMM},
		{UpdateStaging, "the next POST runs a BIOS update, which lasts until update-end", stageUpdate},
		{UpdateEnd, "the BIOS update ends, and the POST goes on", endUpdate},
		{DataDiskFault, "the BMC reports a dead drive, and no further boot can mount machine.disks", failDataDisks},
		{DataDiskRepair, "that drive works again", repairDataDisks},
		{MirrorOutage, "a new installation cannot pull the images of etcd and the kubelet", loseMirror},
		{MirrorRecovery, "it can pull them again", regainMirror},
		{NewBMCPassword, "the Redfish BMC has the password " + ChangedPassword, changePassword},
		{NewLease, "DHCP gives Talos another address, and a server that is on boots again", renewLease},
	}
}

// Undergo lets the hardware event with a name happen to the machine. Calls for one machine must not overlap.
func (m *Machine) Undergo(ctx context.Context, event string) error {
	events := HardwareEvents()

	i := slices.IndexFunc(events, func(e HardwareEvent) bool { return e.Name == event })
	if i < 0 {
		return fmt.Errorf("there is no hardware event %q", event)
	}

	return events[i].apply(ctx, m)
}

// losePower bypasses the BMC, so that the ledger does not blame a controller.
func losePower(_ context.Context, m *Machine) error {
	m.unplug()

	return nil
}

func regainPower(_ context.Context, m *Machine) error {
	m.power(redfishtest.SelfTest, func(life context.Context) { m.live(life, redfishtest.Boot{}) })

	return nil
}

func breakDown(_ context.Context, m *Machine) error {
	m.broken.pause()
	m.unplug()

	return nil
}

func silenceBMC(_ context.Context, m *Machine) error {
	m.bmc.Inject(redfishtest.Fault{Action: redfishtest.CloseConnection()})

	return nil
}

func recoverBMC(_ context.Context, m *Machine) error {
	m.bmc.ClearFaults()
	m.misbehaveBMC() // those of Config.Faults stay

	return nil
}

func swapSystemDisk(_ context.Context, m *Machine) error {
	disk := m.Device(cmp.Or(m.Disk.State().Device, m.devices()[0].Path))

	m.repairs++
	disk.Serial = fmt.Sprintf("SWAP%03d%04d", m.repairs, m.index+1)
	disk.Symlinks = []string{"/dev/disk/by-id/" + disk.Transport + "-" + disk.Serial}

	m.ReplaceDisk(disk.Path, disk)

	return nil
}

func swapNIC(ctx context.Context, m *Machine) error { return m.ReplaceNIC(ctx, 0) }

func swapBoard(ctx context.Context, m *Machine) error { return m.ReplaceBoard(ctx) }

func swapServer(ctx context.Context, m *Machine) error { return m.ReplaceServer(ctx) }
