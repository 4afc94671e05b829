package dashboard_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/web/dashboard/dashboardtest"
)

// moment is the time that the pictures show.
var moment = time.Date(2026, 11, 30, 21, 30, 0, 0, time.UTC)

// pictured are all pages, by the names of their pictures.
var pictured = []struct {
	name, path string
	// full pages are there only where there are nodes.
	full bool
}{
	{"overview", "/", false},
	{"nodes", "/nodes?sort=state", false},
	{"cluster", "/clusters/k8s-prod?sort=state", true},
	{"node", "/nodes/k8s-prod/%s", true},
	{"node-failed", "/nodes/k8s-stage/%s", true},
	{"runs", "/runs", false},
	{"run", "/runs/20261130T203112Z-k8s-prod", true},
	{"upgrade", "/runs/upgrade-1", true},
	{"unknown", "/unknown", false},
	{"collisions", "/collisions", false},
	{"inventory", "/inventory", false},
	{"login", "/login", false},
}

// scenes are a fleet in service on a good day, during a rollout, and on two bad days.
var scenes = map[string]func(time.Time) dashboardtest.Data{
	"healthy": dashboardtest.Healthy, "dead": dashboardtest.DeadNode, "stopped": dashboardtest.FailedRollout, "rolling": dashboardtest.RunningRollout,
}

// widths are those of a phone, of a tablet, and of a small laptop.
var widths = []int64{375, 768, 1366}

// tallest is how much of a long page is on its picture.
const tallest = 2400

// Every page fits its window, and so does each table in it. `make screenshots` also writes pictures of all
// pages to the folder SCREENSHOTS.
func TestNoPageIsWiderThanItsWindow(t *testing.T) {
	folder := os.Getenv("SCREENSHOTS")
	if folder != "" {
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, scene := range scenes {
		url := serveFixture(t, dashboardtest.New(scene(moment)), func() time.Time { return moment })
		p := newTab(t)
		for page, path := range map[string]string{"overview": "/", "cluster": "/clusters/k8s-prod", "node": "/nodes/k8s-prod/node-05"} {
			p.survey(url, path, page+"-"+name, folder)
		}
		if rollouts := scene(moment).Upgrades; len(rollouts) > 0 {
			p.survey(url, "/runs/"+rollouts[0].ID, "rollout-"+name, folder)
			p.survey(url, "/runs", "runs-"+name, folder)
			p.leavesRoomFor(".past .caller, .past .commit")
		}
	}
	for _, size := range []dashboardtest.Size{{}, {Clusters: 2, Nodes: 12}, {Clusters: 6, Nodes: 1000}} {
		fleet := dashboardtest.Fleet(size, moment)
		url := serveFixture(t, dashboardtest.New(fleet), func() time.Time { return moment })
		p := newTab(t)
		for _, page := range pictured {
			if page.full && size.Nodes == 0 {
				continue
			}
			path := page.path
			switch page.name { // the nodes have longer names where there are more
			case "node":
				path = fmt.Sprintf(path, fleet.Named("k8s-prod", "Booting"))
			case "node-failed":
				path = fmt.Sprintf(path, fleet.Named("k8s-stage", "Failed"))
			}
			p.survey(url, path, fmt.Sprintf("%s-%d", page.name, size.Nodes), folder)
		}
	}
}

// survey checks that a page fits each width. With a folder, it also writes the pictures.
func (p *tab) survey(url, path, name, folder string) {
	p.t.Helper()
	p.size(widths[0], 800)
	if status := p.open(url + path); status != 200 {
		p.t.Errorf("%s: status %d", path, status)
	}
	if path != "/login" {
		p.live()
	}
	for _, width := range widths {
		p.size(width, 800)
		p.fits(name, width)
		if folder == "" {
			continue
		}
		p.size(width, min(tallest, max(800, value[int64](p, `document.documentElement.scrollHeight`))))
		for _, scheme := range []string{"light", "dark"} {
			p.scheme(scheme)
			if err := os.WriteFile(filepath.Join(folder, fmt.Sprintf("dashboard-%s-%d-%s.png", name, width, scheme)), p.picture(), 0o644); err != nil {
				p.t.Fatal(err)
			}
		}
	}
}

// leavesRoomFor checks that some cells are wide enough for a few words on a laptop.
func (p *tab) leavesRoomFor(cells string) {
	p.t.Helper()
	p.size(widths[len(widths)-1], 800)
	if crushed := value[string](p, `[...document.querySelectorAll("`+cells+`")].filter(e => e.clientWidth < 120).map(e => e.textContent).join(", ")`); crushed != "" {
		p.t.Errorf("these cells are crushed: %s", crushed)
	}
}

// fits says what is wider than its place: the page in the window, or a part that would scroll.
func (p *tab) fits(page string, width int64) {
	p.t.Helper()
	if wide := value[int64](p, `document.documentElement.scrollWidth`); wide > width {
		p.t.Errorf("%s is %d wide in a window of %d", page, wide, width)
	}
	if wide := value[string](p, `[...document.querySelectorAll(".scroll")].filter(e => e.scrollWidth > e.clientWidth + 1).map(e => e.getAttribute("aria-label") || e.getAttribute("aria-labelledby")).join(", ")`); wide != "" {
		p.t.Errorf("%s scrolls sideways in a window of %d: %s", page, width, wide)
	}
}
