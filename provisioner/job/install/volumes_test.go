package install

import (
	"context"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
)

// slowLister is a node in maintenance whose first probes end before it has listed its volumes.
type slowLister struct {
	*site
	slow, probes int
}

func (s *slowLister) Probe(ctx context.Context, host string) talos.Observation {
	o := s.site.Probe(ctx, host)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.probes++; s.probes > s.slow {
		o.Volumes = []talos.Volume{}
	}
	return o
}

func TestI14AReinstallationDoesNotTakeUnreadVolumesForEmptyDisks(t *testing.T) {
	t.Parallel()
	for slow, want := range map[int]api.Cause{2: "", 1000: api.CauseVolumes} {
		s := &slowLister{site: &site{answers: map[string]talos.Observation{"10.0.0.1": {State: talos.Maintenance, Facts: board1}}}, slow: slow}
		c, n, _ := inLife(t, s.site, lifecycle.Maintenance, stepNone)
		c.env.opts.Prober, n.run.observer.Probe, n.reinstall = s, s.Probe, true
		n.volumes = nil
		if _, err := n.configuration.disks.prepareDisks(t.Context()); causeOf(err) != want || want == "" && (err != nil || s.probes <= slow) {
			t.Errorf("%d slow probes: %v after %d probes, want the cause %q", slow, err, s.probes, want)
		}
	}
}
