package install_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon"
)

func TestI22ADaemonContinuesAnInstallationUnderTheNewNameOfItsCluster(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*history, *trueCluster){"a rename": (*history).rename, "a swap": (*history).swap} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				h := newHistory(t, 1)
				defer h.report()
				defer h.kill()
				c := h.clusters[0]
				h.runInstall(h.other(c), api.RunRequest{}, 0)
				h.world.ResetByHand(c.label, true)
				h.command(daemon.Boots, func(ctx context.Context, d *daemon.Daemon) {
					request := api.RunRequest{Cluster: c.name}
					answer, err := d.Plan(ctx, request)
					h.must(err)
					request.Digest = answer.Digest
					_, err = d.Start(ctx, request)
					h.must(err)
					time.Sleep(5 * time.Second)
				})
				if h.kill(); h.world.HasQuorum(c.label) {
					t.Fatal("the installation was not interrupted")
				}
				edit(h, c)
				h.command(daemon.Reads, func(context.Context, *daemon.Daemon) {})
				if work, err := h.process.state.Unfinished(); err != nil || len(work) > 0 || !h.world.HasQuorum(c.label) {
					t.Errorf("%s has no etcd, or this is unfinished: %+v, %v", c.name, work, err)
				}
			})
		})
	}
}
