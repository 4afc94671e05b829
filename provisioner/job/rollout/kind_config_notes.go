package rollout

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// observerFindings says what try mode will not check (I21), and warns of an order that may fail.
func (k configChange) observerFindings(plan Plan) (found []finding.Finding) {
	keysOf := func(observer compare.Observer, role string) (paths []string) {
		for _, n := range plan.with(ActionUpgrade) {
			if role == "" || n.Role == role {
				paths = append(paths, n.machine.Drift.Observers[observer]...)
			}
		}
		return slices.Compact(slices.Sorted(slices.Values(paths)))
	}
	if paths := keysOf(compare.NotVerified, ""); len(paths) > 0 && !k.isVerifiedByRotation(plan) {
		found = append(found, finding.Find(finding.CodeNotVerified, "", "the effect of these keys is not verified: %s", strings.Join(paths, ", ")))
	}
	if paths := keysOf(compare.ObserveManifests, ControlPlane); len(paths) > 0 && len(keysOf(compare.ObserveKubelet, Worker)) > 0 {
		found = append(found, finding.Find(finding.CodeTwoCommits, "", "the workers' kubelets change before the control planes get %s", strings.Join(paths, ", ")))
	}
	return found
}

// isVerifiedByRotation reports whether a plan only changes secrets, which the last step of a pass checks.
func (k configChange) isVerifiedByRotation(plan Plan) bool {
	changesMore := slices.ContainsFunc(plan.Nodes, func(n PlanNode) bool { return n.machine.Drift.BesidesSecrets })
	return k.r.o.Rotation != nil && !k.r.o.NoDrain && !changesMore
}
