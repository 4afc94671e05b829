package daemon

import (
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/talos-provision/provision/provisioner/api"
)

// jobTable has the jobs of this process: the active ones, and the newest ended one of each cluster and kind.
type jobTable struct {
	mu   sync.Mutex
	byID map[string]*job
}

func newJobTable() *jobTable { return &jobTable{byID: map[string]*job{}} }

// addJob looks for a conflict under the lock that adds the job, because two requests may be planned at the same time.
func (t *jobTable) addJob(j *job) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if busy := t.findConflictLocked(j); busy != nil {
		return busy
	}
	t.byID[j.past.ID] = j
	return nil
}

// retireJob lets a job that has ended for good replace the earlier one of its kind, for which a client may have waited until now.
func (t *jobTable) retireJob(j *job, final bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byID, func(_ string, other *job) bool {
		if other == j {
			return !final
		}
		return final && other.sameKind(j) && other.past.Cluster == j.past.Cluster
	})
}

// findJob returns nil for a job that the table lacks.
func (t *jobTable) findJob(id string) *job {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[id]
}

// findObstructing returns the job because of which addJob has refused another, or nil for any other error.
func (t *jobTable) findObstructing(err error) *job {
	refusal, ok := errors.AsType[*api.Error](err)
	if !ok || len(refusal.Busy) == 0 {
		return nil
	}

	return t.findJob(refusal.Busy[0].Run)
}

func (t *jobTable) listJobs() []*job {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Values(t.byID))
}

// activeJobs returns the jobs of a cluster that have not ended.
func (t *jobTable) activeJobs(cluster string) []*job {
	return slices.DeleteFunc(t.listJobs(), func(j *job) bool { return j.past.Cluster != cluster || !j.active() })
}

// isBusy reports whether a job works on a cluster.
func (t *jobTable) isBusy(cluster string) bool { return len(t.activeJobs(cluster)) > 0 }

func (t *jobTable) findConflict(j *job) *api.Error {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.findConflictLocked(j)
}

// findConflictLocked is the rule for which jobs exclude each other in one process. The claims in the state exclude those of
// other controllers.
func (t *jobTable) findConflictLocked(j *job) *api.Error {
	for _, other := range t.byID {
		switch {
		case other.past.Cluster != j.past.Cluster, !other.active():
		case j.preempts && other.automatic:
		case j.preempts, j.sameKind(other), !j.claimsNothing && !other.claimsNothing:
			return other.busy()
		}
	}
	return nil
}

// excludeKind refuses a call while a job of one kind works on a cluster. No job begins during the call.
func excludeKind[T operation](t *jobTable, cluster string, call func() error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, j := range t.byID {
		if is[T](j) && j.past.Cluster == cluster && j.active() {
			return j.busy()
		}
	}
	return call()
}

// typedJob is a job together with its adapter, for the views of one kind.
type typedJob[T operation] struct {
	*job
	adapter T
}

// jobsOf returns the jobs of one kind, or of all kinds for operation: the active ones, and the newest ended one of each
// cluster.
func jobsOf[T operation](t *jobTable) (all []typedJob[T]) {
	for _, j := range t.listJobs() {
		if adapter, ok := j.op.(T); ok {
			all = append(all, typedJob[T]{j, adapter})
		}
	}
	return all
}

// activeJobsOf is like jobsOf, without the ended ones.
func activeJobsOf[T operation](t *jobTable) []typedJob[T] {
	return slices.DeleteFunc(jobsOf[T](t), func(j typedJob[T]) bool { return !j.active() })
}

// newestJobsOf returns the newest of jobsOf for each cluster.
func newestJobsOf[T operation](t *jobTable) map[string]typedJob[T] {
	newest := map[string]typedJob[T]{}
	for _, j := range jobsOf[T](t) {
		if _, found := newest[j.past.Cluster]; !found || j.active() {
			newest[j.past.Cluster] = j
		}
	}
	return newest
}

// activeJobOf returns the job of one kind that works on a cluster.
func activeJobOf[T operation](t *jobTable, cluster string) (typedJob[T], bool) {
	for _, j := range t.listJobs() {
		if adapter, ok := j.op.(T); ok && j.past.Cluster == cluster && j.active() {
			return typedJob[T]{j, adapter}, true
		}
	}
	return typedJob[T]{}, false
}

// hasActive reports whether activeJobOf finds one.
func hasActive[T operation](t *jobTable, cluster string) bool {
	_, found := activeJobOf[T](t, cluster)
	return found
}
