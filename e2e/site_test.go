// Package e2e_test boots real firmware: OVMF and SeaBIOS machines in QEMU. A Redfish service
// switches them, and the real program provisions them with real packets.
package e2e_test

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/undertest"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/qemu"
	"github.com/talos-provision/provision/e2e/qemu/image"
)

const (
	schematic    = "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba"
	talosVersion = "v1.13.9"          // the version that the guest emulates
	bmcPassword  = "e2e-bmc-password" //nolint:gosec // it opens only emulated BMCs in a namespace
	// The boot network is untagged, because PXE needs this. Talos may use a tagged VLAN on the same
	// cable.
	bootNetwork = "10.90.0.1/24"
	vlanNetwork = "10.99.0.1/24"
	vlanID      = 1234
)

// built contains what all tests share: the guest's image and the program.
type built struct {
	image   image.Image
	binary  string
	ipxeDir string
}

var build = sync.OnceValues(func() (built, error) {
	options := image.FromEnvironment(os.Getenv)
	if err := options.Missing(); err != nil {
		return built{}, err
	}
	dir, err := os.MkdirTemp("", "provision-e2e-")
	if err != nil {
		return built{}, err
	}
	guest, err := image.Build(context.Background(), dir, options)
	if err != nil {
		return built{}, err
	}
	binary, err := undertest.BuildProgram("provision")
	return built{image: guest, binary: binary, ipxeDir: options.IPXEDir()}, err
})

// server is a machine of a site with its BMC.
type server struct {
	*qemu.Machine
	BMC *redfishtest.Service
}

// site is a provisioning network with servers.
type site struct {
	t       *testing.T
	built   built
	dir     string
	network *qemu.Network
	servers map[string]server
	version string // of the Talos that boots
}

// newSite creates an empty provisioning network with a local Image Factory.
func newSite(t *testing.T) *site {
	t.Helper()
	b := needQEMU(t)
	network, err := qemu.NewNetwork(t.Context(), qemu.NetworkConfig{
		Addresses: []netip.Prefix{netip.MustParsePrefix(bootNetwork)},
		VLANs:     []qemu.VLAN{{ID: vlanID, Address: netip.MustParsePrefix(vlanNetwork)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t, built: b, dir: t.TempDir(), network: network, servers: map[string]server{}, version: bootedVersion(b)}
	t.Cleanup(func() {
		if err := network.Close(); err != nil {
			t.Error(err)
		}
	})
	s.startFactory()
	s.write("provision.yaml", s.provisionYAML())
	s.write("bmc-password", bmcPassword+"\n")
	s.write("nodes/_defaults.yaml", s.defaultsYAML())
	return s
}

func (s *site) startFactory() {
	s.t.Helper()
	listener, err := s.network.Listen(s.t.Context(), "tcp", "10.90.0.1:8090")
	if err != nil {
		s.t.Fatal(err)
	}
	mux := http.NewServeMux()
	for name, path := range map[string]string{image.KernelName: s.built.image.Kernel, image.InitramfsName: s.built.image.Initramfs} {
		mux.HandleFunc("GET /image/"+schematic+"/"+s.version+"/"+name, func(w http.ResponseWriter, r *http.Request) {
			http.ServeFile(w, r, path)
		})
	}
	factory := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = factory.Serve(listener) }()
	s.t.Cleanup(func() { _ = factory.Close() })
}

// add creates a machine that is off, with a BMC and an inventory file.
func (s *site) add(config qemu.Config, nodeYAML string) {
	s.t.Helper()
	var bmc *redfishtest.Service // it is created before the machine runs
	config.WarmReset = func() redfishtest.Boot { return bmc.WarmReset() }
	machine := s.newBoard(&config)
	bmc = s.addBMC(config, machine, nodeYAML)
	s.servers[config.Name] = server{machine, bmc}
}

// newBoard completes the configuration of the next machine, and creates that.
func (s *site) newBoard(config *qemu.Config) *qemu.Machine {
	s.t.Helper()
	config.Dir = filepath.Join(s.dir, "machines", config.Name)
	config.MAC = fmt.Sprintf("52:54:00:00:00:%02x", len(s.servers)+1)
	config.Manufacturer, config.Product = "Supermicro", "SYS-E2E"
	s.fitTalos(config)
	if err := os.MkdirAll(config.Dir, 0o750); err != nil {
		s.t.Fatal(err)
	}
	return newMachine(s.t, s.network, *config)
}

// addSilent adds a node whose machine never does anything, so a run waits for it.
func (s *site) addSilent(config qemu.Config, nodeYAML string) {
	s.t.Helper()
	s.servers[config.Name] = server{nil, s.addBMC(config, nil, nodeYAML)}
}

// addBMC starts a machine's BMC and writes its inventory file.
func (s *site) addBMC(config qemu.Config, machine redfishtest.Machine, nodeYAML string) *redfishtest.Service {
	s.t.Helper()
	service := newBMC(config, machine)
	if err := s.network.Do(func() error { return service.Start(fmt.Sprintf("10.90.0.1:%d", 8441+len(s.servers))) }); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(service.Close)
	certificate := s.write(config.Name+".pem", string(service.CertificatePEM()))
	s.write("nodes/metal/"+config.Name+".yaml", nodeYAML+fmt.Sprintf("\nbmc:\n  address: %s\n  username: provisioner\n  passwordFile: %s/bmc-password\n  caFile: %s\n", service.URL(), s.dir, certificate))
	return service
}

func (s *site) write(name, text string) string {
	s.t.Helper()
	path := filepath.Join(s.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o750); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

func (s *site) defaultsYAML() string {
	return fmt.Sprintf(`schematicID: %s
talosVersion: %s
kernelArgs: talos.platform=metal console=ttyS0 slab_nomerge pti=on net.ifnames=0 panic=0 no_timer_check
dns0: 1.1.1.1
dns1: 8.8.8.8
ntp: 10.90.0.1
netmask: 255.255.255.0
interface: eth0
install: false
`, schematic, s.version)
}

func (s *site) provisionYAML() string {
	return fmt.Sprintf(`inventory: %[1]s/nodes
state: %[1]s/state
network: {interface: br0, address: 10.90.0.1}
dhcp:
  subnets:
  - {cidr: 10.90.0.0/24, range: 10.90.0.100-10.90.0.150, gateway: 10.90.0.1, lease: 1h}
ipxeDir: %[2]s
assets: {factory: "http://10.90.0.1:8090", cache: %[1]s/cache}
power: {parallel: 8, window: 1s, jitter: 100ms}
budgets: {attempts: 1, minRebootInterval: 1s, bootTimeout: %[3]s}
`, s.dir, s.built.ipxeDir, s.bootTimeout())
}

// needQEMU returns the guest and the program, if this host can run them.
func needQEMU(t *testing.T) built {
	t.Helper()
	needs.E2E(t, "boots machines in QEMU")
	if err := qemu.Missing(); err != nil {
		needs.Lacking(t, "%v", err)
	}
	b, err := build()
	if err != nil {
		needs.Lacking(t, "%v", err)
	}
	return b
}

// newMachine creates a machine whose console is shown if the test fails.
func newMachine(t *testing.T, network *qemu.Network, config qemu.Config) *qemu.Machine {
	t.Helper()
	machine, err := qemu.NewMachine(t.Context(), network, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("serial console of %s:\n%s", config.Name, tail(machine.SerialHistory(), 60))
		}
		if err := machine.Close(); err != nil {
			t.Error(err)
		}
	})
	return machine
}

func newBMC(config qemu.Config, machine redfishtest.Machine) *redfishtest.Service {
	macs := []string{config.MAC}
	if config.UnpluggedMAC != "" {
		macs = []string{config.UnpluggedMAC, config.MAC}
	}
	mode := map[qemu.Firmware]string{qemu.BIOS: "Legacy"}[config.Firmware]
	return redfishtest.New(redfishtest.Config{
		Profile: redfishtest.Supermicro(), Machine: machine, Username: "provisioner", Password: bmcPassword, BootMode: mode,
		Serial: config.Serial, BoardSerial: config.BoardSerial, ChassisSerial: config.ChassisSerial,
		UUID: config.UUID, Model: config.Product, MACs: macs, PowerLag: 200 * time.Millisecond,
	})
}
