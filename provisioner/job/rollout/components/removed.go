package components

import (
	"context"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// removedKinds reports the kinds of objects that somebody uses and that the target no longer has.
func (r *Runner) removedKinds(ctx context.Context) []finding.Finding {
	ctx, cancel := context.WithTimeout(ctx, r.o.Timeouts.Call)
	defer cancel()
	kinds, err := r.o.API.Deprecated(ctx)
	if err != nil {
		return []finding.Finding{finding.Find(finding.CodeObsoleteUnknown, "", "cannot check for clients of APIs that are removed in %s: %v", r.o.Target, err)}
	}
	var found []finding.Finding
	for _, k := range kinds {
		removed, err := release.ParseVersion(k.RemovedIn + ".0")
		if err == nil && removed.Compare(r.o.Target) <= 0 {
			found = append(found, finding.Find(finding.CodeObsolete, "", "a client requested %s, which is removed in Kubernetes %s", k.Name, k.RemovedIn))
		}
	}
	return found
}
