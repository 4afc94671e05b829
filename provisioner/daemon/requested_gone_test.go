package daemon

import (
	"testing"
	"testing/synctest"

	"github.com/talos-provision/provision/provisioner/api"
)

func TestAnUpgradeThatWaitsIsDroppedWithItsCluster(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t, openState(t), versions("g1", good), done)
		must(t, s.queue.saveRequested(&requestedUpgrade{Request: api.UpgradeRequest{Cluster: "former"}, Automatic: true}))
		idle()
		if left, err := s.queue.openRequests(); err != nil || len(left) != 0 || len(s.queue.blockedUpgrades()) != 0 {
			t.Errorf("stored %v, blocked %v: %v", left, s.queue.blockedUpgrades(), err)
		}
	})
}
