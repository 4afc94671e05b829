package fleet

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// Machine is an emulated server: a board in a chassis, with its own BMC.
type Machine struct {
	// Name is the hostname in the inventory, and IP the static address there.
	Name string
	IP   netip.Addr
	// Hardware is reported by both BMC and firmware.
	Hardware redfishtest.Hardware
	// Platform is efi or pcbios.
	Platform string
	// Install is the install flag in the inventory, and BootKind its bmc.boot ("" for none).
	Install  bool
	BootKind string
	// SecureBoot makes the firmware refuse unsigned programs and boot from the network by HTTP
	// only. The inventory says so too, and contains the machine's MAC and UUID.
	SecureBoot bool
	// NoBMC means that only a person can switch the machine. The inventory has its MAC in place of a BMC.
	NoBMC bool
	// Asset is the chassis' asset tag, which only the firmware reports.
	Asset string
	// BIOSVersion is what Talos reports.
	BIOSVersion string
	// NetworkFirst makes the machine boot from the network even without an override.
	NetworkFirst bool
	// OtherSystemFirst makes the firmware prefer a disk of AddOtherSystem to Talos, which never writes the boot order.
	OtherSystemFirst atomic.Bool
	// Mute means that the machine never sends a packet, as if its switch port were dead.
	Mute bool
	// HTTPRate is the maximum number of bytes a second that the machine downloads. 0 means no
	// limit.
	HTTPRate int64
	// Password is the password of the BMC. The inventory has the fleet's.
	Password string
	// IPMI gives the machine an ipmi_sim in place of Redfish, and the inventory an ipmi:// address. Console
	// is the TCP address of its serial port, if a test plays one.
	IPMI    bool
	Console string
	// TalosIdentity, if set, is what the Talos API reports instead of the machine's own hardware.
	TalosIdentity *redfishtest.Hardware
	// Container has the settings for the next start with Config.Containers.
	Container talosnode.Container
	// Cluster is the cluster whose folder in the inventory contains the machine. Role is its label
	// role there: RoleControlPlane, RoleWorker or "" for no label.
	Cluster, Role string
	// Spare means that Config.Installed leaves the machine empty and off.
	Spare bool
	// KubeletVariant ends the tag of the kubelet in the config of Config.MachineConfigs, such as -fat.
	KubeletVariant string
	// Disk is the content of its disks. It is empty at first, unless the machine was installed before.
	Disk *talosnode.Disk
	// Devices are the block devices that Talos finds, by default one virtual disk /dev/vda of 20
	// GiB.
	Devices []talosnode.Device
	// Schematic is the ID of the image that Config.Installed puts on its disk, by default
	// VanillaSchematic.
	Schematic string
	// SchematicArgs are the kernel arguments that are built into the installed image.
	SchematicArgs string
	// Faults are the faults of Talos, such as an installation that hangs or installs another
	// version, or a node that never becomes ready.
	Faults talosnode.Faults
	// DisklessVersion is a version of Talos that lacks the driver of the machine's disks, and so starts in maintenance mode.
	DisklessVersion string
	// WriteZeroes, if set, is called when Talos has overwritten half of a disk. It may take its time, or fail the wipe.
	WriteZeroes func(ctx context.Context, device string) error
	// OS, if set, replaces the emulated Talos.
	OS OS
	// Wrong are the machine's other faults, which Config.Faults decides.
	Wrong []Fault

	fleet   *Fleet
	index   int // from 0
	profile redfishtest.Profile
	bmc     *redfishtest.Service
	ipmi    *ipmisim.BMC // nil without IPMI
	bmcIP   netip.Addr
	log     *slog.Logger
	ledger  ledger
	cards   []Card
	lease   lease // only the running machine uses it
	// certificate is that of its BMC. repairs counts the swaps of its parts.
	certificate *tls.Certificate
	repairs     int
	// onBridge is its address in a Rack. Only the running machine uses it.
	onBridge netip.Addr
	// foreigner is another machine at this machine's address.
	foreigner *talosnode.Node
	// supplied is its machine config from Config.Supply.
	supplied []byte
	// installDisk replaces /dev/vda in its machine config.
	installDisk string
	// volumes is the patch that AddVolume has made for its machine config.
	volumes   string
	firewall  talosnode.Firewall
	unplugged atomic.Bool // from the boot services
	runsOther atomic.Bool // its last boot started another system
	// choosesPrevious means that a person waits at the boot menu of its disk.
	choosesPrevious atomic.Bool
	// post, kernel, diskBoot and the pulls are where a test can pause a boot, and installer an upgrade.
	post, kernel, diskBoot, etcdPull, kubeletPull, installer gate
	progress                                                 atomic.Int32 // a redfishtest.Progress
	installers                                               atomic.Int32
	beforeAnswer                                             atomic.Pointer[func(talosnode.ApplyRequest)]
	// broken is closed from a Breakdown until the board is swapped.
	broken   gate
	troubles troubles
	// kubernetes is that of its cluster, and apiServerConfig the config with which its API server has last started.
	kubernetes      atomic.Pointer[kubernetes]
	apiServerConfig atomic.Pointer[config.Provider]

	mu      sync.Mutex
	off     context.CancelFunc // set while the power is on
	stopped chan struct{}      // closed when the machine's life has ended
	begun   int                // boots
	boots   []Booted
}

// Booted is one start of a machine and its result.
type Booted struct {
	// Target is the boot override that was active, or "". URI is what the BMC told the firmware to
	// load, or "" if DHCP decided it.
	Target, URI string
	// Cmdline and Version belong to the kernel that was started from the network or a medium. They
	// are "" if the disk was booted.
	Cmdline, Version string
	// Kexec means that Talos has started the installed kernel, without the firmware.
	Kexec bool
	// Source is "network", "medium" or "disk", or "" if nothing was booted.
	Source string
	// Program is the name of the file that the firmware loaded from the network. Leased is the
	// address that the machine got there. Talos uses it too, unless an argument sets another one.
	Program string
	Leased  netip.Addr
	// Err is why the network boot failed.
	Err error

	schematic string // of the files that were booted from the network
}

// BMC is the machine's Redfish service.
func (m *Machine) BMC() *redfishtest.Service { return m.bmc }

// Boots returns the starts of the machine that reached a system, oldest first.
func (m *Machine) Boots() []Booted {
	m.mu.Lock()
	defer m.mu.Unlock()
	return append([]Booted(nil), m.boots...)
}

func (m *Machine) close() error {
	if m.ipmi != nil {
		m.ipmi.Close()
	}
	if m.bmc != nil {
		m.bmc.Close()
	}
	if m.foreigner != nil {
		m.foreigner.Stop()
	}
	m.unplug()
	return nil
}
