package talosnode

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/resources/k8s"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// Objects are what a node writes to the Kubernetes API. Each config that it runs makes new Objects,
// which never change.
type Objects struct {
	// Labels and Taints are those of its Node. A taint has the form "value:effect" or "effect".
	Labels, Taints map[string]string
	// Manifests are the objects of a control plane's bootstrap manifests, in their order.
	Manifests []*unstructured.Unstructured
	// Inventory means that it lists them in a ConfigMap, as Talos does from 1.13 on (manifest_apply.go).
	Inventory bool
}

// publishObjects is called once for each active config (Talos: node_label_spec.go, node_taint_spec.go
// and extra_manifest.go in controllers/k8s).
func (s *system) publishObjects(cfg config.Provider) {
	objects := new(Objects)
	if node := cfg.K8sNodeConfig(); node != nil {
		objects.Labels, objects.Taints = node.Labels(), node.Taints()
	}
	s.publishNodeSpecs(objects)
	if cfg.Machine().Type().IsControlPlane() {
		minor, _ := minorOf(s.version) // the version was checked at the start
		objects.Inventory = minor >= 13
		manifests := manifestsOf(cfg)
		s.addExtraManifests(cfg, manifests)
		ids := slices.Sorted(maps.Keys(manifests))
		for _, id := range ids {
			modify(s, k8s.NewManifest(k8s.ControlPlaneNamespaceName, id), func(r *k8s.Manifest) { r.TypedSpec().Items = manifests[id] })
			for _, item := range manifests[id] {
				objects.Manifests = append(objects.Manifests, &unstructured.Unstructured{Object: item.Object})
			}
		}
		s.keepOnly(k8s.NewManifest(k8s.ControlPlaneNamespaceName, ""), ids)
	}
	s.cluster.change(func() { s.self.objects = objects })
}

func (s *system) publishNodeSpecs(objects *Objects) {
	for key, value := range objects.Labels {
		modify(s, k8s.NewNodeLabelSpec(key), func(r *k8s.NodeLabelSpec) { *r.TypedSpec() = k8s.NodeLabelSpecSpec{Key: key, Value: value} })
	}
	for key, taint := range objects.Taints {
		value, effect, found := strings.Cut(taint, ":")
		if !found {
			value, effect = "", value
		}
		modify(s, k8s.NewNodeTaintSpec(key), func(r *k8s.NodeTaintSpec) {
			*r.TypedSpec() = k8s.NodeTaintSpecSpec{Key: key, Value: value, Effect: effect}
		})
	}
	s.keepOnly(k8s.NewNodeLabelSpec(""), slices.Collect(maps.Keys(objects.Labels)))
	s.keepOnly(k8s.NewNodeTaintSpec(""), slices.Collect(maps.Keys(objects.Taints)))
}

// parseManifest returns the objects of a text. Like Talos (adapters/k8s/manifest.go), it takes
// a document that begins with a brace for JSON.
func parseManifest(text string) (items []k8s.SingleManifest, err error) {
	for reader := yaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text))); ; {
		document, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return items, nil
		}
		if err == nil {
			document, err = yaml.ToJSON(document)
		}
		if err != nil {
			return nil, fmt.Errorf("error converting manifest to JSON: %w", err)
		}
		var item k8s.SingleManifest
		if err := json.Unmarshal(document, &item.Object); err != nil {
			return nil, fmt.Errorf("error loading JSON manifest into unstructured: %w", err)
		}
		if len(item.Object) > 0 {
			items = append(items, item)
		}
	}
}

// APIServes reports whether the endpoint of the named cluster answers. It leads to the holder of the VIP
// if the control planes have one, and otherwise to any API server that is ready.
func (c *Clusters) APIServes(cluster string) (serves bool) {
	for _, one := range c.named(cluster) {
		one.read(func() {
			for _, p := range one.members() {
				reached := len(p.network.Shared) == 0 || p == one.vipHolder()
				serves = serves || reached && p.up && p.pods[0].Ready() && one.quorum()
			}
		})
	}
	return serves
}
