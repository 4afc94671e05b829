package dashboard_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

func TestARolloutIsShownAgainstItsPlan(t *testing.T) {
	t.Parallel()
	data := dashboardtest.RunningRollout(moment)
	u, p := data.Upgrades[0], serve(t, data, nil)
	for _, page := range []string{"/", "/runs", "/clusters/k8s-prod", "/runs/" + u.ID} {
		if said := p.says(page, "1 of 6 nodes, about 24 minutes left"); strings.Contains(said, " via ") {
			t.Errorf("%s gives a config change a version: %s", page, said)
		}
	}
	p.says("/runs/"+u.ID, "1 changed", "1 in progress", "4 waiting", u.Progress.Waiting[3].Node)
	if body := p.get("/runs/" + u.ID); !strings.Contains(body, `<rect class="b-done" x="0" y="0" width="166"`) {
		t.Errorf("the bar is not green for its first sixth: %s", body)
	}
}
