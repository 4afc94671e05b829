package kubernetes_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/support/kubeapps"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
)

// rack is a namespace with three nodes of its own. The first one has its turn.
type rack struct {
	lab
	t            *testing.T
	apps         *kubeapps.Apps
	api          workloads.API
	space, first string
}

func TestI27WorkloadsAreCountedAroundATurn(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.72.0.94")
	apps := kubeapps.Start(t, l.API)
	racks := 0
	for _, group := range []map[string]func(rack){shortages, disturbances, drainOrders, nodeChanges, {"the plan names what will be down": namesDowntime}} {
		for name, run := range group {
			racks++
			space := fmt.Sprint("rack", racks)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				r := rack{lab: l, t: t, apps: apps, space: l.namespace(t, space), first: space + "-a"}
				r.api = kubernetes.Upgrader{Cluster: l.cluster, Options: patient()}.Workloads()
				for _, suffix := range []string{"-a", "-b", "-c"} {
					must(t, l.AddNode(t.Context(), kubeapi.Node{Name: space + suffix, Address: "10.0.0.1", Labels: map[string]string{"rack": space}}))
				}
				run(r)
			})
		}
	}
}

var shortages = map[string]func(rack){
	"a StatefulSet is short until its pod is Ready again": func(r rack) {
		r.deploy("StatefulSet", 3)
		before := r.drain()
		r.awaitShortage(before, func(s workloads.Shortage) bool { return s.Pod == "app-0" && s.PodNode == "" })
		r.set(kubeapps.Crashing, r.isOnFirst)
		r.uncordon()
		r.awaitShortage(before, func(s workloads.Shortage) bool {
			return s.Ready == 2 && s.Want == 3 && s.PodNode == r.first && s.Crashed == "app" && strings.Contains(s.Reason, "CrashLoopBackOff")
		})
		r.apps.Set(r.space, nil)
		r.awaitNoShortage(before)
	},
	"the status of a DaemonSet's pod from the previous boot does not count": func(r rack) {
		r.deploy("DaemonSet", 3)
		before := r.drain()
		r.set(kubeapps.Silent, r.isOnFirst)
		r.uncordon()
		r.awaitShortage(before, func(s workloads.Shortage) bool { return s.Ready == 0 && s.Want == 1 })
		r.apps.Set(r.space, nil)
		r.awaitNoShortage(before)
	},
	"the pod of an operator's resource counts until its spec changes": func(r rack) {
		const path = "/apis/db.example.test/v1/databases"
		r.post(r.t, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", `{"metadata": {"name": "databases.db.example.test"},
			"spec": {"group": "db.example.test", "scope": "Cluster", "names": {"kind": "Database", "plural": "databases"}, "versions": [{"name": "v1",
			"served": true, "storage": true, "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`)
		until(r.t, "the kind is discovered", func(ctx context.Context) bool {
			_, err := r.send(ctx, http.MethodGet, "/apis/db.example.test/v1", "")
			return err == nil
		})
		until(r.t, "the kind is served", func(ctx context.Context) bool {
			_, err := r.send(ctx, http.MethodPost, path, `{"apiVersion": "db.example.test/v1", "kind": "Database", "metadata": {"name": "app"}}`)
			return err == nil
		})
		r.addOwnedPod("db.example.test/v1", "Database", corev1.RestartPolicyAlways)
		before := r.drain()
		r.awaitShortage(before, func(s workloads.Shortage) bool { return s.Kind == "Database" && s.Pod == "" })
		r.patchPath(path+"/app", `{"spec": {"instances": 0}}`)
		r.awaitNoShortage(before)
	},
	"a change without a drain is only blamed for the pods of its node": func(r rack) {
		r.deploy("Deployment", 3)
		before, err := r.api.Record(r.t.Context(), r.first, true)
		must(r.t, err)
		r.set(kubeapps.Crashing, r.isOnFirst)
		r.awaitShortage(before, func(s workloads.Shortage) bool { return s.Ready == 2 && s.Want == 3 })
		r.set(kubeapps.Crashing, func(pod *corev1.Pod) bool { return !r.isOnFirst(pod) })
		r.awaitReady(1)
		r.awaitNoShortage(before)
	},
}

// None of the disturbances leaves a shortage.
var disturbances = map[string]func(rack){
	"a pod on the node was not Ready before": func(r rack) {
		r.deploy("StatefulSet", 3)
		r.set(kubeapps.Crashing, r.isOnFirst)
		r.awaitReady(2)
		r.passTurn(func() {})
	},
	"a pod on another node was not Ready before": func(r rack) {
		r.deploy("StatefulSet", 3)
		r.set(kubeapps.Crashing, isNamed("app-2"))
		r.awaitReady(2)
		r.passTurn(func() {})
	},
	"a Job does not come back": func(r rack) {
		r.addOwnedPod("batch/v1", "Job", corev1.RestartPolicyNever)
		if before := r.drain(); len(before.Workloads) > 0 {
			r.t.Errorf("the baseline has %v", before.Workloads)
		}
	},
	"a scale-down": func(r rack) {
		r.deploy("Deployment", 3)
		r.passTurn(func() { r.patch("deployments", `{"spec": {"replicas": 1}}`); r.awaitReady(1) })
	},
	"a scale-down to zero": func(r rack) {
		r.deploy("Deployment", 3)
		r.passTurn(func() { r.patch("deployments", `{"spec": {"replicas": 0}}`); r.awaitReady(0) })
	},
	"a scale-up whose pods do not start": func(r rack) {
		r.deploy("StatefulSet", 3)
		r.set(kubeapps.Starting, isNamed("app-3"))
		r.passTurn(func() { r.patch("statefulsets", `{"spec": {"replicas": 5}}`) })
	},
	"a deleted workload": func(r rack) {
		r.deploy("StatefulSet", 3)
		r.passTurn(func() {
			r.set(kubeapps.Crashing, r.isOnFirst)
			_, err := r.send(r.t.Context(), http.MethodDelete, r.pathOf("statefulsets"), "")
			must(r.t, err)
		})
	},
	"a deployment that replaces all pods": func(r rack) {
		r.deploy("Deployment", 3)
		r.passTurn(func() {
			r.patch("deployments", newVersion)
			until(r.t, "the old pods are gone", func(ctx context.Context) bool { return r.apps.CountReady(ctx, r.space, "app,!new") == 0 })
		})
	},
	"a deployment that is stuck within its maxUnavailable": func(r rack) {
		r.deploy("Deployment", 4)
		r.set(kubeapps.Crashing, func(pod *corev1.Pod) bool { return pod.Labels["new"] != "" })
		r.passTurn(func() { r.awaitReady(4); r.patch("deployments", newVersion); r.awaitReady(3) })
	},
	"a DaemonSet crashes on other nodes": func(r rack) {
		r.deploy("DaemonSet", 3)
		r.passTurn(func() {
			r.set(kubeapps.Crashing, func(pod *corev1.Pod) bool { return !r.isOnFirst(pod) })
			r.awaitReady(1)
		})
	},
	"a DaemonSet no longer selects the node": func(r rack) {
		r.deploy("DaemonSet", 3)
		r.passTurn(func() {
			r.patchPath("/api/v1/nodes/"+r.first, `{"metadata": {"labels": {"rack": null}}}`)
			r.awaitReady(2)
		})
	},
	"the only node reboots without a drain": func(r rack) {
		r.deployOnFirst("Deployment", 2)
		before, err := r.api.Record(r.t.Context(), r.first, false)
		must(r.t, err)
		r.apps.Reboot(r.first)
		r.awaitNoShortage(before)
	},
	"a broken workload is accepted": func(r rack) {
		r.deploy("StatefulSet", 3)
		r.passTurn(func() {
			r.set(kubeapps.Crashing, r.isOnFirst)
			r.patch("statefulsets", `{"metadata": {"annotations": {"`+workloads.SkipAnnotation+`": "true"}}}`)
		})
	},
}

const newVersion = `{"spec": {"template": {"metadata": {"labels": {"new": "yes"}}}}}`

var drainOrders = map[string]func(rack){
	"a majority stays Ready while the pods move": func(r rack) {
		r.deployOnFirst("Deployment", 3)
		r.cordon(r.first)
		fewest := 3
		o := patient()
		o.Progress = func(string) { fewest = min(fewest, r.apps.CountReady(r.t.Context(), r.space, "app")) }
		must(r.t, r.cluster.Drain(r.t.Context(), r.first, o))
		if fewest < 2 {
			r.t.Errorf("only %d pods were Ready", fewest)
		}
	},
	"the last Ready pod stays if no replacement starts, except in a repair": func(r rack) {
		r.deployOnFirst("Deployment", 2)
		r.set(kubeapps.Crashing, func(pod *corev1.Pod) bool { return !r.isOnFirst(pod) })
		r.cordon(r.first)
		r.patchPath("/api/v1/nodes/"+r.first, fmt.Sprintf(`{"spec": {"taints": [{"key": %q, "effect": "NoSchedule", "timeAdded": %q}]}}`,
			corev1.TaintNodeUnschedulable, time.Now().Format(time.RFC3339)))
		for range 2 { // as after a resume
			r.failDrain(func(left []kubernetes.Blocker) bool {
				return len(left) == 1 && strings.Contains(left[0].Why, "CrashLoopBackOff")
			})
		}
		r.awaitReady(1)
		until(r.t, "the repair drains", func(ctx context.Context) bool {
			return r.api.Evict(ctx, r.first, workloads.Drain{Clock: workloads.StartDrainClock(4 * time.Second), Regardless: true}) == nil
		})
	},
	"two drains do not take both pods": func(r rack) {
		r.deploy("Deployment", 2)
		r.set(kubeapps.Starting, func(pod *corev1.Pod) bool { return pod.Spec.NodeName == r.space+"-c" })
		both := []string{r.first, r.space + "-b"}
		r.cordon(both...)
		ended := make(chan error, len(both))
		for _, node := range both {
			go func() { ended <- r.cluster.Drain(r.t.Context(), node, patient()) }()
		}
		must(r.t, <-ended)
		r.awaitReady(1)
		r.apps.Set(r.space, nil)
		must(r.t, <-ended)
	},
	"pods that cannot run elsewhere all go": func(r rack) {
		r.deployOnFirst("StatefulSet", 3)
		r.passTurn(func() { r.awaitReady(0) })
	},
	"a pod with a nodeName is evicted once": func(r rack) {
		r.apps.Deploy(r.t, "Deployment", r.space, "app", 1, "nodeName: "+r.first)
		r.awaitReady(1)
		old := r.left(r.t, r.space)
		r.passTurn(func() { r.awaitReady(1) })
		if now := r.left(r.t, r.space); len(now) != 1 || now[0] == old[0] {
			r.t.Errorf("the pods were %v, and are %v", old, now)
		}
	},
	"the reason of a denied eviction is reported": func(r rack) {
		const path = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolic"
		r.apps.Deploy(r.t, "Deployment", r.space, "app", 1, "nodeName: "+r.first)
		r.post(r.t, path+"ies", `{"metadata": {"name": "deny"}, "spec": {"validations": [{"expression": "request.namespace != '%s'", "message": "a backup runs"}],
			"matchConstraints": {"resourceRules": [{"apiGroups": [""], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["pods/eviction"]}]}}}`, r.space)
		r.post(r.t, path+"ybindings", `{"metadata": {"name": "deny"}, "spec": {"policyName": "deny", "validationActions": ["Deny"]}}`)
		// The pod returns to its node until the policy is in force.
		r.failDrain(func(left []kubernetes.Blocker) bool {
			return len(left) == 1 && strings.Contains(left[0].Why, "a backup runs")
		})
	},
}

func namesDowntime(r rack) {
	inRack := "nodeSelector: {rack: " + r.space + "}"
	r.post(r.t, "/api/v1/persistentvolumes", `{"metadata": {"name": "disk"}, "spec": {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"],
		"local": {"path": "/var/disk"}, "claimRef": {"namespace": %q, "name": "disk"}, "nodeAffinity": {"required": {"nodeSelectorTerms":
		[{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": [%q]}]}]}}}}`, r.space, r.first)
	for name, app := range map[string]struct {
		replicas int
		fields   string
	}{
		"single": {1, inRack}, "spread": {2, inRack}, "elsewhere": {1, "nodeName: " + r.space + "-b"}, "named": {2, "nodeName: " + r.first},
		"selected": {2, "nodeSelector: {kubernetes.io/hostname: " + r.first + "}"},
		"volume":   {1, inRack + ", volumes: [{name: v, persistentVolumeClaim: {claimName: disk}}]"},
	} {
		r.apps.Deploy(r.t, "Deployment", r.space, name, app.replicas, app.fields)
		until(r.t, name+" is Ready", func(ctx context.Context) bool { return r.apps.CountReady(ctx, r.space, name) == app.replicas })
	}
	r.deploy("StatefulSet", 3)
	r.set(kubeapps.Crashing, isNamed("app-2"))
	r.awaitReady(2)
	got, err := r.api.FindDowntime(r.t.Context(), []string{r.first})
	must(r.t, err)
	want := workloads.Downtime{
		Single: []workloads.Ref{{Name: "single"}}, Pinned: []workloads.Ref{{Name: "named"}, {Name: "selected"}, {Name: "volume"}}, Degraded: []workloads.Ref{{Name: "app"}},
	}
	if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b workloads.Ref) bool { return a.Name == b.Name })); diff != "" {
		r.t.Error(diff)
	}
}

func (r rack) deploy(kind string, replicas int) {
	r.t.Helper()
	r.apps.Deploy(r.t, kind, r.space, "app", replicas, "nodeSelector: {rack: "+r.space+"}")
	r.awaitReady(replicas)
}

func (r rack) deployOnFirst(kind string, replicas int) {
	r.t.Helper()
	r.cordon(r.space+"-b", r.space+"-c")
	r.deploy(kind, replicas)
	must(r.t, r.cluster.Uncordon(r.t.Context(), r.space+"-b"))
}

func (r rack) addOwnedPod(apiVersion, kind string, restart corev1.RestartPolicy) {
	r.t.Helper()
	owner := metav1.OwnerReference{APIVersion: apiVersion, Kind: kind, Name: "app", UID: "app", Controller: new(true)}
	_, err := r.Client.CoreV1().Pods(r.space).Create(r.t.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "app-1", Labels: map[string]string{"app": "app"}, OwnerReferences: []metav1.OwnerReference{owner}},
		Spec:       corev1.PodSpec{NodeName: r.first, RestartPolicy: restart, Containers: []corev1.Container{{Name: "app", Image: "example.test/app:1"}}},
	}, metav1.CreateOptions{})
	must(r.t, err)
	r.awaitReady(1)
}

func (r rack) isOnFirst(pod *corev1.Pod) bool { return pod.Spec.NodeName == r.first }

func isNamed(name string) func(*corev1.Pod) bool {
	return func(pod *corev1.Pod) bool { return pod.Name == name }
}

func (r rack) set(state kubeapps.State, matches func(*corev1.Pod) bool) {
	r.apps.Set(r.space, func(pod *corev1.Pod, _ int) kubeapps.State {
		if matches(pod) {
			return state
		}
		return kubeapps.Ready
	})
}

func (r rack) pathOf(resource string) string {
	return "/apis/apps/v1/namespaces/" + r.space + "/" + resource + "/app"
}

func (r rack) patch(resource, body string) { r.patchPath(r.pathOf(resource), body) }

func (r rack) patchPath(path, body string) {
	r.t.Helper()
	must(r.t, r.Client.CoreV1().RESTClient().Patch(types.MergePatchType).AbsPath(path).Body([]byte(body)).Do(r.t.Context()).Error())
}

func (r rack) cordon(nodes ...string) {
	r.t.Helper()
	for _, node := range nodes {
		_, err := r.cluster.Cordon(r.t.Context(), node, "run-1", "a test")
		must(r.t, err)
	}
}

// drain is the first half of a turn, and uncordon the second.
func (r rack) drain() workloads.Baseline {
	r.t.Helper()
	before, err := r.api.Record(r.t.Context(), r.first, false)
	must(r.t, err)
	r.cordon(r.first)
	must(r.t, r.cluster.Drain(r.t.Context(), r.first, patient()))
	return before
}

func (r rack) uncordon() {
	r.apps.Reboot(r.first)
	must(r.t, r.cluster.Uncordon(r.t.Context(), r.first))
}

func (r rack) passTurn(meanwhile func()) {
	r.t.Helper()
	before := r.drain()
	meanwhile()
	r.uncordon()
	r.awaitNoShortage(before)
}

// failDrain repeats a short drain until it fails as expected, so that a busy host does not matter.
func (r rack) failDrain(expected func([]kubernetes.Blocker) bool) {
	r.t.Helper()
	until(r.t, "the drain fails", func(ctx context.Context) bool {
		failed, is := errors.AsType[*kubernetes.DrainError](r.cluster.Drain(ctx, r.first, quick()))
		return is && expected(failed.Pods)
	})
}

func (r rack) awaitReady(n int) {
	r.t.Helper()
	until(r.t, fmt.Sprint(n, " Ready pods"), func(ctx context.Context) bool { return r.apps.CountReady(ctx, r.space, "app") == n })
}

func (r rack) awaitShortage(before workloads.Baseline, expected func(workloads.Shortage) bool) {
	r.t.Helper()
	until(r.t, "the shortage", func(ctx context.Context) bool {
		now, _ := r.api.Compare(ctx, before, !before.KeepsPods)
		return slices.ContainsFunc(now.Shortages, expected)
	})
}

func (r rack) awaitNoShortage(before workloads.Baseline) {
	r.t.Helper()
	until(r.t, "no shortage", func(ctx context.Context) bool {
		now, err := r.api.Compare(ctx, before, !before.KeepsPods)
		return err == nil && len(now.Shortages) == 0
	})
}
