package cluster_test

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

const serve = "sudo sh -c 'setsid provision serve >>serve.log 2>&1 & echo $! >serve.pid' && until provision reload; do sleep 1; done"

// A stop outlasts a new patch and a kill -9 of the daemon (I19), and a command with another state does not get around it.
func TestAStoppedDaemonLeavesRealTalosAloneUntilItIsResumed(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.Run(t, 20*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "auto", ControlPlanes: 1, Workers: 1, Containers: true})
		adopt(l, c)
		awaitRefusals := func(n int) {
			enter(l, fmt.Sprintf("until test $(provision events | grep -c 'not be reconciled') -ge %d; do sleep 1; done", n))
			if hasSysctl(c, c.Nodes[1]) {
				t.Fatal("the daemon has configured a stopped cluster")
			}
		}
		l.WriteFile("provision.yaml", "ipxeDir: /run/lab/ipxe\ndhcp: {mode: off}\nserve: {autoConfigure: true}\n")
		enter(l, serve+"; provision stop --cluster auto; test $? = 2") // nothing was active
		l.WriteFile("configs/auto/worker/50-sysctl.yaml", sysctlPatch)
		enter(l, "provision reload")
		awaitRefusals(1)
		enter(l, "sudo kill -9 $(cat serve.pid) && while provision reload; do sleep 1; done; "+serve)
		awaitRefusals(2)

		awaitControllerLease(l, c)
		enter(l, `sudo provision config apply --cluster auto --yes --state "$(mktemp -d)"; test $? = 3`)
		awaitRefusals(2)

		enter(l, "provision resume --cluster auto && until provision config diff --cluster auto; do sleep 5; done")
		if !hasSysctl(c, c.Nodes[1]) || hasSysctl(c, c.Nodes[0]) {
			t.Error("only the worker must have the sysctl after the resume")
		}
	})
}

func awaitControllerLease(l *taloslab.Lab, c *taloslab.Cluster) {
	client := l.Kubernetes(c.Kubeconfig)
	l.Await(5*time.Minute, func(ctx context.Context) error {
		raw, err := client.Get().AbsPath("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases").Param("labelSelector", "provision.talos/state").DoRaw(ctx)
		var leases coordinationv1.LeaseList
		if err = cmp.Or(err, json.Unmarshal(raw, &leases)); err == nil && len(leases.Items) != 1 {
			return fmt.Errorf("there are %d controller Leases", len(leases.Items))
		}
		return err
	})
}
