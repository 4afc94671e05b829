package talosnode_test

import (
	"context"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/talos-provision/provision/e2e/talosnode"
)

const etcdPartition = `---
apiVersion: v1alpha1
kind: VolumeConfig
name: ETCD
provisioning: {maxSize: 4GiB}
`

// readyAt is ready for a version, with the documents added to its config and ETCD on a partition if they say so.
func readyAt(t *testing.T, version, documents string) member {
	t.Helper()
	pki := newPKI(t)
	disk := configuredDisk(append(pki.config(t, controlPlane), documents...))
	err := disk.Update(func(d *talosnode.DiskState) {
		if d.Version = version; documents == etcdPartition {
			d.Add(talosnode.Partition{Disk: d.Device, Label: "ETCD", Filesystem: "xfs"})
		}
	})
	m := member{node: booted(t, talosnode.Config{Disk: disk, FromDisk: true, UUID: "r"}), disk: disk}
	m.admin = pki.admin(t, m.node)
	if err != nil || bootstrap(t.Context(), m.admin) != nil {
		t.Fatalf("no cluster: %v", err)
	}
	eventually(t, "ready", runs(m.admin, true))
	return m
}

func resetVolumes(ctx context.Context, m member, labels ...string) error {
	req := &machine.ResetRequest{Reboot: true, Mode: machine.ResetRequest_SYSTEM_DISK}
	for _, label := range labels {
		req.SystemPartitionsToWipe = append(req.SystemPartitionsToWipe, &machine.ResetPartitionSpec{Label: label, Wipe: true})
	}
	_, err := m.admin.MachineClient.Reset(ctx, req)
	return err
}

func TestEtcdsDataGoesWithTheVolumeThatHoldsIt(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		version, documents string
		labels             []string
		lost               bool
	}{
		"a directory, with EPHEMERAL":    {"v1.13.9", "", []string{"EPHEMERAL"}, true},
		"before partitions were dropped": {"v1.11.6", "", []string{"EPHEMERAL"}, true},
		"a directory named too in 1.14":  {"v1.14.1", "", []string{"ETCD", "EPHEMERAL"}, true},
		"a partition":                    {"v1.14.1", etcdPartition, []string{"ETCD"}, true},
		"a partition outlives EPHEMERAL": {"v1.14.1", etcdPartition, []string{"EPHEMERAL"}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := readyAt(t, tt.version, tt.documents)
			before := m.disk.State()
			boot, err := bootID(t.Context(), m.admin)
			if err != nil {
				t.Fatal(err)
			}
			if err := resetVolumes(t.Context(), m, tt.labels...); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the next boot, with its config", func(ctx context.Context) bool {
				id, err := bootID(ctx, m.admin)
				return err == nil && id != boot
			})
			after := m.disk.State()
			if (after.EtcdMember == 0) != tt.lost || len(after.Partitions()) != len(before.Partitions()) {
				t.Errorf("member %d, partitions %+v", after.EtcdMember, after.Partitions())
			}
			if err := bootstrap(t.Context(), m.admin); (err == nil) != tt.lost {
				t.Errorf("a bootstrap gives %v", err)
			}
		})
	}
}

func TestAResetStopsEtcdBeforeItWipesTheData(t *testing.T) {
	t.Parallel()
	clusters := new(talosnode.Clusters)
	m := clusterOf(t, newPKI(t), clusters, "30.41", controlPlane)[0]
	if err := bootstrap(t.Context(), m.admin); err != nil {
		t.Fatal(err)
	}
	eventually(t, "ready", runs(m.admin, true))
	// An open stream delays the end of the boot, which would stop etcd too.
	if _, err := m.admin.MachineClient.Events(t.Context(), &machine.EventsRequest{}); err != nil {
		t.Fatal(err)
	}
	if err := resetVolumes(t.Context(), m, "EPHEMERAL"); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the wipe", func(context.Context) bool { return m.disk.State().EtcdMember == 0 })
	if got := clusters.Outages("k8s-prod"); got != 1 {
		t.Errorf("etcd has lost its quorum %d times after its only member was wiped, want 1", got)
	}
}

func TestAResetOfAVolumeWithoutAPartitionIsRefused(t *testing.T) {
	t.Parallel()
	for version, requests := range map[string][][]string{
		"v1.13.9": {{"ETCD"}, {"ETCD", "EPHEMERAL"}, {"STATE", "u-none"}},
		"v1.14.1": {{"ETCD"}, {"STATE", "KUBELET"}},
	} {
		m := readyAt(t, version, "")
		for _, labels := range requests {
			if err := resetVolumes(t.Context(), m, labels...); err == nil {
				t.Errorf("%s accepts %v", version, labels)
			}
		}
		if d := m.disk.State(); !d.Configured() || d.EtcdMember == 0 || len(d.Dropped) > 0 {
			t.Errorf("%s has wiped %v", version, d.Dropped)
		}
	}
}
