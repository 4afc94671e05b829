package daemon

import (
	"sync"
	"time"
)

// maxRunPause is the longest pause between two runs that the daemon starts without a request, and that
// fail, for example because images are unavailable.
const maxRunPause = time.Minute

// backoff is a pause between attempts. It doubles each time.
type backoff struct {
	pause time.Duration
	until time.Time
}

// next returns the following pause, which begins now.
func (b backoff) next(first, longest time.Duration) backoff {
	pause := min(max(2*b.pause, first), longest)
	return backoff{pause, time.Now().Add(pause)}
}

// backoffs has the clusters whose last run failed.
type backoffs struct {
	mu        sync.Mutex
	byCluster map[string]backoff
}

// note updates the pause of a cluster after a run.
func (b *backoffs) note(cluster string, failed bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !failed {
		delete(b.byCluster, cluster)
		return
	}
	if b.byCluster == nil {
		b.byCluster = map[string]backoff{}
	}
	b.byCluster[cluster] = b.byCluster[cluster].next(retryInterval, maxRunPause)
}

// pauses reports whether the daemon waits after a failed run before it starts another one without a request.
func (b *backoffs) pauses(cluster string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return time.Now().Before(b.byCluster[cluster].until)
}
