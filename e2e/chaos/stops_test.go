package chaos_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/internal/undertest"
	"github.com/talos-provision/provision/e2e/needs"
)

// fewStops is the seed of make e2e. It stops an installation, and then renames the cluster.
const fewStops = "1"

// A daemon gets a glance at each event, and lastLook to break the stop: an upgrade needs about three seconds until it
// changes a disk. On a busy host, a violation may be missed, but none is invented.
const glance, lastLook = 1500 * time.Millisecond, 5 * time.Second

// A daemon installs and upgrades by itself. A commit adds a node and changes the version, and a person stops the
// cluster, before that commit or during the installation. No machine is touched from then on, whatever else happens,
// until the person resumes the cluster (I19). WORLD_SEEDS and WORLD_PROGRAM apply here too.
func TestWorldsInWhichAStopMustLast(t *testing.T) {
	needs.E2E(t, "watches a daemon for ten seconds")
	t.Parallel()
	p := findProgram(t)
	for _, seed := range undertest.ReadWorldSeeds(t, fewStops) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			d := newDice(seed, 4)
			versions := d.versions()
			s := story{controlPlanes: 1, workers: 1, perChassis: oneOf(d, 1, 4), version: versions[0], next: versions[1], spares: make([]spare, 2), autoUpgrade: true}
			s.volumes = make([][]volume, s.machines())
			at := newStopSite(newSite(t, p, s))
			at.stop(d.chance(70))
			for _, i := range d.Perm(len(sequels))[:2] {
				sequels[i].happen(at)
				at.watch(sequels[i].name)
			}
			at.wantUntouched(lastLook)
			at.resume()
		})
	}
}

// sequels happen after a stop, and none of them changes the version or resumes the cluster.
var sequels = []struct {
	name   string
	happen func(*stopSite)
}{
	{"a node gets a label", func(s *stopSite) { s.edit("node-02.yaml", "labels: {", "labels: {rack: b, ") }},
	{"another node is added", func(s *stopSite) { s.edit("node-04.yaml", "install: false", "install: true") }},
	{"the nodes are renamed", func(s *stopSite) {
		for _, m := range s.Machines()[:s.story.members()+1] {
			s.must(os.Rename(s.file(m.Name+".yaml"), s.file("crane-"+m.Name+".yaml")))
		}
		s.edit("_defaults.yaml", "node-03", "crane-node-03")
	}},
	{"the cluster is renamed", func(s *stopSite) {
		s.must(os.Rename(s.path("nodes", s.folder), s.path("nodes", "pier")))
		s.folder = "pier"
	}},
	{"the daemon is killed", func(s *stopSite) { s.daemon.kill(); s.start() }},
	{"a backup from before the stop is restored", func(s *stopSite) { s.daemon.kill(); s.restore(); s.start() }},
}

// stopSite is a site with a daemon, and the oracle's copy of a stop.
type stopSite struct {
	*site
	daemon  *command
	folder  string // of the cluster
	stopped []deeds
}

func newStopSite(at *site) *stopSite {
	s := &stopSite{site: at, folder: cluster}
	inventory := s.story.tidy()
	inventory.noConfigs = true // they would tie the nodes to their names and versions
	// A node without Talos would block the upgrade.
	s.defaults += "talosVersion: " + s.story.version + "\nupgrade: {singleNode: true, exclude: 'node-03,node-04'}\n"
	s.writeInventory(inventory, false)
	s.start()
	s.t.Cleanup(func() {
		if s.daemon.kill(); s.t.Failed() {
			s.t.Log(s.daemon.output())
		}
	})
	s.makeBackup()
	return s
}

func (s *stopSite) start() {
	s.daemon = s.serve()
	s.awaitIdle(s.daemon, time.Second)
}

// file returns the path of a file of the cluster, which may have been renamed.
func (s *stopSite) file(name string) string {
	found, err := filepath.Glob(s.path("nodes", s.folder, "*"+name))
	if s.must(err); len(found) == 0 {
		return s.path("nodes", s.folder, name)
	}
	return found[0]
}

func (s *stopSite) edit(name, old, replacement string) {
	file := filepath.Join("nodes", s.folder, filepath.Base(s.file(name)))
	s.write(strings.Replace(s.read(file), old, replacement, 1), file)
}

// stop gives the daemon work, and stops it while the new machine is in its self-test, or before there is any.
func (s *stopSite) stop(installing bool) {
	commit := func() {
		s.edit("node-03.yaml", "install: false", "install: true")
		s.edit("_defaults.yaml", s.story.version, s.story.next)
	}
	m := s.Machines()[s.story.members()]
	endPOST := m.PausePOST()
	if installing {
		commit()
		s.succeed("reload")
		if s.await(0, orderTime, m.Powered); !m.Powered() {
			s.t.Fatalf("the daemon does not install %s", m.Name)
		}
	}
	c := s.do("stop", "--cluster", cluster)
	if c.status() != exitDone && c.status() != exitUsage { // which means that nothing was active
		s.t.Fatalf("status %d of %s:\n%s", c.status(), c, c.output())
	}
	s.stopped = deedsOf(s.Fleet)
	endPOST()
	if !installing {
		commit()
	}
	s.watch(fmt.Sprintf("status %d of the stop, during an installation: %t", c.status(), installing))
}

func (s *stopSite) touched() bool { return !slices.Equal(s.stopped, deedsOf(s.Fleet)) }

// watch lets the daemon see the inventory after an event.
func (s *stopSite) watch(event string) {
	s.t.Log(event)
	s.succeed("reload")
	s.wantUntouched(glance)
}

func (s *stopSite) wantUntouched(during time.Duration) {
	if s.await(0, during, s.touched); s.touched() {
		s.t.Fatalf("stop: the daemon has worked on a stopped cluster:\nat the stop %+v\nnow         %+v", s.stopped, deedsOf(s.Fleet))
	}
}

// resume proves that the daemon had work to do, and that only the stop kept it away.
func (s *stopSite) resume() {
	s.succeed("resume", "--cluster", s.folder)
	begin := time.Now()
	if s.await(0, 2*orderTime, s.touched); !s.touched() {
		s.t.Fatalf("the daemon does nothing after the resume:\n%s", s.do("status").output())
	}
	s.t.Logf("the daemon acts %s after the resume", time.Since(begin).Round(time.Millisecond))
}

// deeds are what a controller has done to a machine so far.
type deeds struct {
	powerOns, armings, configs, harms int
	version                           string
}

func deedsOf(f *fleet.Fleet) []deeds {
	machines := f.Machines()
	all := make([]deeds, len(machines))
	for i, t := range f.Oracle().Machines {
		m := machines[i]
		all[i] = deeds{powerOns: m.BMC().PowerOns(), armings: t.After.Armings, configs: t.Configs, harms: len(m.Harms()), version: m.Disk.State().Version}
	}
	return all
}

// afterRestore finds automatic work on a restored state. A daemon may finish what a person has ordered since.
func (j *judge) afterRestore(s scene) (violations []string) {
	if !j.suspended || s.verb != serve {
		return nil
	}
	for i, now := range deedsOf(j.fleet) {
		if _, ordered := j.consents[i]; !ordered && now != s.deeds[i] {
			violations = append(violations, fmt.Sprintf("stop: the daemon has worked on %s after a restore: %+v, and before %+v", s.machines[i].Name, now, s.deeds[i]))
		}
	}
	return violations
}
