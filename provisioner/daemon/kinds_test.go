package daemon

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestAnInterruptedRolloutNamesTheCommandThatContinuesIt(t *testing.T) {
	t.Parallel()
	for kind, command := range map[rollout.Software]string{
		"": "resume --cluster demo", "config": "resume --cluster demo", "reboot": "resume --cluster demo", "removal": "remove",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newSite(t, openState(t), versions("g1", good, good), done)
			must(t, s.h.state.SaveUpgradeRun("demo", rollout.Run{ID: "U0", Cluster: "demo", Software: kind}))
			must(t, s.h.state.RecordUpgrade("demo", "node-1", rollout.Record{Run: "U0", Cluster: "demo", Node: "node-1"}, store.Event{}))
			all, err := s.Upgrades(t.Context())
			if err != nil || len(all) != 1 || !strings.Contains(all[0].Stopped, "`provision "+command+"`") {
				t.Errorf("kind %q: %+v, %v", kind, all, err)
			}
		})
	}
}

func TestAConfigChangeIsNeverAnnouncedAsAnUpgrade(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", good, good), done)
		request := api.UpgradeRequest{Cluster: "demo", Config: true}
		s.queue.wait(&requestedUpgrade{Request: request, Run: "C1"}, nil, time.Now())
		for _, err := range []error{nil, rollout.ErrFailed, rollout.ErrWithdrawn} {
			s.reconciler.announceEnd(request, rollout.Result{Run: "C1", Software: "config"}, err)
		}
		announced := 0
		must(t, s.h.state.EventsAfter(0, func(_ uint64, e store.Event) bool {
			if e.Run == "C1" && strings.Contains(e.Message, "config") && !strings.Contains(e.Message, "upgrade") {
				announced++
			}
			return true
		}))
		if announced != 4 {
			t.Errorf("%d of 4 events speak of a config and not of an upgrade", announced)
		}
	})
}
