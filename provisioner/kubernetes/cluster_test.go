package kubernetes_test

import (
	"testing"
)

// TestCluster runs all scenarios with one real API server.
func TestCluster(t *testing.T) {
	t.Parallel()
	l := newLab(t, "127.72.0.1")
	for _, group := range [][]scenario{nodeScenarios, cordonScenarios, drainScenarios, checkScenarios, accessScenarios, rotationScenarios} {
		for _, s := range group {
			t.Run(s.name, func(t *testing.T) {
				t.Parallel()
				s.run(t, l)
			})
		}
	}
}

// scenario is a test that has its own nodes and namespaces.
type scenario struct {
	name string
	run  func(*testing.T, lab)
}
