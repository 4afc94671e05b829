package talos_test

import (
	"context"
	"errors"
	"testing"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"gopkg.in/yaml.v3"
)

type oneContainer struct {
	machine.UnimplementedMachineServiceServer
	container *machine.ContainerInfo
}

func (s oneContainer) Containers(context.Context, *machine.ContainersRequest) (*machine.ContainersResponse, error) {
	return &machine.ContainersResponse{Messages: []*machine.Container{{Containers: []*machine.ContainerInfo{s.container}}}}, nil
}

func TestTheOutdatedStatusOfARunningStaticPodIsNoCrash(t *testing.T) {
	t.Parallel()
	const id = "default/web-node-01"
	name, pod, status := k8s.NewNodename(k8s.NamespaceName, k8s.NodenameID), k8s.NewStaticPod(k8s.NamespaceName, "web"), k8s.NewStaticPodStatus(k8s.NamespaceName, id)
	name.TypedSpec().Nodename = "node-01"
	if err := errors.Join(
		yaml.Unmarshal([]byte("{metadata: {name: web}, spec: {containers: [{name: web}]}}"), &pod.TypedSpec().Pod),
		yaml.Unmarshal([]byte("containerStatuses: [{restartCount: 2, lastState: {terminated: {exitCode: 1}}}]"), &status.TypedSpec().PodStatus),
	); err != nil {
		t.Fatal(err)
	}
	for state, crashed := range map[string]bool{"CONTAINER_RUNNING": false, "CONTAINER_EXITED": true} {
		node := &fake{ca: newCA(t), resources: []resource.Resource{name, pod, status}}
		node.machine = oneContainer{container: &machine.ContainerInfo{PodId: id, Name: "web", Status: state}}
		effects, err := adminOf(t, node.ca, node.start(t)).Effects(t.Context(), "127.0.0.1")
		if got := effects.Pods["default/web"]; err != nil || got.Restarts != 2 || (got.Exit != "") != crashed {
			t.Errorf("%s: %+v, %v", state, got, err)
		}
	}
}
