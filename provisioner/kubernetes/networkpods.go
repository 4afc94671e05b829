package kubernetes

import (
	"context"
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// mostExaminedPods bounds the requests for a DaemonSet that crashes on every node.
const mostExaminedPods = 20

// FindNetworkFaults returns the pods of the CNI, of kube-proxy and of cluster DNS that keep failing on some Nodes. It reads no
// pod of a workload whose pods are all Ready.
func (c *Cluster) FindNetworkFaults(ctx context.Context, onNodes map[string]bool) ([]*workloads.PodFault, error) {
	degraded, err := c.findDegradedNetworkWorkloads(ctx)
	if err != nil {
		return nil, c.publicFailure(ctx, "list the DaemonSets and Deployments", err)
	}
	var faults []*workloads.PodFault
	for _, selection := range degraded {
		names, err := c.listUnreadyPodNames(ctx, selection, onNodes)
		if err != nil {
			return faults, c.publicFailure(ctx, "list the pods in "+selection.namespace, err)
		}
		for _, name := range names[:min(len(names), mostExaminedPods)] {
			fault, lasts, err := c.readFault(ctx, selection.namespace, name)
			if err != nil && !apierrors.IsNotFound(err) {
				return faults, c.publicFailure(ctx, "examine the pod "+name, err)
			}
			if lasts {
				faults = append(faults, fault)
			}
		}
	}
	return faults, nil
}

// podSelection is the pods of a workload.
type podSelection struct {
	namespace string
	selector  *metav1.LabelSelector
}

func (c *Cluster) findDegradedNetworkWorkloads(ctx context.Context) (found []podSelection, err error) {
	sets, err := daemonSets.list(ctx, c, "")
	if err != nil {
		return nil, err
	}
	for _, set := range sets {
		isNetwork := installsCNI(&set.Spec.Template.Spec) || slices.Contains([]string{"kube-proxy", "kube-dns"}, set.Spec.Template.Labels["k8s-app"])
		if isNetwork && set.Status.NumberReady < set.Status.DesiredNumberScheduled {
			found = append(found, podSelection{set.Namespace, set.Spec.Selector})
		}
	}
	resource := kind[appsv1.Deployment](appsv1.SchemeGroupVersion.WithResource("deployments"))
	servers, err := resource.listIn(ctx, c, metav1.NamespaceSystem, metav1.ListOptions{LabelSelector: "k8s-app in (kube-dns,coredns)"})
	for _, dns := range servers {
		if dns.Status.ReadyReplicas < dns.Status.Replicas {
			found = append(found, podSelection{dns.Namespace, dns.Spec.Selector})
		}
	}
	return found, err
}

// installsCNI reports whether a pod may write to the folder from which containerd reads the config of a CNI.
func installsCNI(spec *corev1.PodSpec) bool {
	isConfigFolder := map[string]bool{}
	for _, volume := range spec.Volumes {
		isConfigFolder[volume.Name] = volume.HostPath != nil && path.Clean(volume.HostPath.Path) == "/etc/cni/net.d"
	}
	return slices.ContainsFunc(slices.Concat(spec.InitContainers, spec.Containers), func(container corev1.Container) bool {
		return slices.ContainsFunc(container.VolumeMounts, func(mount corev1.VolumeMount) bool { return isConfigFolder[mount.Name] && !mount.ReadOnly })
	})
}

// listUnreadyPodNames reads the table of `kubectl get pods -o wide`. No field selector finds unready pods, and one node that is
// down must not cost the whole pod of every other node in each probe.
func (c *Cluster) listUnreadyPodNames(ctx context.Context, selection podSelection, onNodes map[string]bool) (names []string, err error) {
	body, err := c.requests.Get().AbsPath("/api/v1/namespaces", selection.namespace, "pods").
		Param("labelSelector", metav1.FormatLabelSelector(selection.selector)).Param("includeObject", string(metav1.IncludeNone)).
		Param("fieldSelector", "status.phase!=Failed,status.phase!=Succeeded").
		SetHeader("Accept", "application/json;as=Table;g=meta.k8s.io;v=v1").Do(ctx).Raw()
	if err != nil {
		return nil, err
	}
	var table metav1.Table
	if err := json.Unmarshal(body, &table); err != nil {
		return nil, err
	}
	for _, row := range table.Rows {
		cells := map[string]string{}
		for i := range min(len(row.Cells), len(table.ColumnDefinitions)) {
			cells[table.ColumnDefinitions[i].Name] = fmt.Sprint(row.Cells[i])
		}
		readyContainers, all, _ := strings.Cut(cells["Ready"], "/")
		if readyContainers != all && onNodes[cells["Node"]] {
			names = append(names, cells["Name"])
		}
	}
	return names, nil
}

// readFault returns the fault of a pod, and whether it has outlasted the start of its node.
func (c *Cluster) readFault(ctx context.Context, namespace, name string) (fault *workloads.PodFault, lasts bool, err error) {
	pod, err := pods.get(ctx, c, namespace, name)
	if err != nil {
		return nil, false, err
	}
	fault = c.findFault(pod)
	if fault == nil {
		return nil, false, nil
	}
	node, err := nodes.get(ctx, c, "", fault.Node)
	if err != nil {
		return nil, false, err
	}
	return fault, wasSettledAt(node, fault.Time), nil
}

// wasSettledAt is false for a node that had just booted, and for one whose kubelet has stopped reporting.
func wasSettledAt(node *corev1.Node, at time.Time) bool {
	return slices.ContainsFunc(node.Status.Conditions, func(condition corev1.NodeCondition) bool {
		return condition.Type == corev1.NodeReady && condition.Status != corev1.ConditionUnknown && at.Sub(condition.LastTransitionTime.Time) > startGrace
	})
}
