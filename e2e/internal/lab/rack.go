package lab

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"strings"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// StartEmulatedRack starts four servers that are off, and the Image Factory. Each has these NICs, a USB
// stick, a disk for data and one to boot from. It fills in config, which must have a Rack.
func (l *Lab) StartEmulatedRack(config fleet.Config, password string, cards ...fleet.Card) *fleet.Fleet {
	l.t.Helper()
	config.Dir, config.Nodes, config.Network = l.t.TempDir(), cmp.Or(config.Nodes, 4), netip.MustParsePrefix("10.40.0.0/24")
	config.Rack.Bridge, config.Rack.BMCs = Bridge, netip.MustParsePrefix("10.99.0.0/28")
	config.Nameservers = []netip.Addr{netip.MustParseAddr(Nameserver)}
	config.Log = slog.New(slog.NewTextHandler(l.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	adjust := config.Adjust
	config.Adjust = func(m *fleet.Machine) {
		m.Password = password
		m.SetCards(cards...)
		m.Devices = []talosnode.Device{
			{Path: "/dev/sda", Size: 32e9, Model: "Stick", Transport: "usb"},
			{Path: "/dev/sdb", Size: 8e12, Model: "Data", Transport: "sata", Rotational: true},
			{Path: "/dev/nvme0n1", Size: 480e9, Model: "Boot", Transport: "nvme"},
		}
		for i := range m.Devices {
			d := &m.Devices[i]
			d.Serial = fmt.Sprintf("%s%d", m.Hardware.BoardSerial, i)
			d.Symlinks = []string{fmt.Sprintf("/dev/disk/by-id/%s-%s_%s", strings.TrimPrefix(d.Transport, "s"), d.Model, d.Serial)}
		}
		if adjust != nil {
			adjust(m)
		}
	}
	f, err := fleet.Start(l.t.Context(), config)
	l.check(err)
	l.t.Cleanup(func() { _ = f.Close() })
	factory, err := url.Parse(f.FactoryURL())
	l.check(err)
	l.ServeInternet(httputil.NewSingleHostReverseProxy(factory))
	return f
}
