package talos

import (
	"context"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// podDefinition is the part of a static pod by which its containers are judged.
type podDefinition struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		RestartPolicy string
		Containers    []struct{ Name string }
	}
}

// listContainers returns the containers of the node's pods.
func listContainers(ctx context.Context, c *session) ([]*machine.ContainerInfo, error) {
	answer, err := c.Containers(ctx, constants.K8sContainerdNamespace, common.ContainerDriver_CRI)
	if err != nil || len(answer.GetMessages()) == 0 {
		return nil, err
	}
	return answer.GetMessages()[0].GetContainers(), nil
}

// podOfContainers describes a static pod of a worker, for which Talos has no status. It knows nothing of readiness probes.
func podOfContainers(id string, definition podDefinition, containers []*machine.ContainerInfo) PodEffect {
	pod, ends := PodEffect{Ready: true}, definition.Spec.RestartPolicy == "Never" || definition.Spec.RestartPolicy == "OnFailure"
	for _, wanted := range definition.Spec.Containers {
		up := false
		for _, c := range containers {
			if strings.EqualFold(c.GetPodId(), id) && c.GetName() == wanted.Name && (c.GetStatus() == "CONTAINER_RUNNING" || ends && c.GetStatus() == "CONTAINER_EXITED") {
				up, pod.Containers = true, pod.Containers+c.GetId()
			}
		}
		pod.Ready = pod.Ready && up
	}
	return pod
}
