package talosnode_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"

	"github.com/talos-provision/provision/e2e/talosnode"
)

func TestAnOlderEtcdOnlyStartsAfterADowngradeOfItsStorage(t *testing.T) {
	t.Parallel()
	for i, prepared := range []bool{false, true} {
		pki, clusters := newPKI(t), new(talosnode.Clusters)
		disk := configuredDisk(pki.config(t, controlPlane))
		boot := func(version string) member {
			if err := disk.Update(func(d *talosnode.DiskState) { d.Version, d.EtcdMember = version, 1 }); err != nil {
				t.Fatal(err)
			}
			node := booted(t, talosnode.Config{
				Address: fmt.Sprintf("127.30.77.%d:0", i+1), Version: version, UUID: "cp", Disk: disk, FromDisk: true, Clusters: clusters, Cmdline: "talos.platform=metal",
			})
			return member{node: node, admin: pki.admin(t, node)}
		}
		newer := boot("v1.14.1")
		eventually(t, "ready", runs(newer.admin, true))
		if got := etcdStatus(t, newer.admin).GetStorageVersion(); got != "3.7.0" {
			t.Errorf("the storage version is %s", got)
		}
		want := "3.7.0"
		if prepared {
			want = "3.6.0"
			if _, err := newer.admin.EtcdDowngradeEnable(t.Context(), &machine.EtcdDowngradeEnableRequest{Version: "3.6"}); err != nil {
				t.Fatal(err)
			}
		}
		if got := etcdStatus(t, newer.admin).GetStorageVersion(); got != want {
			t.Errorf("prepared %t: the storage version is %s", prepared, got)
		}
		newer.node.Stop()
		older, state := boot("v1.13.9"), map[bool]string{true: "Running", false: "Waiting"}[prepared]
		eventually(t, "the older etcd is "+state, func(ctx context.Context) bool {
			services, err := older.admin.ServiceInfo(ctx, "etcd")
			return err == nil && len(services) == 1 && services[0].Service.GetState() == state &&
				strings.Contains(services[0].Service.GetEvents().String(), "invalid downgrade") != prepared
		})
	}
}
