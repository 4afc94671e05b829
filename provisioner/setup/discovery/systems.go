package discovery

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/talos-provision/provision/bmc"
)

// systems returns the machines behind a BMC. It asks once for all jobs of the BMC.
func (r *run) systems(ctx context.Context, job Job, client BMC) []string {
	if _, named := job.split(); named != "" { // a selection never grows (I16)
		return nil
	}
	r.mu.Lock()
	list := r.lists[job.Endpoint]
	if list == nil {
		list = sync.OnceValue(func() []string {
			systems, _ := client.Systems(ctx) // without a list, there is one machine, or its error says more
			return systems
		})
		r.lists[job.Endpoint] = list
	}
	r.mu.Unlock()
	return list()
}

// unseen returns jobs for the machines behind the same BMCs that are not in the results yet.
func unseen(seen []Sighting) []Job {
	known := map[string][]string{} // systems by the endpoint of their BMC
	for _, s := range seen {
		if s.Status == Answered {
			known[s.Endpoint] = append(known[s.Endpoint], s.Identity.System)
		}
	}
	var jobs []Job
	for _, s := range seen {
		if len(s.Systems) < 2 {
			continue
		}
		for _, system := range s.Systems {
			if slices.Contains(known[s.Endpoint], system) {
				continue
			}
			known[s.Endpoint] = append(known[s.Endpoint], system)
			job := Job{Target: s.Target, BMC: s.BMC, Key: s.Key, Pin: s.Pin}
			if s.Node != nil && s.BMC.Fingerprint != "" { // a new file does not inherit the pin of another node
				job.Key, job.Pin, job.BMC.Fingerprint = s.node().BMC.Fingerprint, true, ""
			}
			job.BMC.System = system
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// joined adds the results of later jobs after those of the same BMC. They replace a result without
// a machine, which several machines had caused.
func joined(seen, more []Sighting) []Sighting {
	last, others := map[string]int{}, map[string][]Sighting{}
	for i, s := range seen {
		last[s.Endpoint] = i
	}
	for _, s := range more {
		others[s.Endpoint] = append(others[s.Endpoint], s)
	}
	all := make([]Sighting, 0, len(seen)+len(more))
	for i, s := range seen {
		if s.Node != nil || !errors.Is(s.Err, bmc.ErrAmbiguousSystem) || len(s.Systems) < 2 {
			all = append(all, s)
		}
		if last[s.Endpoint] == i {
			all = append(all, others[s.Endpoint]...)
		}
	}
	return all
}
