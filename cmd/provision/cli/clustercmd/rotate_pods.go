package clustercmd

import (
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// findAffectedPods only warns if it fails, because a daemon may reach a cluster that this host does not.
func (j *rotationJob) findAffectedPods(ctx context.Context) {
	var err error
	j.s.Meanwhile(func() string { return "listing the pods of " + j.flags.Cluster }, func() { err = j.listAffectedPods(ctx) })
	if err != nil {
		j.planned.warn("the pods that use a talosconfig or the kubelets' certificates cannot be listed: %v", err)
	}
}

const podListTimeout = 15 * time.Second

func (j *rotationJob) listAffectedPods(ctx context.Context) error {
	p := &j.planned
	talosCA, kubernetesCA := slices.Contains(p.names(), rotation.TalosCA), slices.Contains(p.names(), rotation.KubernetesCA)
	if !talosCA && !kubernetesCA {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, podListTimeout)
	defer cancel()
	cluster, err := openWithTalosconfig(ctx, j.s, p.Cluster, "")
	if err != nil {
		return err
	}
	kubeconfig, err := cluster.SeekKubeconfig(ctx, func() {}) // it knows the state already
	if err != nil {
		return err
	}
	api, err := kubernetes.Connect(kubeconfig, podListTimeout)
	if err == nil && talosCA {
		p.TalosconfigPods, err = api.TalosconfigPods(ctx)
	}
	if err == nil && kubernetesCA {
		p.MetricsPods, err = api.MetricsPods(ctx)
	}
	return err
}

func (p *rotationPlan) printAffectedPods(out io.Writer) {
	if len(p.TalosconfigPods) > 0 {
		session.Say(out, "\nTalos replaces the talosconfig of these pods. Restart them afterwards, unless they reload it: %s\n", strings.Join(p.TalosconfigPods, ", "))
	}
	if slices.Contains(p.names(), rotation.KubernetesCA) {
		session.Say(out, "\nEach kubelet with rotate-server-certificates requests a new serving certificate. Those requests need approval: see `kubectl get csr`.\n")
	}
	if len(p.MetricsPods) > 0 {
		session.Say(out, "If these pods verify the kubelets, metrics and autoscaling have gaps until the last pass has ended: %s\n", strings.Join(p.MetricsPods, ", "))
	}
}
