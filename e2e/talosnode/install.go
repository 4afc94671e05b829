package talosnode

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/imager/quirks"
	"github.com/siderolabs/talos/pkg/machinery/kernel"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"

	"github.com/talos-provision/provision/internal/clock"
)

// installRetry is how long Talos waits before it retries an installation.
const installRetry = 35 * time.Second

// install installs the system after a config was accepted, and reports its progress to tell. It
// returns whether the node continues, and whether it does so after a reset. The disk changes only
// when everything has been written.
func (n *Node) install(how ending, tell func(runtime.UnattendedInstallPhase, error)) (goesOn, reset bool) {
	if n.cfg.Disk.State().Installed() {
		// Only STATE was missing. Nothing is installed, and the booted version continues.
		err := n.cfg.Disk.Update(func(s *DiskState) { s.MachineConfig = how.data })
		return err == nil, false
	}
	for {
		tell(runtime.UnattendedInstallPhaseInstalling, nil)
		err := n.installOnce(how)
		if err == nil {
			tell(runtime.UnattendedInstallPhaseWaitingForReboot, nil)
			return true, instructionsOf(how.config).reboots
		}
		tell(runtime.UnattendedInstallPhaseFailed, err)
		n.log.Warn("emulated Talos node fails to install and tries again", "address", n.cfg.Address, "error", err)
		if clock.Sleep(n.life, installRetry) != nil {
			return false, false
		}
	}
}

// instructions are the installation settings of a config, in either format.
type instructions struct {
	image     string
	disk      string
	match     *cel.Expression // if it is nil, disk is the path
	extraArgs []string
	reboots   bool
}

func instructionsOf(cfg config.Provider) instructions {
	if document := cfg.UnattendedInstallConfig(); document != nil {
		match, reboots := document.VolumeSelector(), document.InstallerImage() != ""
		if said := document.RebootAfterInstall(); said != nil {
			reboots = *said
		}
		return instructions{image: document.InstallerImage(), match: &match, reboots: reboots}
	}
	install := cfg.Machine().Install()
	match, _ := install.DiskMatchExpression() // it was checked when the config was accepted
	return instructions{image: install.Image(), disk: install.Disk(), match: match, extraArgs: install.ExtraKernelArgs(), reboots: true}
}

func (n *Node) installOnce(how ending) error {
	install := instructionsOf(how.config)
	if n.cfg.Faults.PullFails {
		return fmt.Errorf("pulling the installer image %q: no such host", install.image)
	}
	if err := n.network.PullError; err != nil {
		return fmt.Errorf("pulling the installer image %q: %w", install.image, err)
	}
	if err := how.system.registryHas(install.image); err != nil && len(n.cfg.Releases) > 0 {
		return err
	}
	devices, err := n.assemble(how.system.devices, how.config)
	if err != nil {
		return err
	}
	device, err := how.system.installDevice(install, devices)
	if err != nil {
		return err
	}
	if line := n.cfg.Faults.InstallerError; line != "" {
		return &installerError{line}
	}
	if how.system.findHolder(device) != "" { // Linux 6.1 lets it write the partition table of an active mirror's member, and no more
		err := n.destroy(WipeByInstaller, func(s *DiskState) []Partition {
			return slices.DeleteFunc(s.Partitions(), func(p Partition) bool { return p.Disk != device })
		})
		return errors.Join(err, &installerError{"mkfs.vfat: unable to open " + Partition{Disk: device, Number: 1}.Device() + ": Device or resource busy"})
	}
	if err := clock.Sleep(n.life, n.cfg.InstallTime); err != nil {
		return err
	}
	version, schematic := installerImage(install.image, how.system.version, how.system.schematic)
	if n.cfg.Faults.InstalledVersion != "" {
		version = n.cfg.Faults.InstalledVersion
	}
	if !n.cfg.GRUB && quirks.New(version).UseSDBootForUEFI() {
		install.extraArgs = nil // an image for systemd-boot has its own command line
	}
	// The installer replaces whatever is on its disk (Talos: cmd/installer/pkg/install/install.go, with Force).
	return n.destroy(WipeByInstaller, func(s *DiskState) []Partition {
		lost := s.drop(func(p Partition) bool { return p.Disk == device })
		*s = DiskState{
			Device: device, Version: version, Schematic: schematic, MachineConfig: how.data, Meta: s.Meta, Volume: newUUID(),
			Cmdline: installedCmdline(version, install.extraArgs), Others: s.Others, Remnants: s.Remnants, EtcdMember: s.EtcdMember,
			WithoutImageArgs: n.cfg.dropsImageArgs(how.config), LacksImages: true,
		}
		s.Provision(devices, how.config)
		return lost
	})
}

// installDevice returns the disk to install to: the first that the selector matches, or the named
// one.
func (s *system) installDevice(install instructions, devices []Device) (string, error) {
	if install.match != nil {
		matched, err := s.matchDisks(install.match)
		if err != nil {
			return "", err
		}
		for _, d := range devices { // an array may have been created just now
			if d.members != nil && d.matches(*install.match) {
				matched = append(matched, d.Path)
			}
		}
		if len(matched) == 0 {
			return "", fmt.Errorf("no disks matched the expression: %s", install.match)
		}
		return matched[0], nil
	}
	for _, d := range s.devices {
		if d.answersTo(install.disk) {
			return d.Path, nil
		}
	}
	return "", fmt.Errorf("lstat %s: no such file or directory", install.disk)
}

// installerImage reads version and schematic from the name of an installer image such as
// factory.talos.dev/metal-installer/<schematic>:v1.13.9. What the name does not contain is taken
// from the running system.
func installerImage(image, version, schematic string) (installedVersion, installedSchematic string) {
	image, _, _ = strings.Cut(image, "@")
	slash := strings.LastIndex(image, "/")
	name, tag, tagged := strings.Cut(image[slash+1:], ":")
	if _, err := minorOf(tag); tagged && err == nil {
		version = tag
	}
	switch {
	case len(name) == schematicLength && strings.Trim(name, "0123456789abcdef") == "":
		schematic = name
	case image != "":
		schematic = "" // an image that is not from a factory has no schematic
	}
	return version, schematic
}

// schematicLength is the length of a SHA-256 in hex.
const schematicLength = 64

// installedCmdline returns the kernel command line of an installed system.
func installedCmdline(version string, extra []string) string {
	line := append([]string{"talos.platform=metal"}, kernel.DefaultArgs(quirks.New(version))...)
	return strings.Join(append(line, extra...), " ")
}
