package dashboard_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

// ailments has the health of a worker for each cause that one node can have.
var ailments = []api.NodeHealth{
	{Reason: "PoweredOff", Power: "Off"},
	{Reason: "NoAnswer", Power: "On", Machine: api.MachineFacts{Swapped: "serial is S2, not S1"}},
	{Reason: "NoAnswer", Power: "On", Machine: api.MachineFacts{Starting: true}},
	{Reason: "NoAnswer", Power: "On", Machine: api.MachineFacts{Fallback: "v1.13.9"}},
	{Reason: "NoAnswer", Detail: "its BMC did not report the power state: connection refused"},
	{Reason: "NoAnswer", Power: "On"},
	{Reason: "NoAnswer", Power: "On", Machine: api.MachineFacts{Heartbeat: true}},
	{Reason: "StaleEtcdData", Message: "it has stale etcd data"},
	{Reason: "PoweredOff", Power: "Off", Machine: api.MachineFacts{WipedBy: "r1"}},
	{Reason: "MaintenanceMode"},
	{Reason: "WrongMachine", Detail: "uuid is 2, not 1"},
	{Reason: "NoAnswer", Held: true},
}

// describeBadDay returns a cluster with every ailment, and with a version that has no installer.
func describeBadDay() dashboardtest.Data {
	var d dashboardtest.Data

	health := api.ClusterHealth{Cluster: "prod", Status: api.ClusterUnhealthy, Quorum: api.QuorumHeld, Checked: moment}
	missing := api.Obstacle{Code: "image-not-found", Text: "an image cannot be pulled: node-[01-03]: error pulling image: not found"}
	d.Verdicts = []api.ClusterHealth{health}
	d.Upgrades = []api.UpgradeInfo{{Cluster: "prod", Target: "v1.14.4", Waits: "a retry", Blocked: missing.Text, Obstacles: []api.Obstacle{missing}}}

	for i := range 3 + len(ailments) {
		name := fmt.Sprintf("node-%02d", i+1)
		h := api.NodeHealth{Status: lifecycle.Healthy, Role: "controlplane"}

		if i >= 3 {
			h = ailments[i-3]
			h.Status = lifecycle.Down
			h.Machine.Install = true
			h.Machine.BMC = fmt.Sprint("10.99.0.", i+1)
		}
		if h.Held {
			d.Holds = append(d.Holds, store.Hold{Cluster: "prod", Node: name, By: "alice", Reason: "new memory"})
		}

		h.Member = true
		h.Checked = moment.Add(-4 * time.Second)
		d.Fleet = append(d.Fleet, api.InventoryNode{Cluster: "prod", Node: name, Install: true})
		d.Statuses = append(d.Statuses, api.NodeStatus{Cluster: "prod", Node: name, Health: h})
	}

	return d
}

func TestEveryCauseShowsItsPartsAndNoCommandIsCutOff(t *testing.T) {
	url := serveFixture(t, dashboardtest.New(describeBadDay()), func() time.Time { return moment })
	p := newTab(t)
	p.size(1280, 3600)
	p.open(url + "/clusters/prod")

	if got := value[float64](p, `document.querySelectorAll("#condition .diagnosis").length`); int(got) != len(ailments)+1 {
		t.Errorf("the page has %v causes", got)
	}
	if got := value[float64](p, `document.querySelectorAll("#condition details:not([open])").length`); got != 1 {
		t.Errorf("%v raw errors are folded away, want that of the registry", got)
	}
	if value[bool](p, `[...document.querySelectorAll("#condition .command pre")].some(e => e.scrollWidth > e.clientWidth)`) {
		t.Error("a command is cut off")
	}

	folder := os.Getenv("SCREENSHOTS")
	if folder == "" {
		return
	}

	for name, path := range map[string]string{"causes.png": "/clusters/prod", "causes-overview.png": "/"} {
		p.open(url + path)
		if err := os.WriteFile(filepath.Join(folder, name), p.picture(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
