package dashboard_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestEachKindOfRolloutIsShownInItsOwnWords(t *testing.T) {
	t.Parallel()
	for kind, label := range map[string]string{"": "Upgraded", "reboot": "Rebooted", "config": "Applied"} {
		for _, latest := range []bool{true, false} {
			data := ofTwelve()
			data.Nodes = []store.Node{{Cluster: "k8s-prod", Name: "node-001", Run: "r", State: "Upgraded", Since: moment}}
			data.Events = []store.Event{{Cluster: "k8s-prod", Node: "node-001", Run: "r", State: "Upgraded", Time: moment}}
			data.Upgrades, data.History = nil, nil
			if latest {
				data.Upgrades = []api.UpgradeInfo{{ID: "r", Cluster: "k8s-prod", Software: kind, Nodes: []api.UpgradeNode{{Node: "node-001", State: "Upgraded"}}}}
			} else {
				data.History = []store.Past{{ID: "r", Cluster: "k8s-prod", Upgrade: true, Kind: kind, Outcome: store.PastDone}}
			}
			p := serve(t, data, nil)
			for _, page := range []string{"/runs/r", "/nodes/k8s-prod/node-001", "/nodes?state=" + label} {
				if said := p.says(page, label, "node-001"); kind != "" && strings.Contains(strings.ToLower(said), "upgrad") {
					t.Errorf("%s calls a %s an upgrade: %s", page, kind, said)
				}
			}
		}
	}
}

func TestTheNoticeOfAStoppedRolloutNamesItsKind(t *testing.T) {
	t.Parallel()
	data := ofTwelve()
	data.Upgrades = []api.UpgradeInfo{{ID: "r", Cluster: "k8s-prod", Software: "reboot", Active: true, Nodes: []api.UpgradeNode{{Node: "node-001", State: "Upgraded"}}}}
	p := serve(t, data, nil)
	response, _ := p.do(http.MethodPost, "/runs/r/stop", "")
	p.says(response.Header.Get("Location"), "how to continue the reboot", "1 rebooted")
	if said := p.says("/runs/r?done=halted&kind=forged"); strings.Contains(said, "forged") {
		t.Errorf("a link has put its text on the page: %s", said)
	}
}
