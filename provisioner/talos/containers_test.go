package talos_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/cosi-project/runtime/pkg/resource"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/talos"
)

const schedulerPod = "default/kube-scheduler-node-01"

// schedulerContainers has a container of schedulerPod in each of some states. Each has logged a fatal error.
type schedulerContainers struct {
	machine.UnimplementedMachineServiceServer
	states []string
	logged time.Time
	reason string
}

func (s schedulerContainers) Containers(context.Context, *machine.ContainersRequest) (*machine.ContainersResponse, error) {
	list := &machine.Container{}
	for _, state := range s.states {
		list.Containers = append(list.Containers, &machine.ContainerInfo{PodId: schedulerPod, Name: "kube-scheduler", Status: state})
	}
	return &machine.ContainersResponse{Messages: []*machine.Container{list}}, nil
}

func (s schedulerContainers) Logs(_ *machine.LogsRequest, stream machine.MachineService_LogsServer) error {
	return stream.Send(&common.Data{Bytes: []byte(s.logged.Format(time.RFC3339Nano) + " stderr F Error: " + s.reason + "\n")})
}

// startSchedulerNode returns the client of a node on which the status of schedulerPod says that it has crashed.
func startSchedulerNode(t *testing.T, containers schedulerContainers) talos.Admin {
	t.Helper()
	name, pod, status := k8s.NewNodename(k8s.NamespaceName, k8s.NodenameID), k8s.NewStaticPod(k8s.NamespaceName, "kube-scheduler"), k8s.NewStaticPodStatus(k8s.NamespaceName, schedulerPod)
	name.TypedSpec().Nodename = "node-01"
	if err := errors.Join(
		yaml.Unmarshal([]byte("{metadata: {name: kube-scheduler}, spec: {containers: [{name: kube-scheduler}]}}"), &pod.TypedSpec().Pod),
		yaml.Unmarshal([]byte("containerStatuses: [{restartCount: 2, lastState: {terminated: {exitCode: 1}}}]"), &status.TypedSpec().PodStatus),
	); err != nil {
		t.Fatal(err)
	}
	node := &fake{ca: newCA(t), resources: []resource.Resource{name, pod, status}, machine: containers}
	return adminOf(t, node.ca, node.start(t))
}

func TestTheOutdatedStatusOfARunningStaticPodIsNoCrash(t *testing.T) {
	t.Parallel()
	for state, crashed := range map[string]bool{"CONTAINER_RUNNING": false, "CONTAINER_EXITED": true} {
		effects, err := startSchedulerNode(t, schedulerContainers{states: []string{state}}).Effects(t.Context(), "127.0.0.1")
		if got := effects.Pods["default/kube-scheduler"]; err != nil || got.Restarts != 2 || (got.Exit != "") != crashed {
			t.Errorf("%s: %+v, %v", state, got, err)
		}
	}
}

func TestTheCauseOfACrashLoopIsFoundWhileItsContainerRunsAgain(t *testing.T) {
	t.Parallel()
	for age, want := range map[time.Duration]int{0: 1, time.Hour: 0} {
		containers := schedulerContainers{states: []string{"CONTAINER_EXITED", "CONTAINER_RUNNING"}, logged: time.Now().Add(-age)}
		if causes, err := startSchedulerNode(t, containers).FailureCauses(t.Context(), "127.0.0.1"); err != nil || len(causes) != want {
			t.Errorf("a crash %s ago gives %q, %v", age, causes, err)
		}
	}
}

func TestASchedulerThatExitsWithoutItsAPIServerHasNotCrashed(t *testing.T) {
	t.Parallel()
	for reason, crashed := range map[string]bool{`unable to load configmap: Get "https://127.0.0.1:7445/api": EOF`: false, "unknown flag": true} {
		containers := schedulerContainers{states: []string{"CONTAINER_EXITED"}, logged: time.Now(), reason: reason}
		effects, err := startSchedulerNode(t, containers).Effects(t.Context(), "127.0.0.1")
		if got := effects.Pods["default/kube-scheduler"]; err != nil || got.Ready || (got.Exit != "") != crashed {
			t.Errorf("%s: %+v, %v", reason, got, err)
		}
	}
}
