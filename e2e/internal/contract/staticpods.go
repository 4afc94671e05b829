package contract

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cosi-project/runtime/pkg/state"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"github.com/siderolabs/talos/pkg/machinery/resources/v1alpha1"
	corev1 "k8s.io/api/core/v1"
)

// pods says of each static pod with a status whether it is ready.
type pods map[string]bool

var allPods = pods{k8s.APIServerID: true, k8s.ControllerManagerID: true, k8s.SchedulerID: true}

func (n node) staticPods(ctx context.Context, name string) (pods, error) {
	statuses, err := list[*k8s.StaticPodStatus](ctx, n)
	found := pods{}
	for _, r := range statuses {
		var status corev1.PodStatus
		text, errText := json.Marshal(r.TypedSpec().PodStatus)
		err = errors.Join(err, errText, json.Unmarshal(text, &status))
		id := r.Metadata().ID()
		for pod := range allPods {
			if id == "kube-system/"+pod+"-"+name {
				id = pod
			}
		}
		found[id] = slices.ContainsFunc(status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
	}
	return found, err
}

func (n node) hasPods(want pods) look {
	return func(ctx context.Context) error {
		name, err := get[*k8s.Nodename](ctx, n, k8s.NodenameID)
		if err != nil {
			return err
		}
		got, err := n.staticPods(ctx, name.TypedSpec().Nodename)
		if err == nil && !maps.Equal(got, want) {
			return fmt.Errorf("%s has the static pods %v, want %v", n.address, got, want)
		}
		return err
	}
}

func (n node) awaitWorking() {
	n.Helper()
	n.eventually("its static pods are ready", n.hasPods(allPods))
	n.eventually("it is ready", n.ready)
}

func (n node) restartKubelet() {
	n.Helper()
	n.must("restart the kubelet", n.call(func(ctx context.Context, c *client.Client) error {
		_, err := c.ServiceRestart(ctx, "kubelet")
		return err
	}))
}

// bootOrder compares when the resources were created, so it does not matter how often it looks.
func (s suite) bootOrder() {
	n := s.vipHolder(s.controlPlanes())
	name, ordered := n.name(), time.Now()
	n.reboot()
	n.awaitWorking()
	s.must("the VIP does not come back", n.holdsVIP(false))
	s.must("the order is right", func(ctx context.Context) error {
		etcd, errEtcd := get[*v1alpha1.Service](ctx, n, "etcd")
		kubelet, errKubelet := get[*v1alpha1.Service](ctx, n, "kubelet")
		pod, errPod := get[*k8s.StaticPod](ctx, n, k8s.APIServerID)
		status, errStatus := get[*k8s.StaticPodStatus](ctx, n, "kube-system/"+k8s.APIServerID+"-"+name)
		if err := errors.Join(errEtcd, errKubelet, errPod, errStatus); err != nil {
			return err
		}
		for _, times := range [][]time.Time{
			{ordered, etcd.Metadata().Created(), pod.Metadata().Created(), status.Metadata().Created()},
			{ordered, kubelet.Metadata().Created(), status.Metadata().Created()},
		} {
			if !slices.IsSortedFunc(times, time.Time.Compare) {
				return fmt.Errorf("the times are %v", times)
			}
		}
		return nil
	})
}

// readyWithoutStatuses shows what may follow any start of the kubelet, as at a boot. Talos polls the kubelet, and
// may be first by chance, so the test restarts it until that has not happened.
func (s suite) readyWithoutStatuses() {
	n := s.vipHolder(s.controlPlanes()).besides()[0]
	n.restartKubelet()
	s.eventually("it is ready without a status", func(ctx context.Context) error {
		if err := n.ready(ctx); err != nil {
			return err
		}
		err := n.hasPods(pods{})(ctx)
		if err != nil {
			n.restartKubelet()
		}
		return err
	})
	n.awaitWorking()
}

func (s suite) kubeletRestartMovesVIP() {
	n := s.vipHolder(s.controlPlanes())
	n.awaitWorking()
	n.restartKubelet()
	heir := s.vipHolder(n.besides())
	n.awaitWorking()
	s.must("the VIP has left", n.holdsVIP(false))
	s.must("the VIP stays where it is", heir.holdsVIP(true))
}

func (s suite) crashingAPIServer() {
	n := s.vipHolder(s.controlPlanes())
	before, name := n.original(), n.name()
	endpoint := look(func(context.Context) error { return nil })
	if !s.NoKubernetes {
		endpoint = s.kubernetes().get("/api/v1/namespaces/default", new(corev1.Namespace))
	}
	n.apply(s.patched(before, `cluster: {apiServer: {extraArgs: {no-such-flag: "1"}}}`))
	crashes := func(ctx context.Context) error {
		got, err := n.staticPods(ctx, name)
		ready, exists := got[k8s.APIServerID]
		return expect(exists && !ready, true, err)
	}
	s.eventually("the API server is not ready", crashes)
	s.eventually("the machine is not ready", n.unreadyFor("staticPods"))
	s.keeps("the API server stays down", crashes)
	s.must("the node keeps the VIP", n.holdsVIP(true))
	if !s.NoKubernetes {
		s.eventually("the endpoint is dead", func(ctx context.Context) error { return expect(endpoint(ctx) != nil, true, nil) })
	}
	n.apply(before)
	n.awaitWorking()
	s.eventually("the endpoint answers", endpoint)
}

// configFileVersion reads the annotation of the API server by which Talos makes the kubelet replace it.
func (n node) configFileVersion(ctx context.Context) (string, error) {
	r, err := get[*k8s.StaticPod](ctx, n, k8s.APIServerID)
	if err != nil {
		return "", err
	}
	var pod corev1.Pod
	text, err := json.Marshal(r.TypedSpec().Pod)
	err = errors.Join(err, json.Unmarshal(text, &pod))
	return pod.Annotations[constants.AnnotationStaticPodConfigFileVersion], err
}

func (s suite) disabledScheduler() {
	n := s.vipHolder(s.controlPlanes()).besides()[0]
	var before string
	s.must("the API server is defined", func(ctx context.Context) (err error) {
		before, err = n.configFileVersion(ctx)
		return err
	})
	n.apply(s.patched(n.original(), `machine: {controlPlane: {scheduler: {disabled: true}}}`))
	redefined := func(ctx context.Context) error {
		after, err := n.configFileVersion(ctx)
		return expect(after != before, s.isTalos113(), err)
	}
	s.eventually("the API server has a new definition until Talos 1.13", redefined)
	s.eventually("two static pods are left", n.hasPods(pods{k8s.APIServerID: true, k8s.ControllerManagerID: true}))
	s.must("since Talos 1.14 it keeps its definition", redefined)
	s.eventually("it is ready", n.ready)
	s.must("the pod is not defined", func(ctx context.Context) error {
		_, err := get[*k8s.StaticPod](ctx, n, k8s.SchedulerID)
		return expect(state.IsNotFoundError(err), true, nil)
	})
}
