package daemon

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

// interruptedSite runs the upgrade of an operator, which lasts until it is stopped.
func interruptedSite(t *testing.T) *site {
	t.Helper()
	s := newSite(t, openState(t), versions("g1", good), done)
	s.suspendNow() // so that the daemon does not upgrade by itself
	s.Apply(versions("g2", fixed))
	s.h.set(func() { s.h.run = untilStopped })
	s.command(api.UpgradeRequest{Cluster: "demo"})
	time.Sleep(10 * time.Second)
	s.h.set(func() { s.h.requests = nil })
	return s
}

func TestI8AnOrderedRolloutOutlastsAClusterThatIsDownAfterARestart(t *testing.T) {
	t.Parallel()
	for name, down := range map[string]func(*upgrading){
		"no Lease": func(h *upgrading) {
			h.run = func(context.Context) error { return errors.New("connection refused") }
		},
		"no health": func(h *upgrading) { h.run = func(context.Context) error { return rollout.ErrParked } },
		"no API": func(h *upgrading) {
			h.findings = []finding.Finding{finding.Find(finding.CodeKubernetesAPI, "", "it does not respond")}
			h.owed = []rollout.BegunHook{{Hook: "backups"}}
			h.run = failing
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := interruptedSite(t)
			s.h.set(func() { down(s.h) })
			s.restart(versions("g2", fixed))
			idle()
			s.h.set(func() {
				s.h.findings = nil
				s.h.run = done
				s.h.requests = nil
			})
			s.expect("after "+name, "demo suspend", 1)
		})
	}
}

func TestI19AnOrderedRolloutThatFailsOnANodeAfterARestartIsNotTriedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := interruptedSite(t)
		s.h.set(func() { s.h.run = failing })
		s.restart(versions("g2", fixed))
		s.expect("after the failure", "demo suspend, demo failure", 1)
	})
}
