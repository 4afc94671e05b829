package fleet

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"google.golang.org/grpc"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/talosnet"
	"github.com/talos-provision/provision/e2e/loopback"
)

// watcher notes whether a text was written to it.
type watcher struct {
	text string
	seen atomic.Bool
}

func (w *watcher) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte(w.text)) {
		w.seen.Store(true)
	}
	return len(line), nil
}

func TestANodeMovesFromItsLeaseToItsConfigAndInstallsOnlyWithARoute(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		card, route, logged string
		installs, answers   bool
	}{
		"the card with the cable":  {card: "eno2", route: "0.0.0.0/0", installs: true, answers: true},
		"no default route":         {card: "eno2", route: "192.0.2.0/24", logged: talosnet.ErrNoRoute.Error(), answers: true},
		"the card without a cable": {card: "eno1", route: "0.0.0.0/0", logged: talosnet.ErrNoRoute.Error()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			log := &watcher{text: tt.logged}
			f := startFleet(t, Config{
				Clusters: []Cluster{{Name: "a", ControlPlanes: 1}}, MachineConfigs: true, Network: loopback.Reserve(t, 100, 249),
				Adjust: func(m *Machine) { m.SetCards(Card{Name: "eno1", NoCable: true}, Card{Name: "eno2"}) },
				Log:    slog.New(slog.NewTextHandler(log, nil)),
			})
			serveBoot(t, f) // its ip= names eth0, which this machine lacks
			m := f.Machines()[0]
			if err := m.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
				t.Fatal(err)
			}
			eventually(t, "maintenance mode", func() bool { return m.truth().Up != "" })
			c, err := client.New(t.Context(), client.WithEndpoints(m.Boots()[0].Leased.String()),
				client.WithTLSConfig(&tls.Config{InsecureSkipVerify: true}), client.WithGRPCDialOptions(grpc.WithNoProxy()))
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = c.Close() }()
			config := strings.NewReplacer("interface: eth0", "interface: "+tt.card, "0.0.0.0/0", tt.route).Replace(string(f.installed(t, m).MachineConfig))
			if _, err := c.ApplyConfiguration(t.Context(), &machine.ApplyConfigurationRequest{Data: []byte(config)}); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the installation ends", func() bool { return m.Disk.State().Installed() || !tt.installs && log.seen.Load() })
			if got := m.Disk.State().Installed(); got != tt.installs {
				t.Errorf("installed: %t, want %t", got, tt.installs)
			}
			want := map[bool]string{true: m.IP.String() + ":50000"}[tt.answers]
			eventually(t, "the node's address is "+want, func() bool { return m.truth().Address == want })
		})
	}
}

func TestAnInstalledNodeHasEth0OnlyIfItsImageSaysSo(t *testing.T) {
	t.Parallel()
	f := startFleet(t, Config{
		Clusters: []Cluster{{Name: "a", ControlPlanes: 2}}, MachineConfigs: true, Installed: true, Network: loopback.Reserve(t, 100, 249),
		Adjust: func(m *Machine) {
			m.SetCards(Card{Name: "eno1"})
			m.lease.address = m.fleet.address(leaseOffset + m.index)
			m.SchematicArgs = []string{"net.ifnames=0", ""}[m.index]
		},
	})
	for i, want := range []string{f.machines[0].IP.String(), f.address(leaseOffset + 1).String()} {
		eventually(t, "a node answers at "+want, func() bool { return f.machines[i].truth().Address == want+":50000" })
	}
}
