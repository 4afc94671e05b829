package contract

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// api is the Kubernetes API at the cluster's endpoint.
type api struct{ *rest.RESTClient }

// kubernetes connects with the kubeconfig of a control plane, or skips the test.
func (s suite) kubernetes() (a api) {
	s.Helper()
	if s.NoKubernetes {
		s.Skip("the cluster has no Kubernetes API")
	}
	s.must("connect to Kubernetes", s.controlPlanes()[0].call(func(ctx context.Context, c *client.Client) error {
		kubeconfig, err := c.Kubeconfig(ctx)
		if err != nil {
			return err
		}
		config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
		if err != nil {
			return err
		}
		config.QPS, config.NextProtos = -1, []string{"http/1.1"} // HTTP/2 would keep a connection to the last holder of the VIP
		a.RESTClient, err = rest.UnversionedRESTClientFor(dynamic.ConfigFor(config))
		return err
	}))
	return a
}

func (a api) get(path string, into any) look {
	return func(ctx context.Context) error {
		body, err := a.Get().AbsPath(path).MaxRetries(0).DoRaw(ctx)
		if err != nil {
			return err
		}
		return json.Unmarshal(body, into)
	}
}

// nodeHas succeeds if a Node has this value of the label "tier", and as wanted the taint "dedicated".
func (a api) nodeHas(name, tier string, tainted bool) look {
	return func(ctx context.Context) error {
		var n corev1.Node
		if err := a.get("/api/v1/nodes/"+name, &n)(ctx); err != nil {
			return err
		}
		has := slices.Contains(n.Spec.Taints, corev1.Taint{Key: "dedicated", Value: "db", Effect: corev1.TaintEffectNoSchedule})
		return errors.Join(expect(n.Labels["tier"], tier, nil), expect(has, tainted, nil))
	}
}

// A worker updates its Node as its kubelet, which may neither change taints nor give itself a role.
// Talos makes a resource for each label and taint, and may send an update between two of them. So only a label that
// comes later than the refused one is certain to be kept out.
func (s suite) labelsAndTaints() {
	const (
		label = `machine: {nodeLabels: {tier: %s}}`
		taint = `machine: {nodeTaints: {dedicated: "db:NoSchedule"}}`
		role  = `machine: {nodeLabels: {node-role.kubernetes.io/worker: ""}}`
	)
	k, worker, controlPlane := s.kubernetes(), s.worker(), s.controlPlanes()[0]
	before, name, tier := worker.original(), worker.name(), ""
	current := before
	for i, refused := range []struct {
		patch  string
		wanted look
	}{
		{taint, exists[*k8s.NodeTaintSpec](worker, "dedicated")},
		{role, exists[*k8s.NodeLabelSpec](worker, "node-role.kubernetes.io/worker")},
	} {
		worker.apply(s.patched(current, refused.patch))
		s.eventually("Talos wants "+refused.patch, refused.wanted)
		next := fmt.Sprint("t", i)
		current = s.patched(before, fmt.Sprintf(label, next))
		worker.apply(s.patched(current, refused.patch))
		s.keeps("nothing arrives with "+refused.patch, k.nodeHas(name, tier, false))
		s.eventually("Talos calls it ready", worker.ready)
		worker.apply(current)
		s.eventually("the label arrives alone", k.nodeHas(name, next, false))
		tier = next
	}

	before, name = controlPlane.original(), controlPlane.name()
	controlPlane.apply(s.patched(s.patched(before, fmt.Sprintf(label, "top")), taint))
	s.eventually("a control plane gets both", k.nodeHas(name, "top", true))
	controlPlane.apply(before)
	s.eventually("it loses both", k.nodeHas(name, "", false))
}

const configMaps = "/api/v1/namespaces/default/configmaps/"

// inline returns a patch with a manifest for each name: a ConfigMap with the value.
func inline(value string, names ...string) string {
	manifests := make([]string, 0, len(names))
	for _, name := range names {
		manifests = append(manifests, fmt.Sprintf(`{name: %[1]s, contents: "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: %[1]s}\ndata: {value: %s}"}`, name, value))
	}
	return "cluster: {inlineManifests: [" + strings.Join(manifests, ", ") + "]}"
}

func (a api) configMapHas(name, value string) look {
	return func(ctx context.Context) error {
		var m corev1.ConfigMap
		err := a.get(configMaps+name, &m)(ctx)
		return expect(m.Data["value"], value, err)
	}
}

// Talos goes through the manifests in the order of their names. So when the last exists, it has seen the others.
func (s suite) manifests() {
	k, n := s.kubernetes(), s.controlPlanes()[0]
	before := n.original()
	n.apply(s.patched(before, inline("old", "a-changed", "b-deleted")))
	s.eventually("the objects are created", k.configMapHas("b-deleted", "old"))
	s.must("delete one", func(ctx context.Context) error { return k.Delete().AbsPath(configMaps + "b-deleted").Do(ctx).Error() })

	n.apply(s.patched(before, inline("new", "a-changed", "b-deleted", "c-added")))
	s.eventually("a new object is created", k.configMapHas("c-added", "new"))
	s.must("the changed one is not updated", k.configMapHas("a-changed", "old"))
	s.must("the deleted one does not come back", func(ctx context.Context) error {
		return expect(apierrors.IsNotFound(k.configMapHas("b-deleted", "")(ctx)), true, nil)
	})

	n.apply(s.patched(before, inline("new", "d-last")))
	s.eventually("a new object is created", k.configMapHas("d-last", "new"))
	s.must("nothing is pruned", k.configMapHas("a-changed", "old"))
}
