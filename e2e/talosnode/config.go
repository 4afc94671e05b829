package talosnode

import (
	"context"
	"log/slog"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
)

// Link is a network interface of the emulated node.
type Link struct {
	// Name is the kernel's name, such as "eth0".
	Name string
	// MAC is the hardware address in any notation that net.ParseMAC accepts.
	MAC string
	// Kind is the kernel's link kind. It is empty for a physical interface, otherwise "vlan",
	// "bond" and so on.
	Kind string
}

// Config describes the emulated node and how its machine was booted.
type Config struct {
	// Address is the address to listen on, as host or host:port. The default port is 50000. If it
	// is empty, the node listens on every address.
	Address string
	// Version is the booted Talos version, such as "v1.13.9". It decides how the API answers. The
	// versions v1.8 to v1.14 are distinguished. With FromDisk, it may be empty, which means the
	// installed version.
	Version string
	// Schematic is the Image Factory's ID of the booted files, shown as the extension "schematic".
	// It may be empty. With FromDisk, the installed one is used.
	Schematic string
	// SchematicArgs are the extraKernelArgs of the installer's schematic. An installed system has
	// them in its command line.
	SchematicArgs string
	// UUID, Serial, Manufacturer and Product are the values of SMBIOS type 1.
	UUID, Serial, Manufacturer, Product string
	// Container, if set, runs the node in container mode, without SMBIOS and block devices.
	Container *Container
	// Links are the network interfaces. A loopback interface is always added.
	Links []Link
	// Connect, if set, sets up the network at each boot, and again whenever the active config
	// changes. In maintenance mode cfg is nil. The result adds to Links, and replaces the host of
	// Address.
	Connect func(ctx context.Context, version, cmdline string, cfg config.Config) (Network, error)
	// Devices are the block devices. If it is empty, a node with Disk has one virtual disk /dev/vda
	// of 20 GiB, and a node without Disk has none.
	Devices []Device
	// Cmdline is the kernel command line, which can be read from Talos 1.11 on. With FromDisk, the
	// installed one is used.
	Cmdline string
	// OnApply, if set, receives every accepted machine config, whether it came by the API or from a
	// URL. The bytes may contain secrets.
	OnApply func(data []byte, dryRun bool)
	// OnRequest, if set, receives every call of ApplyConfiguration, also one that is refused.
	OnRequest func(ApplyRequest)
	// OnWipe, if set, is told of every wipe, with the partitions that it has destroyed.
	OnWipe func(how Wipe, lost []Partition)
	// WriteZeroes, if set, is called when half of a device is overwritten. It may take its time, or fail the wipe.
	WriteZeroes func(ctx context.Context, device string) error
	// DiskError and MirrorError, if set, are asked at each attempt to mount a disk of machine.disks, and to pull the image of a service.
	DiskError   func(device string) error
	MirrorError func() error
	// BIOSVersion is reported since Talos 1.14.
	BIOSVersion string
	// PullEtcd, if set, returns when the image of etcd has arrived. A control plane calls it at each
	// boot.
	PullEtcd func(context.Context) error
	// PullKubelet is the same for the kubelet of a control plane with Talos 1.15.
	PullKubelet func(context.Context) error
	// RunInstaller, if set, is called by the installer of each upgrade, which writes when it has
	// returned.
	RunInstaller func(context.Context) error
	// StartAPIServer, if set, is called for each new static pod of kube-apiserver, which gets its status when
	// it has returned, and crashes after an error.
	StartAPIServer func(context.Context, config.Provider) error
	// Manifests are the external manifests that the node can download, by URL.
	Manifests map[string]string
	// Firewall, if set, can cut the node off from its clients.
	Firewall *Firewall

	// Disk holds what survives a power cut. If it is nil, the node has no storage, and closes its
	// port permanently after it has accepted a machine config.
	Disk *Disk
	// FromDisk means that the firmware booted the installed system. Otherwise the files came from
	// the network or a medium. A node that has a config on its disk then runs it with the booted
	// version.
	FromDisk bool
	// Clusters joins the nodes of one process whose configs have the same cluster ID. If it is nil,
	// the node is alone. A worker then never opens its port, because a control plane has to sign
	// its certificate.
	Clusters *Clusters
	// InstallTime is how long an installation or an upgrade takes. During an installation the port
	// is closed.
	InstallTime time.Duration
	// BootTime is the time from a reset to the open port if Reboot is nil and the node resets
	// itself.
	BootTime time.Duration
	// ReadyTime is the duration of each late step of the boot: etcd joins, the kubelet registers,
	// the Kubernetes node becomes ready.
	ReadyTime time.Duration
	// Lags are the delays of a running cluster.
	Lags Lags
	// Reboot asks the machine for a warm reset after an installation, after a wipe by the command
	// line, or when the API asks for one. The port is closed by then, and the machine must call
	// Stop. If it is nil, the node boots again by itself, from the disk if it is installed.
	Reboot func()
	// Kexec is called in place of Reboot when Talos starts the installed kernel itself. If it is nil, the kernel has no kexec.
	Kexec func()
	// PowerOff asks the machine to switch itself off. If it is nil, the port stays closed.
	PowerOff func()
	// SecureBoot means that the firmware checked the signature of what it booted.
	SecureBoot bool
	// GRUB means that GRUB boots the disk, as on machines with a BIOS. Otherwise systemd-boot does.
	GRUB bool
	// NodeObjects means that the node is registered and ready only if SetNodeObject of Clusters
	// says so. It is for clusters with a real Kubernetes API.
	NodeObjects bool
	// CSRApprover means that something in the cluster approves the serving certificates of kubelets.
	CSRApprover bool
	// Releases are the versions whose installers are in the registry. If it is empty, all versions
	// are.
	Releases []string
	// HasSchematic reports whether the registry has the installers of a schematic. If it is nil, it has all.
	HasSchematic func(id string) bool
	// SchematicText returns the content of a schematic, or "". It may be nil.
	SchematicText func(id string) string
	// BuildError, if set, says why the Image Factory answers 400 for an installer.
	BuildError func(schematic, version string) error
	// PreviousEntry means that a person has selected the other entry in the boot menu of the disk. The default stays.
	PreviousEntry bool
	// Faults are the faults of the node.
	Faults Faults

	// Log may be nil. The node never logs a machine config, key or token.
	Log *slog.Logger
}

// Lags are the times for which a real cluster is behind what it was told. With 0, there is no such time.
type Lags struct {
	// StaticPod is how long a control plane is ready without any status of a static pod, and then how
	// long a new or changed pod is not ready. On real Talos it is 10 to 60 seconds.
	StaticPod time.Duration
	// OldPod is how long a changed static pod still has the status of its predecessor, up to 35 seconds.
	OldPod time.Duration
	// MirrorPod is how much later Kubernetes shows a new static pod, up to 90 seconds.
	MirrorPod time.Duration
	// VIPLease is how long the VIP is dead after its holder has lost etcd, up to 60 seconds.
	VIPLease time.Duration
	// EtcdPeer is how long a member of etcd is unhealthy at a new address, 40 seconds to 3 minutes.
	EtcdPeer time.Duration
}

// Faults are failures that the node shows.
type Faults struct {
	// BusyPartitions makes each wipe lose its race with a probe (observed on 1.13 for the first of these): a partition cannot be
	// dropped, and the kernel keeps the partitions of a disk until that is wiped once more (systemd, blockdev_reread_partition_table).
	BusyPartitions bool
	// PullFails means that the installer image cannot be pulled. An installation retries forever,
	// up to 1.12 behind a closed port. An upgrade is refused.
	PullFails bool
	// PullTimeout, if set, replaces the 20 minutes after which etcd and the kubelet give their image up.
	PullTimeout time.Duration
	// NoTime means that the configured node does not reach its time server. etcd and the kubelet
	// wait for it.
	NoTime bool
	// OnlyTimeServer, if set, has the same effect until the node's config names this server.
	OnlyTimeServer string
	// NoNTS has that effect since Talos 1.14, which asks its default server by NTS, until the config names a server.
	NoNTS bool
	// NoEtcdMembership stands for a future Talos that reports the membership in another way than 1.15.
	NoEtcdMembership bool
	// InstallerError, if set, is the last line of an installer that fails in every first installation.
	InstallerError string
	// InstalledVersion, if set, is the version that an installation installs, whatever the image's
	// tag says.
	InstalledVersion string
	// BrokenDownloads is how many downloads of the config from the URL in the command line break
	// off before one succeeds.
	BrokenDownloads int
	// Controller, if set, fails with ControllerError in every boot, and the node works all the same.
	Controller, ControllerError string
	// NeverReady means that the Kubernetes node never becomes ready.
	NeverReady bool
	// UnreadyVersion has that effect only while the node runs this version (siderolabs/omni#893).
	UnreadyVersion string
	// EtcdCrash and KubeletCrash, if set, are the last log line of that service, which then exits at
	// every start.
	EtcdCrash, KubeletCrash string
	// CrashedAt, if set, is the time of the last crash of a service. Otherwise it has just crashed.
	CrashedAt time.Time
	// PodsCrash means that static pods with a new image never become ready.
	PodsCrash bool
	// NoStaticPods means that the kubelet never starts the static pods. Talos calls the node ready.
	NoStaticPods bool
	// UpgradeExitCode is the installer's exit code during an upgrade. The installer writes only if
	// it is 0.
	UpgradeExitCode int32
	// UpgradeRollsBack means that the upgraded system fails to boot and the node returns with the
	// old one.
	UpgradeRollsBack bool
	// BrokenVersion is a version that installs, and fails on every boot from the disk after it has
	// loaded META. Talos rolls back once. If the other slot fails too, the port stays closed.
	BrokenVersion string
	// UnbootableVersion is a version whose kernel panics on this machine, from the disk or the network. Nothing rolls that back.
	UnbootableVersion string
	// UnmountFails means that a file stays open, so that the older upgrade fails unless it is staged (siderolabs/talos#10174).
	UnmountFails bool
	// ShutdownHangs means that a reboot never gets to its end, while the API still answers.
	ShutdownHangs bool
	// MissingExtension is an extension that no image has, whatever its schematic says.
	MissingExtension string
	// UpgradeHangs means that the reset into the upgraded system hangs. The port stays closed until
	// the machine's power is cycled. With UpgradeNeverReturns, a power cycle does not help either.
	UpgradeHangs, UpgradeNeverReturns bool
	// UpgradeLosesConfig means that the upgraded system starts in maintenance mode.
	UpgradeLosesConfig bool
	// HalfOpen means that connections that are open at a reset stay open until the power ends, but
	// transfer nothing, as after a kexec (siderolabs/talos#14242).
	HalfOpen bool
}
