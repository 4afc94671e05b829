package guard

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// gatesPerRecovery makes the default time for storage two hours without progress, because one large volume can take that long.
const gatesPerRecovery = 12

// Storage keeps a node from going down while replicated data lacks a copy (I27). The zero value finds nothing.
type Storage struct {
	api workloads.API
	own maintenance.Checks
}

// NewStorage takes the user's checks, because one may replace ours for a storage operator.
func NewStorage(client Kubernetes, own maintenance.Checks) Storage {
	return Storage{api: client.Workloads(), own: own}
}

// Read asks the storage operators once.
func (s Storage) Read(ctx context.Context) workloads.Storage {
	if s.api == nil {
		return workloads.Storage{}
	}

	return s.api.ReadStorage(ctx, s.own)
}

// StorageVerdict has the lists that a plan shows. Each may be empty.
type StorageVerdict struct {
	// Degraded are the faults that nobody has accepted, and Accepted the others.
	Degraded, Accepted string
	// Awaited are the operators that a job waits for, and Unchecked the storage that it cannot wait for.
	Awaited, Unchecked string
}

// Judge compares a reading with the accepted faults, for a plan that takes some Nodes down.
func (s Storage) Judge(ctx context.Context, now workloads.Storage, accepted map[string]int, nodes []string) StorageVerdict {
	if s.api == nil {
		return StorageVerdict{}
	}

	refused := now.Without(accepted)
	unchecked := slices.Clone(now.Unchecked)
	drivers, _ := s.api.FindUncheckedDrivers(ctx, s.own, nodes) // the plan only loses a note
	for _, driver := range drivers {
		unchecked = append(unchecked, "the CSI driver "+driver)
	}

	return StorageVerdict{
		Degraded:  refused.DescribeFaults(),
		Accepted:  now.Without(refused.Extents()).DescribeFaults(),
		Awaited:   english.WordSeries(now.Awaited, "and"),
		Unchecked: strings.Join(unchecked, ", "),
	}
}

// RecoveryPatience returns how long storage is awaited without progress.
func RecoveryPatience(gate time.Duration) time.Duration { return gatesPerRecovery * gate }

// StorageFindings reports the storage in a plan. A job that has begun waits for degraded data, because it may be the cause.
func StorageFindings(v StorageVerdict, hasBegun bool) (found []finding.Finding) {
	if v.Degraded != "" {
		f := finding.Find(finding.CodeStorageDegraded, "", "%s", v.Degraded)
		if hasBegun {
			f.Blocks = finding.ScopeNote
			f.Hint = "nothing, if it is recovering, because the job waits for that; otherwise repair it, or accept it with --accept-degraded-storage"
		}
		found = append(found, f)
	}
	if v.Accepted != "" {
		f := finding.Find(finding.CodeStorageDegraded, "", "this is accepted, although a further node may take the last copy down: %s", v.Accepted)
		f.Blocks = finding.ScopeNote
		f.Hint = "nothing; the job still waits for whatever else is missing"
		found = append(found, f)
	}
	if v.Awaited != "" {
		found = append(found, finding.Find(finding.CodeCheckPassed, "", "each node waits until the data of %s has recovered", v.Awaited))
	}
	if v.Unchecked != "" {
		f := finding.Find(finding.CodeNotVerified, "", "nothing checks that this storage has recovered before the next node goes down: %s", v.Unchecked)
		f.Hint = "nothing, if it keeps no replicas on the nodes; otherwise add a check to upgrade.checks that is named after it"
		found = append(found, f)
	}

	return found
}
