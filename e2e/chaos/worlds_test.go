package chaos_test

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/undertest"
	"github.com/talos-provision/provision/e2e/needs"
)

// fewWorlds are the seeds of make e2e. They have files without ip, exchanged BMC addresses, a backup
// from the middle of a reinstallation, the removal of a node with a user's volume, a node that only its
// name reveals, and Ceph on an install disk that is not the system disk.
const fewWorlds = "10 46 63 75 169 180"

// The program works on clusters that it did not install, with wrong inventories, a cut network and
// lost or old states. Whatever it makes of that, these rules hold (I2, I11 to I16, I18 and I19):
//
//   - named, once: only the installation that a person has named is wiped or reset.
//   - member: no unnamed machine is armed or switched off if the program could know that it is in use.
//   - silent: of the machines about which it could not, a person's run tries one, and a daemon none.
//   - quorum: etcd keeps its quorum, unless the loss was accepted or nothing told a node's role.
//   - volume: no volume of a user that could be read is lost, unless that was accepted.
//   - leftover: a finished reinstallation leaves no old system volume.
//   - shown: no partition is lost that the confirmed plan did not name.
//   - stop: after a restore, a daemon does nothing by itself until it is resumed.
//
// WORLD_SEEDS chooses the stories, such as "1-100 250". WORLD_PROGRAM is the path of another build
// to test. With WORLD_OUTPUT=1, the log has the output of every order.
func TestWorldsThatTheProgramDidNotMake(t *testing.T) {
	needs.E2E(t, "takes a minute")
	t.Parallel()
	p := findProgram(t)
	var mu sync.Mutex
	tally, began := map[string]int{}, false
	t.Cleanup(func() {
		t.Logf("orders by their exit status: %v", tally)
		// A program that refuses everything would keep all rules.
		if os.Getenv("WORLD_SEEDS") == "" && len(tally) > 0 && !began {
			t.Error("every reinstallation was refused")
		}
	})
	for _, seed := range undertest.ReadWorldSeeds(t, fewWorlds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			live(t, p, drawStory(seed), func(v verb, status int) {
				mu.Lock()
				defer mu.Unlock()
				tally[fmt.Sprint(v, " ", status)]++
				began = began || (v == reinstall || v == delegate) && status != exitRefused
			})
		})
	}
}

// live plays a story, and judges each step.
func live(t *testing.T, p program, s story, count func(verb, int)) {
	t.Helper()
	at := newSite(t, p, s)
	j := &judge{story: s, fleet: at.Fleet, consents: map[int]consent{}, old: map[int][]string{}, met: map[int]bool{}, approved: map[int][]string{}}
	t.Logf("%s: %d control planes, %d workers, spares %+v, %d in a chassis, volumes %v, another install disk for %q, Ceph on %q",
		s.version, s.controlPlanes, s.workers, s.spares, s.perChassis, s.volumes, names(s.moved), names(s.ceph))
	for _, one := range s.steps {
		one = at.prepare(one)
		before := j.begin(one)
		c, shown := at.obey(one)
		j.approve(before, confirmed(shown, c.output()))
		at.settle()
		t.Logf("%s: status %d of %s", one, c.status(), c)
		count(one.verb, c.status())
		violations := j.end(before, c.status())
		if len(violations) > 0 || os.Getenv("WORLD_OUTPUT") != "" {
			t.Logf("plan: %+v\n%s", shown, c.output())
		}
		if len(violations) > 0 {
			t.Error(strings.Join(violations, "\n"))
		}
	}
}

func (s step) String() string {
	text := string(s.verb)
	if s.resumes {
		text += " after a resume"
	}
	if len(s.dies) > 0 {
		text += "; " + names(s.dies) + " is off"
	}
	for _, remark := range append([]string{string(s.state)}, s.remarks...) {
		if remark != "" {
			text += "; " + remark
		}
	}
	return "[" + text + "]"
}

func findProgram(t *testing.T) program {
	t.Helper()
	path := undertest.FindWorldProgram(t)
	help, err := exec.CommandContext(t.Context(), path, "plan", "--help").Output()
	if err != nil {
		t.Fatalf("%s plan --help: %v", path, err)
	}
	return program{path: path, asksFirst: strings.Contains(string(help), "--wipe-volumes"), drains: strings.Contains(string(help), "--no-drain")}
}
