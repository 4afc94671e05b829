package dashboard_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/programs"
	"github.com/talos-provision/provision/provisioner/api"
)

// A real daemon installs twelve emulated machines, and then one of them loses its power.
func TestTheManualsPicturesComeFromARealDaemon(t *testing.T) {
	folder := os.Getenv("MANUAL_IMAGES")
	if folder == "" {
		t.Skip("`make screenshots` takes the pictures")
	}
	clusters := []fleet.Cluster{{Name: "k8s-prod", ControlPlanes: 3, Workers: 5}, {Name: "k8s-stage", ControlPlanes: 3, Workers: 1}}
	dir := filepath.Join(scratch, "fleet") // a picture shows this path, so it is short
	d := startDaemon(t, programs.Plain, fleet.Config{Dir: dir, Clusters: clusters, MachineConfigs: true, Kubernetes: true, TalosVersion: "v1.14.1"})
	for _, cluster := range clusters {
		d.begin(cluster.Name)
	}
	d.awaitReadyClusters()
	p := newTab(t)
	p.signIn(d.url, adminToken)
	p.scheme("light")
	p.savePicture(d.url+"/", "Nothing needs attention", "main > :last-child", filepath.Join(folder, "dashboard-overview-12.png"))
	p.savePicture(d.url+"/clusters/k8s-prod", "8 healthy", "#node-rows", filepath.Join(folder, "dashboard-cluster.png"))

	worker := d.fleet.Machines()[4]
	if err := worker.PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	p.savePicture(d.url+"/nodes/k8s-prod/"+worker.Name, "is powered off", "#node-state", filepath.Join(folder, "dashboard-node.png"))
}

// awaitReadyClusters waits until every cluster is installed, probed and compared with the inventory.
func (d *daemon) awaitReadyClusters() {
	d.t.Helper()
	isUnready := func(c api.Condition) bool { return c.Status != api.ConditionReady }
	for began := time.Now(); ; time.Sleep(time.Second) {
		all, err := d.Conditions(d.t.Context(), "")
		if len(all) > 0 && !slices.ContainsFunc(all, isUnready) {
			return
		}
		if err != nil || time.Since(began) > 2*patience {
			d.t.Fatalf("the clusters are not Ready: %+v, %v", all, err)
		}
	}
}

// savePicture writes a page down to the element last, once the page shows a text.
func (p *tab) savePicture(url, text, last, file string) {
	p.t.Helper()
	const width, shortest, margin = 1366, 400, 12
	p.size(width, shortest)
	p.open(url)
	p.live()
	p.until(text, `document.querySelector("main").innerText.includes("`+text+`")`)
	bottom := value[float64](p, `document.querySelector("`+last+`").getBoundingClientRect().bottom`)
	p.size(width, int64(bottom)+margin)
	if err := os.WriteFile(file, p.picture(), 0o644); err != nil {
		p.t.Fatal(err)
	}
}
