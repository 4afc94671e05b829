package fleet

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/talos"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// running starts an installed cluster, and returns it with its administrator when it is ready.
func running(t *testing.T, cluster Cluster, adjust func(*Machine)) (*Fleet, talos.Admin) {
	t.Helper()
	f := startFleet(t, Config{
		Clusters: []Cluster{cluster}, MachineConfigs: true, Installed: true, Network: loopback.Reserve(t, 100, 249), Adjust: adjust,
		TalosVersion: "v1.14.1", Releases: []string{"v1.14.1"},
	})
	access, err := talos.LoadAccess(filepath.Join(f.config.Dir, "configs", cluster.Name, "talosconfig"), "")
	must(t, err, f.AwaitReady(t.Context()))
	return f, talos.Admin{Access: access}
}

func TestANodeThatIsCutOffKeepsRunning(t *testing.T) {
	t.Parallel()
	f, admin := running(t, Cluster{Name: "a", ControlPlanes: 1}, nil)
	m, ctx := f.machines[0], t.Context()
	boot := admin.Inspect(ctx, m.IP.String()).BootID
	must(t, f.Cut(ctx, CutTalos))
	if o := (talos.Prober{}).Probe(ctx, m.IP.String()); o.State != talos.Unreachable || m.Runs() != ConfiguredTalos {
		t.Errorf("cut off, it is %s and runs %q", o.State, m.Runs())
	}
	must(t, f.Cut(ctx, CutNothing))
	if r := admin.Inspect(ctx, admin.Endpoints()[0]); r.Err != nil || r.BootID != boot || f.Outages("a") != 0 {
		t.Errorf("restored: %v, boot %s after %s, %d outages", r.Err, r.BootID, boot, f.Outages("a"))
	}

	must(t, f.Cut(ctx, CutAll), f.cycle(t, m))
	eventually(t, "it boots its disk", func() bool { return m.Runs() == ConfiguredTalos })
	if o := (talos.Prober{}).Probe(ctx, m.IP.String()); o.State != talos.Unreachable || !errors.Is(m.Boots()[1].Err, errCutOff) {
		t.Errorf("after a power cycle, it is %s with the boots %+v", o.State, m.Boots())
	}
	if diff := cmp.Diff([]Harm{{Ran: ConfiguredTalos}}, m.Harms()); diff != "" || f.Outages("a") != 1 {
		t.Errorf("%d outages; harms (-want +got):\n%s", f.Outages("a"), diff)
	}
}

func TestTheLedgerNamesTheVolumesThatAResetDestroys(t *testing.T) {
	t.Parallel()
	f, admin := running(t, Cluster{Name: "a", ControlPlanes: 1}, func(m *Machine) {
		m.AddVolume("EPHEMERAL", "/dev/vdb")
		m.AddVolume("archive", "/dev/vdb")
		m.AddVolume("films", "/dev/vdc")
	})
	m, ctx := f.machines[0], t.Context()
	if err := admin.Pull(ctx, m.IP.String(), "ghcr.io/siderolabs/installer:v1.13.99", nil); !errors.Is(err, talos.ErrImageNotFound) {
		t.Errorf("pulling a missing installer: %v", err)
	}
	before := m.Partitions()
	must(t, admin.Reset(ctx, m.IP.String()))
	eventually(t, "it switches itself off", func() bool { return !m.Powered() })
	if diff := cmp.Diff([]Harm{{Wipe: talosnode.WipeByReset, Lost: before[:5]}}, m.Harms()); diff != "" {
		t.Errorf("harms (-want +got):\n%s", diff)
	}
	if left := m.Partitions(); len(left) != 1 || left[0].Label != "u-films" {
		t.Errorf("left are %+v", left)
	}
}

func TestTheDataOfARemovedMemberDoesNotRejoinEtcd(t *testing.T) {
	t.Parallel()
	f, admin := running(t, Cluster{Name: "a", ControlPlanes: 3}, nil)
	m, ctx := f.machines[2], t.Context()
	must(t, admin.EtcdRemove(ctx, f.machines[0].IP.String(), m.Disk.State().EtcdMember), m.PowerOff(ctx), m.PowerOn(ctx, redfishtest.Boot{}))
	eventually(t, "its etcd crashes", func() bool { return len(admin.Inspect(ctx, m.IP.String()).Crashes) == 1 })
	if members := f.Clusters()[0].Members; !slices.Equal(members, []string{"node-01", "node-02"}) || f.Outages("a") != 0 {
		t.Errorf("members = %v after %d outages", members, f.Outages("a"))
	}
}

func TestAnotherSystemRunsWithoutAWord(t *testing.T) {
	t.Parallel()
	f, _ := running(t, Cluster{Name: "a", ControlPlanes: 1}, func(m *Machine) {
		m.Spare = true
		m.AddOtherSystem("/dev/vda")
	})
	m, ctx := f.machines[0], t.Context()
	m.SwitchOnSilently()
	must(t, m.PowerOff(ctx), m.PowerOn(ctx, redfishtest.Boot{}))
	eventually(t, "it boots its disk", func() bool { return m.Runs() == OtherSystem })
	if diff := cmp.Diff([]Harm{{Ran: OtherSystem}}, m.Harms()); diff != "" || m.truth().Up != "" || len(m.truth().Leases) > 0 {
		t.Errorf("it is %+v; harms (-want +got):\n%s", m.truth(), diff)
	}
}
