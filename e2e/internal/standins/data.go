package standins

import (
	"slices"
	"time"
)

// Forever is a recovery that ends only when the test shortens it.
const Forever = 1000 * time.Hour

// usualRecovery is so short that it delays no test.
const usualRecovery = time.Second

// Data is a stand-in's own account of the copies of some data. Clients write all the time, so a copy is stale when its
// daemon has been away, and then recovers.
type Data struct {
	cluster  *Cluster
	replicas []*replica
	fewest   int
	// isWatched means that all copies have started. Until then, they need no recovery.
	isWatched bool
}

// replica is one copy. Its exported names are for manifests.
type replica struct {
	Node string
	// Progress goes from 0 to 1 in a recovery.
	Progress float64
	// HealthyAt is when it last became current, and FailedAt when it last stopped being so.
	HealthyAt, FailedAt string

	process  string
	since    time.Time
	recovery time.Duration
	isLost   bool
}

func (r *replica) IsAway() bool    { return r.process == "" }
func (r *replica) IsCurrent() bool { return !r.IsAway() && r.Progress >= 1 }

func (c *Cluster) newData(nodes []string) *Data {
	d := &Data{cluster: c}
	for _, node := range nodes {
		d.replicas = append(d.replicas, &replica{Node: node})
	}

	return d
}

// observe advances the copies. findProcess names the process that serves a node's copy, or returns "".
func (d *Data) observe(now time.Time, findProcess func(node string) string) {
	for _, r := range d.replicas {
		r.observe(now, findProcess(r.Node))
	}

	if !d.isWatched && d.countCurrent() == len(d.replicas) {
		d.isWatched, d.fewest = true, len(d.replicas)
		for _, r := range d.replicas {
			r.recovery = usualRecovery
		}
	}

	d.fewest = min(d.fewest, d.countCurrent())
}

func (r *replica) observe(now time.Time, process string) {
	wasCurrent := r.IsCurrent()
	if r.isLost {
		process = ""
	}

	if process != r.process {
		r.process, r.since, r.Progress = process, now, 0
	}
	if !r.IsAway() && !r.IsCurrent() {
		r.Progress = min(1, float64(now.Sub(r.since))/float64(r.recovery+1))
	}

	switch {
	case r.IsCurrent() && !wasCurrent:
		r.HealthyAt = formatTime(now)
	case !r.IsCurrent() && wasCurrent:
		r.FailedAt = formatTime(now)
	}
}

func (d *Data) countCurrent() (count int) {
	for _, r := range d.replicas {
		if r.IsCurrent() {
			count++
		}
	}

	return count
}

// findReplica returns nil if the node has none.
func (d *Data) findReplica(node string) *replica {
	if i := slices.IndexFunc(d.replicas, func(r *replica) bool { return r.Node == node }); i >= 0 {
		return d.replicas[i]
	}

	return nil
}

// SetRecovery sets how long a node's copy needs after its daemon has started. It also changes a recovery in progress.
func (d *Data) SetRecovery(node string, recovery time.Duration) {
	d.cluster.change(func() { d.findReplica(node).recovery = recovery })
}

// Lose fails the disk of a node's copy for good.
func (d *Data) Lose(node string) {
	d.cluster.change(func() { d.findReplica(node).isLost = true })
}

// Current returns how many copies are up to date and online.
func (d *Data) Current() int { return read(d.cluster, d.countCurrent) }

// Fewest returns the least that Current has been.
func (d *Data) Fewest() int { return read(d.cluster, func() int { return d.fewest }) }

// IsRecovering reports whether the daemon of a node's copy runs, and the copy is not current yet.
func (d *Data) IsRecovering(node string) bool {
	return read(d.cluster, func() bool {
		r := d.findReplica(node)
		return !r.IsAway() && !r.IsCurrent()
	})
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
