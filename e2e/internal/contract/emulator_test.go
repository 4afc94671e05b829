package contract_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/contract"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestTheEmulatorKeepsTheContractOfTalos(t *testing.T) {
	t.Parallel()
	forEachVersion(t, func(t *testing.T, version string) { contract.Run(t, emulate(t, version, false)) })
}

func TestTheEmulatorKeepsTheContractWithARealKubernetesAPI(t *testing.T) {
	t.Parallel()
	kubeapi.Need(t)
	forEachVersion(t, func(t *testing.T, version string) { contract.Run(t, emulate(t, version, true)) })
}

// These are the versions that e2e/cluster runs for real.
const (
	legacy   = "v1.13.9"
	previous = "v1.14.1"
	current  = "v1.15.0"
)

func forEachVersion(t *testing.T, test func(t *testing.T, version string)) {
	t.Helper()
	for _, version := range []string{legacy, previous, current} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			test(t, version)
		})
	}
}

func TestTheEmulatorKeepsTheContractOfAMachine(t *testing.T) {
	t.Parallel()
	forEachVersion(t, runMachine)
}

func runMachine(t *testing.T, version string) {
	t.Helper()
	const broken = "v1.14.3"
	dir := t.TempDir()
	f := startReady(t, fleet.Config{
		Dir: dir, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}}, TalosVersion: version,
		InstallTime: 200 * time.Millisecond, Adjust: func(m *fleet.Machine) { m.Faults.BrokenVersion = broken },
	})
	m := f.Machines()[1]
	contract.RunMachine(t, contract.Machine{
		Talosconfig: filepath.Join(dir, "configs", "prod", "talosconfig"), Address: m.IP,
		Version: version, OtherVersion: "v1.14.2", BrokenVersion: broken, Poll: 20 * time.Millisecond,
		Installer:   func(version string) string { return "registry.example/installer:" + version },
		BootEntries: func() ([]string, error) { return m.Disk.State().UKIs(), nil },
		BootFromNetwork: func(args ...string) {
			if err := m.PowerOff(t.Context()); err != nil {
				t.Error(err)
			}
			bootFromNetwork(t, m, version, args)
		},
	})
}

func TestTheEmulatorReportsUsedDisksAsTalosDoes(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := startReady(t, fleet.Config{Dir: dir, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1}}, TalosVersion: current, Adjust: func(m *fleet.Machine) {
		m.AddArray("rescue:0", "/dev/vdb", "/dev/vdc")
		m.Devices[1].Size, m.Devices[2].Size = contract.MemberSize, contract.MemberSize
		m.Devices = append(m.Devices, fleet.MultipathNVMe(0, "NVMe", "NVME-1", "1", contract.NVMeSize), fleet.USBDisk("sda", "Stick", contract.USBSize))
	}})
	access, err := talos.LoadAccess(filepath.Join(dir, "configs", "prod", "talosconfig"), "")
	if err != nil {
		t.Fatal(err)
	}
	usage, err := talos.Admin{Access: access}.DiskUsage(t.Context(), f.Machines()[0].IP.String())
	if err != nil {
		t.Fatal(err)
	}
	contract.CheckUsedDisks(t, usage, true)
}

// bootFromNetwork stands in for the firmware and the boot services, until the test ends.
func bootFromNetwork(t *testing.T, m *fleet.Machine, version string, args []string) {
	var power sync.WaitGroup
	t.Cleanup(power.Wait)
	power.Go(func() {
		for ; t.Context().Err() == nil; args = nil {
			ctx, reset := context.WithCancel(t.Context())
			node, err := talosnode.Start(t.Context(), talosnode.Config{
				Address: m.IP.String(), Version: version, Disk: m.Disk, Cmdline: "talos.platform=metal " + strings.Join(args, " "), Reboot: reset,
			})
			if err != nil {
				reset()
				t.Error(err)
				return
			}
			<-ctx.Done()
			node.Stop()
		}
	})
}

// startReady returns a fleet whose clusters are installed and ready.
func startReady(t *testing.T, config fleet.Config) *fleet.Fleet {
	t.Helper()
	needs.Fleet(t)
	config.Network = loopback.Reserve(t, 100, 249)
	config.Contract = "v1.13"
	config.MachineConfigs, config.Installed = true, true
	f, err := fleet.Start(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	if err := f.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	return f
}

func emulate(t *testing.T, version string, kubernetes bool) contract.Cluster {
	t.Helper()
	const lag = 300 * time.Millisecond
	dir := t.TempDir()
	f := startReady(t, fleet.Config{
		Dir: dir, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}}, Kubernetes: kubernetes, VIP: true, TalosVersion: version,
		Lags: talosnode.Lags{StaticPod: lag, MirrorPod: lag, VIPLease: lag},
	})
	manifests := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: cni, namespace: kube-system}\n")
	}))
	t.Cleanup(manifests.Close)
	c := contract.Cluster{
		Talosconfig: filepath.Join(dir, "configs", "prod", "talosconfig"), VIP: f.Endpoint("prod").Addr(),
		Version: version, CNIManifest: manifests.URL, NoKubernetes: !kubernetes, Poll: 20 * time.Millisecond,
	}
	for _, m := range f.Machines() {
		if m.Role == fleet.RoleControlPlane {
			c.ControlPlanes = append(c.ControlPlanes, m.IP)
		} else {
			c.Workers = append(c.Workers, m.IP)
		}
	}
	return c
}
