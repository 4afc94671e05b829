package contract

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/meta"
	"github.com/siderolabs/talos/pkg/machinery/resources/runtime"
)

// Machine is a running, ready worker with UEFI and systemd-boot, whose default entry is the one that runs. It may
// have a second UKI. The tests leave it wiped, in maintenance mode at the same address.
type Machine struct {
	// Talosconfig is the path of the administrator's.
	Talosconfig string
	Address     netip.Addr
	// Version is the one that runs, and OtherVersion another one that boots.
	Version, OtherVersion string
	// Installer returns the image reference of a version's installer.
	Installer func(version string) string
	// BrokenVersion installs, and fails to boot after META is loaded, so that Talos rolls back.
	BrokenVersion string
	// BootEntries returns the sorted file names in EFI/Linux of the ESP. There are none after a wipe.
	BootEntries func() ([]string, error)
	// BootFromNetwork power cycles the machine into a network boot of Version with further kernel arguments, and
	// returns at once. Later boots are network boots without them.
	BootFromNetwork func(args ...string)
	// Poll is the time between two looks.
	Poll time.Duration
}

// RunMachine runs the tests of the installer, the boot entries, the rollback and the wipe. A real boot takes minutes, so
// each test begins where the one before has ended, and the first failure ends them. They need four installations and
// three whole boots. Two more boots end before the API starts.
func RunMachine(t *testing.T, m Machine) {
	t.Helper()
	for _, test := range []struct {
		name string
		run  func(server)
	}{
		{"AnInstallerOutlivesItsClientAndOnlyTheDefaultEntryShowsIt", server.abandonedInstaller},
		{"ARollbackDiscardsAnInstallationThatHasNotBooted", server.rollBackPending},
		{"AVersionThatFailsToBootIsRolledBack", server.failedBoot},
		{"ASecondInstallerDeletesTheVersionThatRuns", server.repeatedInstaller},
		{"AWipeEmptiesTheDiskAndReboots", server.wipe},
	} {
		passed := t.Run(test.name, func(t *testing.T) {
			test.run(server{node{suite{t, Cluster{Talosconfig: m.Talosconfig, Poll: m.Poll}}, m.Address}, m})
		})
		if !passed {
			return
		}
	}
}

// server is one test on the machine.
type server struct {
	node
	machine Machine
}

func (s server) abandonedInstaller() {
	running, written := s.defaultEntry(), s.nextEntry(s.machine.OtherVersion)
	s.must("it has booted its default entry", s.hasBooted(running))
	sameBoot := s.rebooted(false)
	s.install(s.machine.OtherVersion, leaveAtFirstLine)
	s.awaitInstaller()
	// An upgrade relies on this order: when the lock is free, the variable is final.
	s.must("the new UKI is the default", s.hasDefault(written))
	s.eventually("the UKI that runs is the only other one", s.hasEntries(running, written))
	s.must("it has not rebooted", sameBoot)
	s.must("it reports the old entry", s.hasBooted(running))
	s.keeps("it does not report the upgrade tag", s.lacksUpgradeTag)
}

func (s server) rollBackPending() {
	entries, pending := s.entries(), s.defaultEntry()
	running := entries[slices.IndexFunc(entries, func(name string) bool { return name != pending })]
	rebooted := s.rebooted(true)
	s.must("roll back", s.call(func(ctx context.Context, c *client.Client) error { return c.Rollback(ctx) }))
	s.eventually("it has rebooted", rebooted)
	s.isBackAt(running)
	s.must("both UKIs are left", s.hasEntries(entries...))
}

func (s server) failedBoot() {
	running, broken := s.defaultEntry(), s.nextEntry(s.machine.BrokenVersion)
	s.install(s.machine.BrokenVersion, stayUntilExit)
	s.must("the new UKI is the default", s.hasDefault(broken))
	s.reboot()
	s.isBackAt(running)
	s.must("the broken UKI has replaced the unused one, and stays", s.hasEntries(running, broken))
}

func (s server) repeatedInstaller() {
	running, first := s.defaultEntry(), "Talos-"+s.machine.OtherVersion+".efi"
	s.install(s.machine.OtherVersion, stayUntilExit)
	s.eventually("the UKI that runs is kept", s.hasEntries(running, first))
	second := "Talos-" + s.machine.OtherVersion + "~1.efi"
	s.awaitInstaller()
	s.install(s.machine.OtherVersion, stayUntilExit)
	s.eventually("only the two new UKIs are left", s.hasEntries(first, second))
	s.must("the second one is the default", s.hasDefault(second))
	s.must("it reports the deleted entry", s.hasBooted(running))
}

func (s server) wipe() {
	s.machine.BootFromNetwork("talos.experimental.wipe=system")
	s.eventually("it is in maintenance mode", func(ctx context.Context) error {
		c, err := client.New(ctx, client.WithTLSConfig(&tls.Config{InsecureSkipVerify: true}), client.WithEndpoints(s.address.String()))
		if err != nil {
			return err
		}
		defer func() { _ = c.Close() }()
		status, err := safe.StateGetByID[*runtime.MachineStatus](ctx, c.State(), runtime.MachineStatusID)
		if err != nil {
			return err
		}
		cmdline, err := safe.StateGetByID[*runtime.KernelCmdline](ctx, c.State(), runtime.KernelCmdlineID)
		if err != nil {
			return err
		}
		if strings.Contains(cmdline.TypedSpec().Cmdline, "talos.experimental.wipe") {
			s.Fatal("the boot that has wiped the disk serves the API")
		}
		return expect(status.TypedSpec().Stage, runtime.MachineStageMaintenance, nil)
	})
	s.must("no UKI is left", s.hasEntries())
}

// isBackAt waits until the machine is ready with Version, from an entry that is the default again.
func (s server) isBackAt(entry string) {
	s.Helper()
	s.eventually("it is ready", s.ready)
	s.must("it runs the old version", s.call(func(ctx context.Context, c *client.Client) error {
		answer, err := c.Version(ctx)
		if err != nil {
			return err
		}
		return expect(answer.GetMessages()[0].GetVersion().GetTag(), s.machine.Version, nil)
	}))
	s.must("the old entry is the default", s.hasDefault(entry))
	s.must("it reports the old entry", s.hasBooted(entry))
	s.eventually("the upgrade tag is gone", s.lacksUpgradeTag)
}

func (s server) lacksUpgradeTag(ctx context.Context) error {
	tag, err := get[*runtime.MetaKey](ctx, s.node, runtime.MetaKeyTagToID(meta.Upgrade))
	switch {
	case err == nil:
		return fmt.Errorf("the tag is %q", tag.TypedSpec().Value)
	case state.IsNotFoundError(errors.Unwrap(err)):
		return nil
	}
	return err
}
