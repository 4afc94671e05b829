package contract_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/contract"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/talosnode"
)

func TestTheEmulatorKeepsTheContractOfTalos(t *testing.T) {
	t.Parallel()
	contract.Run(t, emulate(t, false))
}

func TestTheEmulatorKeepsTheContractWithARealKubernetesAPI(t *testing.T) {
	t.Parallel()
	kubeapi.Need(t)
	contract.Run(t, emulate(t, true))
}

func emulate(t *testing.T, kubernetes bool) contract.Cluster {
	t.Helper()
	needs.Fleet(t)
	const lag = 300 * time.Millisecond
	dir := t.TempDir()
	f, err := fleet.Start(t.Context(), fleet.Config{
		Dir: dir, Network: loopback.Reserve(t, 100, 249), Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: 1}},
		TalosVersion: "v1.13.9", MachineConfigs: true, Installed: true, Kubernetes: kubernetes, VIP: true,
		Lags: talosnode.Lags{StaticPod: lag, MirrorPod: lag, VIPLease: lag},
	})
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
	c := contract.Cluster{
		Talosconfig: filepath.Join(dir, "configs", "prod", "talosconfig"), VIP: f.Endpoint("prod").Addr(),
		NoKubernetes: !kubernetes, Poll: 20 * time.Millisecond,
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
