// Command guest is the init of the virtual machines that replace Talos nodes. It takes its address
// from the kernel command line, as Talos does, or from the machine config on its disk. It serves
// the Talos API and installs itself. Package image packs it into an initramfs.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// defaultVersion is the emulated Talos version if neither talos.e2e.version= nor the file /version
// in the initramfs names one.
const defaultVersion = "v1.13.9"

func main() {
	if os.Getpid() != 1 {
		fmt.Fprintln(os.Stderr, "guest: this is the init of a test machine and runs as process 1 only")
		os.Exit(2)
	}
	out := console()
	defer powerOff()
	defer func() {
		// When process 1 dies, the kernel panics, which hides the reason.
		if reason := recover(); reason != nil {
			say(out, "FATAL: %v", reason)
		}
	}()
	if err := run(context.Background(), out); err != nil {
		say(out, "FATAL: %v", err)
	}
}

// run starts the machine. It returns only with an error.
func run(ctx context.Context, out io.Writer) error {
	if err := mountAll(); err != nil {
		return err
	}
	data, err := os.ReadFile("/proc/cmdline")
	if err != nil {
		return fmt.Errorf("reading the kernel command line: %w", err)
	}
	args := cmdline(strings.Fields(string(data)))
	say(out, "kernel command line: %s", strings.TrimSpace(string(data)))
	if err := loadModules("/lib/modules"); err != nil {
		return err
	}
	log := func(format string, a ...any) { say(out, format, a...) }
	disk, err := openDisk(args, log)
	if err != nil {
		return err
	}
	cards := &network{cmdline: string(data), log: log}
	if err := cards.findCards(ctx); err != nil {
		return err
	}
	if err := serve(ctx, args, disk, out, cards); err != nil {
		return err
	}
	reap()
	return nil
}

// fromDiskArg is only in the kernel command line of an installed system.
const fromDiskArg = "talos.e2e.boot"

// readyTime is how long etcd and the kubelet each take to start.
const readyTime = 300 * time.Millisecond

// serve starts the emulated Talos node with the values of this machine's SMBIOS and the content of
// its disk.
func serve(ctx context.Context, args cmdline, disk *talosnode.Disk, out io.Writer, cards *network) error {
	devices, err := describeDevices()
	if err != nil {
		return err
	}
	node := talosnode.Config{
		Version:      args.first("talos.e2e.version", cmp.Or(sysfs("/", "version"), defaultVersion)),
		UUID:         dmi("product_uuid"),
		Serial:       dmi("product_serial"),
		Manufacturer: dmi("sys_vendor"),
		Product:      dmi("product_name"),
		Connect:      cards.connect,
		Devices:      devices,
		Cmdline:      strings.Join(args, " "),
		Disk:         disk,
		FromDisk:     args.first(fromDiskArg, "") == "disk",
		ReadyTime:    readyTime,
		Reboot:       func() { restart(out) },
		PowerOff:     powerOff,
		Log:          slog.New(slog.NewTextHandler(out, nil)),
	}
	source, mode := "the network", "maintenance"
	if node.FromDisk {
		node.Version, source = disk.State().Version, "the disk"
	}
	started, err := talosnode.Start(ctx, node)
	if err != nil {
		return fmt.Errorf("starting the maintenance API: %w", err)
	}
	if started.Serving() == "" { // its command line made it wipe itself, and it resets
		return nil
	}
	if disk.State().Configured() {
		mode = "configured"
	}
	say(out, "%s API of Talos %s listens at %s, UUID %s, booted from %s", mode, node.Version, started.Addr(), node.UUID, source)
	return nil
}

// say prints one line of progress, with a prefix that tests look for.
func say(out io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintf(out, "guest: "+format+"\r\n", args...)
}

// reap waits for orphaned processes, as every process 1 must.
func reap() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGCHLD)
	for range signals {
		for {
			if pid, err := unix.Wait4(-1, nil, unix.WNOHANG, nil); pid <= 0 || err != nil {
				break
			}
		}
	}
}

// restart does a warm reset.
func restart(out io.Writer) {
	say(out, "resets itself")
	unix.Sync()
	if err := unix.Reboot(unix.LINUX_REBOOT_CMD_RESTART); err != nil {
		say(out, "FATAL: the reset: %v", err)
	}
}

// powerOff switches the machine off. A machine that failed must be off, not hang.
func powerOff() {
	unix.Sync()
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
}
