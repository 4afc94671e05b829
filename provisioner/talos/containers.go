package talos

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cosi-project/runtime/pkg/safe"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/talos-provision/provision/internal/wording"
)

// podDefinition is the part of a static pod by which its containers are judged.
type podDefinition struct {
	Metadata struct{ Name, Namespace string }
	Spec     struct {
		RestartPolicy string
		Containers    []struct{ Name string }
	}
}

// staticPod is a static pod as Talos has defined it.
type staticPod struct {
	podDefinition
	// name is "namespace/name". The kubelet appends the name of the node, which gives the id.
	name, id string
	digest   [sha256.Size]byte
}

func listStaticPods(ctx context.Context, c *session) ([]staticPod, error) {
	var r Running
	if err := r.readKubernetes(ctx, c); err != nil {
		return nil, err
	}
	defined, err := safe.StateListAll[*k8s.StaticPod](ctx, c.State())
	if err != nil {
		return nil, unlessAbsent("the static pods", err)
	}
	var pods []staticPod
	for p := range defined.All() {
		var definition podDefinition
		text, err := json.Marshal(p.TypedSpec().Pod)
		if err != nil || json.Unmarshal(text, &definition) != nil {
			continue // the kubelet ignores it too
		}
		name := cmp.Or(definition.Metadata.Namespace, "default") + "/" + definition.Metadata.Name
		pods = append(pods, staticPod{definition, name, strings.ToLower(name + "-" + r.Kubernetes.Name), sha256.Sum256(text)})
	}
	return pods, nil
}

// SandboxImage returns the image with which the node's container runtime starts every pod, such as registry.k8s.io/pause:3.10.
func (a Admin) SandboxImage(ctx context.Context, host string) (image string, err error) {
	err = a.call(ctx, host, func(ctx context.Context, c *session) error {
		containers, err := listContainers(ctx, c)
		if status.Code(err) == codes.Unimplemented {
			return fmt.Errorf("listing the containers of %s: %w", host, errors.ErrUnsupported)
		}
		if err != nil {
			return callError(ctx, "listing the containers", host, err)
		}
		for _, container := range containers {
			if container.GetStatus() == sandboxReady && container.GetImage() != "" {
				image = container.GetImage()
				return nil
			}
		}
		return errors.New("it runs no pod, so its sandbox image is unknown")
	})
	return image, err
}

const sandboxReady, containerRunning, containerExited = "SANDBOX_READY", "CONTAINER_RUNNING", "CONTAINER_EXITED"

// listContainers returns the containers of the node's pods.
func listContainers(ctx context.Context, c *session) ([]*machine.ContainerInfo, error) {
	answer, err := c.Containers(ctx, constants.K8sContainerdNamespace, common.ContainerDriver_CRI)
	if status.Code(err) == codes.NotFound { // a container was removed while Talos read their statuses
		answer, err = c.Containers(ctx, constants.K8sContainerdNamespace, common.ContainerDriver_CRI)
	}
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
			if strings.EqualFold(c.GetPodId(), id) && c.GetName() == wanted.Name && (c.GetStatus() == containerRunning || ends && c.GetStatus() == containerExited) {
				up, pod.Containers = true, pod.Containers+c.GetId()
			}
		}
		pod.Ready = pod.Ready && up
	}
	return pod
}

// containerExit is the end of a container that has no running successor.
type containerExit struct {
	container *machine.ContainerInfo
	// log has its last lines, and at is when they end.
	log string
	at  time.Time
}

// readExit returns the latest exit of the pod's containers, or the zero value.
func (p staticPod) readExit(ctx context.Context, c *session, containers []*machine.ContainerInfo) (latest containerExit) {
	own := slices.DeleteFunc(slices.Clone(containers), func(o *machine.ContainerInfo) bool { return o.GetPodId() != p.id })
	for _, container := range own {
		restarted := slices.ContainsFunc(own, func(o *machine.ContainerInfo) bool {
			return o.GetName() == container.GetName() && o.GetStatus() == containerRunning
		})
		if restarted || container.GetStatus() != containerExited {
			continue
		}
		// The kubelet may have removed it just now.
		log, _ := receiveLog(c.Logs(ctx, constants.K8sContainerdNamespace, common.ContainerDriver_CRI, container.GetId(), false, logTail))
		if at := parseLastTime(log); at.After(latest.at) {
			latest = containerExit{container, log, at}
		}
	}
	return latest
}

// readRecentExit also returns a crash of the last minute if the container runs again, as it does for moments in a crash loop.
func (p staticPod) readRecentExit(ctx context.Context, c *session, containers []*machine.ContainerInfo) containerExit {
	stopped := slices.DeleteFunc(slices.Clone(containers), func(o *machine.ContainerInfo) bool { return o.GetStatus() == containerRunning })
	if exit := p.readExit(ctx, c, stopped); time.Since(exit.at) < time.Minute && wording.FindLastFatal(exit.log) != "" {
		return exit
	}
	return p.readExit(ctx, c, containers)
}

func (p staticPod) needsAPIServer() bool {
	return p.Metadata.Name == string(Scheduler) || p.Metadata.Name == string(ControllerManager)
}

// describeCrash is for a pod that has exited with a fatal error. It needs no API server, without which Talos cannot refresh the
// status of any pod.
func (p staticPod) describeCrash(ctx context.Context, c *session, containers []*machine.ContainerInfo, exit containerExit) PodEffect {
	crash := PodEffect{Containers: exit.container.GetId(), Exit: "a fatal error"}
	for _, sandbox := range containers {
		if sandbox.GetId() == p.id {
			crash.Restarts = countRestarts(ctx, c, sandbox, exit.container.GetName())
		}
	}
	return crash
}

// countRestarts reads the names of a container's logs, which the kubelet numbers by restart (Kubernetes'
// pkg/kubelet/kuberuntime/helpers.go). Talos does not report that count.
func countRestarts(ctx context.Context, c *session, sandbox *machine.ContainerInfo, container string) (restarts int) {
	folder := "/var/log/pods/" + strings.ReplaceAll(sandbox.GetId(), "/", "_") + "_" + sandbox.GetUid() + "/" + container
	files, _ := receiveAll(c.MachineService().List(ctx, &machine.ListRequest{Root: folder})) // without a count, try mode runs its course
	for _, file := range files {
		if number, err := strconv.Atoi(strings.TrimSuffix(file.GetRelativeName(), ".log")); err == nil {
			restarts = max(restarts, number)
		}
	}
	return restarts
}
