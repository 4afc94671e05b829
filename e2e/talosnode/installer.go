package talosnode

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/internal/clock"
)

// upgradeFallback is the META tag with the boot slot to return to.
const upgradeFallback = 6

// oldestHosts maps the minor version of a Talos 1 installer to the oldest minor version that it
// replaces. An installer also replaces one newer minor version. The row of 1.16 continues the others.
var oldestHosts = map[int]int{8: 5, 9: 8, 10: 8, 11: 9, 12: 10, 13: 11, 14: 12, 15: 13, 16: 14}

// preflight returns the error with which the installer refuses before it writes anything. The texts
// are its own (Talos: cmd/installer/pkg/install/preflight.go).
func preflight(installer, host string) error {
	target, err := minorOf(installer)
	if err != nil {
		return err
	}
	from, err := minorOf(host)
	if err != nil {
		return err
	}
	oldest, known := oldestHosts[target]
	installer, host = strings.TrimPrefix(installer, "v"), strings.TrimPrefix(host, "v")
	switch {
	case !known:
		return fmt.Errorf("pre-flight checks failed: upgrades to version %s are not supported", installer)
	case from < oldest:
		return fmt.Errorf("pre-flight checks failed: host version %s is too old to upgrade to Talos %s", host, installer)
	case from >= target+2:
		return fmt.Errorf("pre-flight checks failed: host version %s is too new to downgrade to Talos %s", host, installer)
	}
	return nil
}

// runInstaller does what the installer image does during an upgrade: it writes the other boot slot,
// with extra on GRUB's command line. If it fails, the reason is the last line of its output. Only
// the end of the boot stops it.
func (s *system) runInstaller(image string, extra []string, say func(string)) (code int32, err error) {
	cfg := &s.node.cfg
	version, schematic := installerImage(image, s.version, s.schematic)
	say("running pre-flight checks\n")
	say("host Talos version: " + s.version + "\n")
	if refused := preflight(version, s.version); refused != nil {
		say(refused.Error() + "\n")
		return 1, nil //nolint:nilerr // the exit code reports it
	}
	say("all pre-flight checks successful\n")
	if cfg.RunInstaller != nil {
		if err := cfg.RunInstaller(s.life); err != nil {
			return 0, err
		}
	}
	if err := clock.Sleep(s.life, cfg.InstallTime); err != nil {
		return 0, err
	}
	if code := cfg.Faults.UpgradeExitCode; code != 0 {
		say("Error: failed to install: no space left on device\n")
		return code, nil
	}
	s.mu.Lock()
	withoutImageArgs := cfg.dropsImageArgs(s.active())
	s.mu.Unlock()
	err = cfg.Disk.Update(func(d *DiskState) {
		d.writeSlot(version, schematic, cfg.GRUB)
		d.Cmdline = installedCmdline(version, extra)
		d.WithoutImageArgs = withoutImageArgs
	})
	if err != nil {
		return 0, status.Errorf(codes.Internal, "upgrade failed: %v", err)
	}
	say(fmt.Sprintf("installation of %s complete\n", version))
	return 0, nil
}

// extraArgs returns the kernel arguments of machine.install. Only GRUB uses them: an image for
// systemd-boot has its own command line.
func (s *system) extraArgs() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.node.cfg.GRUB || s.active() == nil {
		return nil
	}
	return s.active().Machine().Install().ExtraKernelArgs()
}

// registryHas returns the error of a registry that does not have the image, for example because the
// tag is not a published version.
func (s *system) registryHas(image string) error {
	if err := cmp.Or(s.node.currentNetwork().PullError, mirrorError(s.active(), image)); err != nil {
		return fmt.Errorf("failed to pull image %q: %w", image, err)
	}
	name, _, _ := strings.Cut(image, "@")
	_, tag, tagged := strings.Cut(name[strings.LastIndex(name, "/")+1:], ":")
	_, err := minorOf(tag)
	all := len(s.node.cfg.Releases) == 0 || !strings.Contains(image, "installer") // Kubernetes has versions of its own
	published := !tagged || err == nil && (all || slices.Contains(s.node.cfg.Releases, tag))
	if _, schematic := installerImage(image, "", ""); schematic != "" && s.node.cfg.HasSchematic != nil {
		published = published && s.node.cfg.HasSchematic(schematic)
	}
	if published && !s.node.cfg.Faults.PullFails {
		return nil
	}
	return fmt.Errorf("failed to pull image %[1]q: failed to resolve reference %[1]q: %[1]s: not found", image)
}

// refusesConfig reports whether this version rejects the config on the disk and boots without it.
// From 1.13.4 on it does not accept extraKernelArgs together with grubUseUKICmdline.
func (s *system) refusesConfig() bool {
	if s.active() == nil {
		return false
	}
	minor, err := minorOf(s.version)
	patch, _ := strconv.Atoi(strings.TrimLeft(s.version[strings.LastIndex(s.version, ".")+1:], "v"))
	install := s.active().Machine().Install()
	return err == nil && (minor > 13 || minor == 13 && patch >= 4) && len(install.ExtraKernelArgs()) > 0 && install.GrubUseUKICmdline()
}
