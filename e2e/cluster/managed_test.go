package cluster_test

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// The kubelets are Ready only when the pod of the Helm chart has written their CNI config.
func TestTheManualTakesRealTalosToAClusterManagedFromGit(t *testing.T) {
	slow(t)
	t.Parallel()
	text, err := os.ReadFile("../../docs/managed-from-git.md")
	if err != nil {
		t.Fatal(err)
	}
	// A container cannot change its Talos, and the lab has two versions of Kubernetes.
	page := strings.NewReplacer(
		"talosVersion: v1.15.1", "talosVersion: "+taloslab.TalosVersion, "kubernetesVersion: v1.38.1", "kubernetesVersion: "+taloslab.NewKubernetes,
	).Replace(string(text))
	const kubeconfig = lab.Folder + "/k8s-prod.kubeconfig"
	taloslab.Run(t, 40*time.Minute, func(l *taloslab.Lab) {
		l.NoCNI = true
		l.StartRack(4)
		reader := l.NewReader(page)
		reader.Limit, reader.Answer = commandTime, lab.NewUser(taloslab.BMCPassword)
		reader.After = func(command string) { fitToTheLab(l, command, taloslab.OldKubernetes) }

		reader.Follow("Describe the cluster")
		l.CopyChart("charts/cni")
		reader.Follow("Install it with your CNI")
		l.AwaitReady(kubeconfig, 3, 0)
		reader.Follow("Start the daemon")
		reader.Follow("Add a node")
		l.AwaitReady(kubeconfig, 3, 1)

		reader.Follow("Change a patch")
		enter(l, "until provision config diff --cluster k8s-prod >/dev/null; do sleep 5; done")
		enter(l, "for n in 11 12 13 14; do talosctl --talosconfig configs/k8s-prod/talosconfig -n 10.40.0.$n read /proc/sys/net/core/somaxconn | grep -x 8192 || exit; done")

		reader.Skip("Add a system extension")
		reader.Follow("Upgrade")
		client := l.Kubernetes(kubeconfig)
		l.Await(20*time.Minute, func(ctx context.Context) error {
			var nodes corev1.NodeList
			err := client.Get().Resource("nodes").Do(ctx).Into(&nodes)
			for _, n := range nodes.Items {
				if version := n.Status.NodeInfo.KubeletVersion; version != taloslab.NewKubernetes {
					return fmt.Errorf("%s has the kubelet %s", n.Name, version)
				}
			}
			return err
		})
		l.AwaitReady(kubeconfig, 3, 1)
		enter(l, "until provision cluster health k8s-prod; do sleep 5; done")
	})
}
