package install_test

import (
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
)

func TestTheServiceMonitorSelectsTheServiceAndThatThePods(t *testing.T) {
	t.Parallel()
	byKind := map[string]*unstructured.Unstructured{}
	for _, o := range rendered(t, monitored(t, "base")) {
		byKind[o.GetKind()] = o
	}
	labelsAt := func(kind string, path ...string) labels.Set {
		found, _, err := unstructured.NestedStringMap(byKind[kind].Object, path...)
		must(t, err)
		return found
	}
	for _, pair := range []struct{ selector, target labels.Set }{
		{labelsAt("ServiceMonitor", "spec", "selector", "matchLabels"), labelsAt("Service", "metadata", "labels")},
		{labelsAt("Service", "spec", "selector"), labelsAt("Deployment", "spec", "template", "metadata", "labels")},
	} {
		if len(pair.selector) == 0 || !pair.selector.AsSelector().Matches(pair.target) {
			t.Errorf("%v does not select %v", pair.selector, pair.target)
		}
	}
}
