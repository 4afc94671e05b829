package operators_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes/operators"
)

func TestOnlyABudgetThatRookWillLiftIsAwaited(t *testing.T) {
	t.Parallel()
	const (
		daemon = `apiVersion: v1, kind: Pod, metadata: {name: osd-0, labels: {topology-location-host: w-2}}`
		remedy = "kubectl delete poddisruptionbudget --namespace rook rook-ceph-osd-host-w-2"
	)
	budget := func(name, host string, age time.Duration) string {
		return fmt.Sprintf(`apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: %s, creationTimestamp: %q},
			spec: {selector: {matchLabels: {topology-location-host: %s}}}`, name, ago(age), host)
	}
	usual := func(age time.Duration) string { return budget("rook-ceph-osd", "w-2", age) }
	guarding := func(host string) string { return budget("rook-ceph-osd-host-"+host, host, time.Hour) }
	managed := ceph("") + ", spec: {disruptionManagement: {managePodBudgets: true}}"

	for name, tt := range map[string]struct {
		cluster    cluster
		faults     int
		isLeftover bool
	}{
		"the usual budget":             {with(managed, daemon, usual(time.Hour)), 0, false},
		"a host recovers":              {with(managed, daemon, guarding("w-2")), 1, false},
		"a host has just gone down":    {with(managed, daemon, usual(2*time.Hour), guarding("w-2")), 1, false},
		"its host has been removed":    {with(managed, daemon, usual(time.Minute), guarding("w-9")), 0, false},
		"that, and a host recovers":    {with(managed, daemon, guarding("w-9"), guarding("w-2")), 1, false},
		"Rook has passed it over":      {with(managed, daemon, usual(time.Minute), guarding("w-2")), 1, true},
		"Rook manages no more budgets": {with(ceph(""), daemon, guarding("w-2")), 1, true},
	} {
		now := operators.ReadStorage(t.Context(), tt.cluster, nil)
		if len(now.Faults) != tt.faults || strings.Contains(now.DescribeFaults(), remedy) != tt.isLeftover {
			t.Errorf("%s: %+v", name, now)
		}
	}
}
