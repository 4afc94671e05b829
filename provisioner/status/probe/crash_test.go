package probe

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/talos"
)

func TestTheVerdictOfASweepQuotesAnAPIServerThatCrashes(t *testing.T) {
	withSite(t, 2, func(s *site) {
		s.change(0, func(v *vitals) { v.UnreadyPods = []talos.Component{talos.APIServer} })
		s.sweeps(1)

		if found := s.clusters[0].Findings; len(found) == 0 || !strings.Contains(found[0].Text, apiServerError) {
			s.t.Errorf("the findings are %+v", found)
		}
	})
}
