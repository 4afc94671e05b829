package hooks_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// storageObject is a manifest, and where it is created.
type storageObject struct {
	resource            schema.GroupVersionResource
	namespace, manifest string
}

// Rook: pkg/operator/ceph/cluster/cephstatus.go.
func cephCluster(health string) storageObject {
	return storageObject{schema.GroupVersionResource{Group: "ceph.rook.io", Version: "v1", Resource: "cephclusters"}, "rook-ceph",
		"{apiVersion: ceph.rook.io/v1, kind: CephCluster, metadata: {name: rook-ceph}, status: {ceph: {health: " + health + "}}}"}
}

// Rook: design/ceph/ceph-managed-disruptionbudgets.md.
func cephBudget(name, maxUnavailable string) storageObject {
	return storageObject{schema.GroupVersionResource{Group: "policy", Version: "v1", Resource: "poddisruptionbudgets"}, "rook-ceph",
		"{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: " + name + "}, spec: {maxUnavailable: " + maxUnavailable + "}}"}
}

// longhorn-manager: k8s/pkg/apis/longhorn/v1beta2/volume.go.
func longhornVolume(state, robustness string) storageObject {
	return storageObject{schema.GroupVersionResource{Group: "longhorn.io", Version: "v1beta2", Resource: "volumes"}, "longhorn-system",
		"{apiVersion: longhorn.io/v1beta2, kind: Volume, metadata: {generateName: pvc-}, status: {state: " + state + ", robustness: " + robustness + "}}"}
}

func TestTheStorageChecksOfTheManualWaitForARecovery(t *testing.T) {
	t.Parallel()
	s := newSite(t, "127.71.4.20")
	asLonghorn := strings.NewReplacer("ceph.rook.io", "longhorn.io", "CephCluster", "Volume", "cephcluster", "volume", "name: v1", "name: v1beta2")
	for namespace, crd := range map[string]string{"rook-ceph": definition, "longhorn-system": asLonghorn.Replace(definition)} {
		s.apply("apiextensions.k8s.io", "v1", "customresourcedefinitions", "", crd)
		s.apply("", "v1", "namespaces", "", "{apiVersion: v1, kind: Namespace, metadata: {name: "+namespace+"}}")
	}
	policies := map[string]string{}
	for _, snippet := range userdocs.Snippets(t, "../../..", "docs/storage.md") {
		for operator, group := range map[string]string{"Rook": "ceph.rook.io", "Longhorn": "longhorn.io"} {
			if snippet.Lang == "yaml" && strings.Contains(snippet.Text, group) {
				policies[operator] = strings.TrimPrefix(snippet.Text, "upgrade:\n")
			}
		}
	}
	healthy := longhornVolume("attached", "healthy")
	for name, c := range map[string]struct {
		operator string
		objects  []storageObject
		failing  string
	}{
		"clean":         {"Rook", []storageObject{cephCluster("HEALTH_OK"), cephBudget("rook-ceph-osd", "1")}, ""},
		"a warning":     {"Rook", []storageObject{cephCluster("HEALTH_WARN"), cephBudget("rook-ceph-osd", "1")}, "ceph"},
		"an old health": {"Rook", []storageObject{cephCluster("HEALTH_OK"), cephBudget("rook-ceph-osd-host-w-2", "0")}, "ceph-budgets"},
		"detached":      {"Longhorn", []storageObject{healthy, longhornVolume("detached", "unknown")}, ""},
		"degraded":      {"Longhorn", []storageObject{healthy, longhornVolume("attached", "degraded")}, "longhorn"},
		"faulted":       {"Longhorn", []storageObject{healthy, longhornVolume("detached", "faulted")}, "longhorn"},
		"attaching":     {"Longhorn", []storageObject{healthy, longhornVolume("attaching", "unknown")}, "longhorn"},
		"a lost engine": {"Longhorn", []storageObject{healthy, longhornVolume("attached", "unknown")}, "longhorn"},
		"no volume":     {"Longhorn", nil, "longhorn"},
	} {
		for _, o := range c.objects {
			s.apply(o.resource.Group, o.resource.Version, o.resource.Resource, o.namespace, o.manifest)
		}
		got := seen(t, s.set(policies[c.operator]), "w-1")
		if !slices.Equal(slices.Sorted(maps.Keys(got)), strings.Fields(c.failing)) {
			t.Errorf("%s: %v fail, want %q", name, got, c.failing)
		}
		for _, o := range c.objects {
			if err := s.objects.Resource(o.resource).Namespace(o.namespace).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}); err != nil {
				t.Fatal(err)
			}
		}
	}
}
