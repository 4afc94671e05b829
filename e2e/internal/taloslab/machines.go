package taloslab

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// BMCPassword opens the BMCs. Those of the first rack are in 10.99.0.0/28.
const BMCPassword = "lab-bmc-password" //nolint:gosec // opens only emulated BMCs in the lab

// Rack is a fleet of emulated machines whose kernel is real Talos, behind the proxy.
type Rack struct {
	*fleet.Fleet
	// Nodes are in the order of the machines.
	Nodes []*Node

	stop func()
}

// StartRack starts the BMCs of machines that are off and empty, and the Image Factory. A further rack
// has the same MACs and VIP, so the earlier one must be closed.
func (l *Lab) StartRack(machines int) *Rack {
	l.t.Helper()
	return l.startRack(machines, l.releases(), nil)
}

func (l *Lab) startRack(machines int, releases []string, bootFile func(version, name string) ([]byte, error)) *Rack {
	l.t.Helper()
	var r Rack
	var err error
	r.Fleet, err = fleet.Start(l.t.Context(), fleet.Config{
		Dir: scratch + "/fleet", Nodes: machines, Network: netip.MustParsePrefix(router + "/24").Masked(), Releases: releases,
		Rack: &fleet.Rack{Bridge: lab.Bridge, BMCs: netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 99, byte(len(l.nodes))}), 28), BootFile: bootFile},
		Log:  slog.New(slog.NewTextHandler(l.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		Adjust: func(m *fleet.Machine) {
			mac, err := net.ParseMAC(m.Hardware.MACs[0])
			l.check(err)
			n := l.newNode(m.Name, mac)
			r.Nodes = append(r.Nodes, n)
			m.Password = BMCPassword
			m.OS = func(ctx context.Context, booted fleet.Booted) bool {
				reboot, err := n.runOn(ctx, m, booted)
				if err != nil {
					l.t.Errorf("running Talos on %s: %v", n.Name, err)
				}
				return reboot && err == nil
			}
		},
	})
	l.check(err)
	r.stop = sync.OnceFunc(func() {
		_ = r.Close()
		for _, n := range r.Nodes {
			_ = n.wipe() // the disks are in memory
		}
	})
	l.t.Cleanup(r.stop)
	factory, err := url.Parse(r.FactoryURL())
	l.check(err)
	if l.factory.Swap(factory) == nil {
		l.ServeInternet(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(l.factory.Load()) }})
	}
	return &r
}

// runOn is one boot of a machine.
func (n *Node) runOn(ctx context.Context, m *fleet.Machine, booted fleet.Booted) (reboot bool, err error) {
	h := &hardware{Hardware: m.Hardware, fromDisk: booted.Source == "disk", config: n.Config}
	h.setNextBoot = func(version string) error {
		return m.Disk.Update(func(d *talosnode.DiskState) { d.Version = version })
	}
	// Only a config may give the node its name.
	b := boot{hostname: fmt.Sprintf("talos-%d", n.number), cmdline: booted.Cmdline, schematic: booted.Schematic(), hardware: h}
	switch {
	case h.fromDisk:
		b.schematic = m.Disk.State().Schematic
		b.upgraded = m.Disk.State().Version != n.lab.Talos
		if n.Config() == nil {
			b.address = n.Address // as if DHCP had a reservation
		}
	case booted.Version != n.lab.Talos:
		return false, fmt.Errorf("it has booted Talos %s, and the lab boots only %s from the network", booted.Version, n.lab.Talos)
	case slices.Contains(strings.Fields(booted.Cmdline), constants.KernelParamWipe+"=system"):
		// Container mode lacks the phase wipeDisks, which ends with a reboot (v1alpha1_sequencer.go).
		return true, errors.Join(n.wipe(), m.Disk.Wipe())
	case n.Config() != nil && slices.Contains(strings.Fields(booted.Cmdline), constants.KernelParamHaltIfInstalled+"=1"):
		<-ctx.Done() // it lacks the phase haltIfInstalled too
		return false, nil
	case !strings.Contains(" "+booted.Cmdline, " ip="):
		b.address = booted.Leased
		// The emulated firmware has used the lease with the bridge's MAC.
		if err := n.lab.forgetMAC(b.address); err != nil {
			return false, err
		}
	}
	reboot, err = n.run(ctx, b)
	if n.lab.t.Context().Err() == nil { // the firmware may get the same address at the next boot
		err = errors.Join(err, n.lab.forgetMAC(n.Address))
	}
	switch {
	case h.wipe.Load():
		err = errors.Join(err, n.wipe(), m.Disk.Wipe())
	case h.wipeEphemeral.Load():
		err = errors.Join(err, n.WipeEphemeral())
	case h.installed.Load():
		err = errors.Join(err, n.lab.writeImage(m, b.schematic))
	}
	return reboot || h.reboot.Load(), err
}

// forgetMAC removes an address from the host's ARP cache.
func (l *Lab) forgetMAC(address netip.Addr) error {
	// The end of the test must not fail a call that has begun.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(l.t.Context()), time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, "ip", "-n", "host", "neighbour", "flush", "to", address.String()).CombinedOutput(); err != nil {
		return fmt.Errorf("flushing the host's ARP cache: %w: %s", err, out)
	}
	return nil
}

// writeImage makes the machine's firmware find Talos on the disk.
func (l *Lab) writeImage(m *fleet.Machine, schematic string) error {
	return m.Disk.Update(func(d *talosnode.DiskState) { d.Device, d.Version, d.Schematic = Disk, l.Talos, schematic })
}
