package health

import (
	"context"
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/job/live"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/talos"
)

// componentAdmin has the tag of each host's API server. All kubelets are to run v1.37.1.
type componentAdmin struct {
	live.Talos
	apiServers map[string]string
}

func (a componentAdmin) Components(_ context.Context, host string) (map[talos.Component]talos.ComponentSpec, error) {
	return map[talos.Component]talos.ComponentSpec{talos.Kubelet: {Image: "kubelet:v1.37.1"}, talos.APIServer: {Image: "kube-apiserver" + a.apiServers[host]}}, nil
}

func TestANodeRunsTheKubernetesOfItsOldestComponent(t *testing.T) {
	t.Parallel()
	r := threeNodes(componentAdmin{apiServers: map[string]string{"10.0.0.1": ":v1.36.4", "10.0.0.2": ":v1.37.1"}})
	r.objects = func() map[string]workloads.KubernetesNode {
		return map[string]workloads.KubernetesNode{"c": {Kubelet: "v1.36.0"}}
	}
	for i := range r.nodes {
		r.nodes[i].KubernetesVersion = "1.37.1"
		r.seen.Nodes = append(r.seen.Nodes, verdict.Node{Talos: talos.Running{Reached: r.nodes[i].IP != "", Kubernetes: talos.Node{Name: r.nodes[i].Name}}})
	}
	if got, want := r.kubernetesVersions(t.Context()), []string{"v1.36.4", "v1.37.1", "v1.36.0", ""}; !slices.Equal(got, want) || wantedKubernetes(r.nodes[0]) != "v1.37.1" {
		t.Errorf("the nodes run %q, want %q", got, want)
	}
}
