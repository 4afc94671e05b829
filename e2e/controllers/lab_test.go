package controllers_test

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/undertest"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/storetest"
	"github.com/talos-provision/provision/provisioner/api/client"
)

// lab is a state in etcd with the machines of one site.
type lab struct {
	t     *testing.T
	etcd  *storetest.Etcd
	at    string // etcd's host:port
	fleet *fleet.Fleet
	base  netip.Addr // the first address of the machines' network
	state *watch
	plan  []string     // the nodes of the runs, as cluster/name; nil means all
	hosts []netip.Addr // of the controllers, which all receive what machines broadcast
}

// Ports and addresses in the machines' network. controllers is the maximum number at a site, and
// their addresses begin at firstController.
const (
	dhcpPort        = 6767
	relayPort       = 6768
	fanOut          = 2 // the emulated relay sends to this address
	firstController = 5
	controllers     = 2
	otherRelay      = 7
)

const (
	// sessionTimeout is the time after which a BMC ends an unused session, such as those of a
	// controller that died.
	sessionTimeout = 4 * time.Second
	// patientFirmware makes the firmware request an address for 18 s, where real firmware does so
	// for a minute. This is longer than another controller needs to take over.
	patientFirmware = 0.3
)

// newLab starts etcd and a fleet.
func newLab(t *testing.T, config fleet.Config, options ...storetest.Option) *lab {
	t.Helper()
	at, etcd := storetest.StartEtcd(t, options...)
	l := &lab{t: t, etcd: etcd, at: at}
	l.state = newWatch(t, l.location())
	l.startFleet(config)
	return l
}

// beside adds another site that uses the same state.
func (l *lab) beside(config fleet.Config) *lab {
	l.t.Helper()
	other := &lab{t: l.t, etcd: l.etcd, at: l.at, state: l.state}
	other.startFleet(config)
	return other
}

func (l *lab) location() string { return "etcd://" + l.at + "/fleet" }

func (l *lab) startFleet(config fleet.Config) {
	t := l.t
	t.Helper()
	needs.Fleet(t)
	if _, err := undertest.BuildProgram("provision"); err != nil { // building takes time, and no machine should wait for it
		t.Fatal(err)
	}
	config.Dir = folder(t)
	config.SessionTimeout = sessionTimeout
	config.TimeScale = patientFirmware
	if !config.Network.IsValid() {
		config.Network = loopback.Reserve(t, 100, 249)
	}
	f, err := fleet.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	l.fleet, l.base = f, config.Network.Masked().Addr()
	for i := range controllers {
		l.hosts = append(l.hosts, l.address(firstController+i))
	}
	l.startFanOut()
}

// address returns the nth address of the machines' network.
func (l *lab) address(n int) netip.Addr {
	base := l.base.As4()
	return netip.AddrFrom4([4]byte{base[0], base[1], 0, byte(n)})
}

// startFanOut forwards the relay's packets to every controller, as a network segment does. The
// controllers answer to the relay.
func (l *lab) startFanOut() {
	l.t.Helper()
	conn, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(netip.AddrPortFrom(l.address(fanOut), dhcpPort)))
	if err != nil {
		l.t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		packet := make([]byte, 2048)
		for {
			n, err := conn.Read(packet)
			if err != nil {
				return // closed
			}
			for _, host := range l.hosts {
				_, _ = conn.WriteToUDPAddrPort(packet[:n], netip.AddrPortFrom(host, dhcpPort)) // it may be lost, as on a real network
			}
		}
	}()
	l.t.Cleanup(func() {
		_ = conn.Close()
		<-ended
	})
}

// controller returns the nth controller of the site, from 0, without starting it. The changes are
// applied to its provision.yaml.
func (l *lab) controller(n int, changes map[string]any) *controller {
	l.t.Helper()
	dir := folder(l.t)
	c := &controller{t: l.t, name: fmt.Sprintf("controller %d", n), config: filepath.Join(dir, "provision.yaml"), local: dir}
	text, err := os.ReadFile(l.fleet.ConfigFile())
	if err != nil {
		l.t.Fatal(err)
	}
	// Everything that belongs to this host has its own address and folder.
	moved := strings.ReplaceAll(string(text), l.address(fanOut).String()+"\n", l.hosts[n].String()+"\n")
	moved = strings.ReplaceAll(moved, l.address(fanOut).String()+":", l.hosts[n].String()+":")
	config := map[string]any{}
	if err := yaml.Unmarshal([]byte(moved), &config); err != nil {
		l.t.Fatal(err)
	}
	config["state"], config["local"] = l.location(), dir
	config["assets"].(map[string]any)["cache"] = filepath.Join(dir, "cache")
	maps.Copy(config, changes)
	written, err := yaml.Marshal(config)
	if err != nil {
		l.t.Fatal(err)
	}
	if err := os.WriteFile(c.config, written, 0o600); err != nil {
		l.t.Fatal(err)
	}
	if c.admin, err = client.New(client.Endpoint{Socket: filepath.Join(dir, "run.sock")}); err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() {
		c.kill()
		c.admin.Close()
		if l.t.Failed() {
			l.t.Logf("%s wrote:\n%s", c.name, tail(c.log()))
		}
	})
	return c
}

// tail returns the end of a text.
func tail(text string) string {
	const most = 12_000
	if len(text) > most {
		return "...\n" + text[len(text)-most:]
	}
	return text
}

// pair starts two controllers, and returns the leader and the one on standby.
func (l *lab) pair() (leader, standby *controller) {
	l.t.Helper()
	leader, standby = l.controller(0, nil), l.controller(1, nil)
	leader.start()
	leader.awaitLead()
	standby.start()
	standby.awaitStandby()
	return leader, standby
}
