package standins

import (
	"context"
	"testing"

	"k8s.io/apimachinery/pkg/labels"
)

// Apply creates the objects of a manifest in a namespace that the test uses for nothing else. The manifest is a
// template that can use crd, list, OWNER_UID and the definitions of manifests/common.yaml.
func (c *Cluster) Apply(t testing.TB, namespace, manifest string) {
	t.Helper()
	c.run(t, &operator{namespace: namespace, manifest: parseManifest(t, manifest), leavesPods: true})
}

// Maintain is Apply by an operator that creates its pods again when they are evicted.
func (c *Cluster) Maintain(t testing.TB, namespace, manifest string) {
	t.Helper()
	c.run(t, &operator{namespace: namespace, manifest: parseManifest(t, manifest)})
}

// WatchReady returns a function that says how few pods with some labels have been Ready at once, from now on.
func (c *Cluster) WatchReady(t testing.TB, namespace string, match labels.Set) (fewest func() int) {
	t.Helper()
	seen := -1
	count := func(_ context.Context, v view) {
		if ready := v.countReady(namespace, match); seen < 0 || ready < seen {
			seen = ready
		}
	}
	c.run(t, &operator{namespace: "watch-" + namespace, manifest: parseManifest(t, "\n"), step: count})

	return func() int { return read(c, func() int { return seen }) }
}
