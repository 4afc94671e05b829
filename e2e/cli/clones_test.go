package cli_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
)

// clonePlace is where an operator runs a command.
type clonePlace string

const (
	onHost        clonePlace = "the daemon's host"
	inConnected   clonePlace = "a connected clone"
	inUnconnected clonePlace = "an unconnected clone"
	inStale       clonePlace = "a stale clone"
	inEdited      clonePlace = "an edited clone"
)

// cloneNeed is what a command needs of the daemon.
type cloneNeed int

const (
	needsNothing cloneNeed = iota // it works on local files, or asks machines
	needsState                    // it reads or changes holds, suspensions or jobs
	needsCommit                   // it also follows the inventory
	needsPreview                  // it shows the local files
	notRun                        // it never asks a daemon, and would serve, download or write a repository
)

// cloneRows has every command. status is that of a place that has what the command needs. Nobody confirms a job there.
var cloneRows = map[string]struct {
	need   cloneNeed
	args   string
	status int
}{
	"": {needsCommit, "", exitDone}, "install": {needsCommit, "--reinstall node-02", exitRefused},
	"upgrade": {needsCommit, "--to " + patched, exitRefused}, "reboot": {needsCommit, "--node node-02", exitRefused},
	"remove": {needsCommit, "node-02", exitRefused}, "wipe": {needsCommit, "node-02 --disk vda", exitRefused},
	"config apply": {needsCommit, "", exitRefused}, "cluster bootstrap": {needsCommit, "", exitUsage},
	"cluster defrag": {needsCommit, "", exitRefused}, "cluster restore": {needsCommit, "", exitRefused},
	"cluster rotate": {needsNothing, "", exitUsage}, // this cluster has no bundle; the tests of rotations have clones
	"resume":         {needsCommit, "", exitDone}, "release": {needsCommit, "node-02", exitDone},
	"plan": {needsPreview, "", exitDone},

	"hold": {needsState, "node-02 --reason dimm", exitDone}, "suspend": {need: needsState}, "stop": {needsState, "", exitUsage},
	"status": {need: needsState}, "describe": {needsState, "node-01", exitDone}, "events": {need: needsState}, "history": {need: needsState},
	"watch": {need: needsState}, "reload": {need: needsState}, "dashboard": {need: needsState}, "healthz": {need: needsState},
	"bmc power on": {needsState, "--node node-02 --yes", exitRefused}, "bmc power off": {needsState, "--node node-02 --yes", exitRefused},
	"bmc power cycle": {needsState, "--node node-02 --yes", exitRefused}, "bmc boot pxe": {needsState, "--node node-02", exitRefused},
	"bmc boot disk": {needsState, "--node node-02", exitRefused}, "bmc boot clear": {needsState, "--node node-02", exitRefused},
	"bmc boot http": {needsState, "--node node-02 http://127.0.0.1/a.efi", exitRefused}, "bmc boot media": {needsState, "--node node-02 http://127.0.0.1/a.iso", exitRefused},
	"bmc media insert": {needsState, "--node node-02 http://127.0.0.1/a.iso", exitRefused}, "bmc media eject": {needsState, "--node node-02", exitRefused},

	"bmc info": {}, "bmc power status": {}, "bmc media list": {}, "assets list": {}, "assets verify": {}, "version": {},
	"inventory list": {}, "inventory schema": {}, "inventory show": {args: "node-01"}, "inventory validate": {}, "config render": {args: "node-01"},
	"config diff": {status: exitFailed}, "cluster health": {status: exitFailed}, "cluster init": {args: "--dry-run", status: exitUsage},
	"cluster backup key": {}, "cluster backup list": {}, "cluster backup take": {}, "cluster backup verify": {},
	"completion bash": {}, "completion fish": {}, "completion powershell": {}, "completion zsh": {},

	"serve": {need: notRun}, "serve config": {need: notRun}, "demo": {need: notRun}, "init": {need: notRun}, "doctor": {need: notRun},
	"console": {need: notRun}, "man": {need: notRun}, "assets import": {need: notRun}, "assets ipxe": {need: notRun},
	"assets prune": {need: notRun}, "assets pull": {need: notRun}, "inventory discover": {need: notRun}, "inventory import": {need: notRun},
	"inventory render": {need: notRun}, "cluster adopt": {need: notRun}, "cluster kubeconfig": {need: notRun}, "config migrate": {need: notRun},
	"state backup": {need: notRun}, "state check": {need: notRun}, "state restore": {need: notRun},
}

// teamSite is a gitSite whose repository names the daemon, and whose daemon only fetches on request.
type teamSite struct {
	*gitSite
	server, client string
}

func newTeamSite(t *testing.T, serve string) teamSite {
	t.Helper()
	s := newGitSite(t, fleet.Config{Clusters: prodOf(1, 1).Clusters}, serve, "")
	s.d.stop()
	edit(t, s.Fleet, "provision.yaml", "poll: 200ms", "poll: 1h")
	remote := newRemoteSite(t, s.Fleet)
	s.d = remote.daemon
	team := teamSite{s, "https://" + remote.address, fmt.Sprintf("client: {tokenFile: %s/admin.token, caFile: %[1]s/cert.pem}\n", filepath.Dir(remote.admin))}
	put(t, s.Fleet, "nodes/"+controllers.DaemonsFile, string(controllers.FormatDaemons([]controllers.Daemon{{Host: "elsewhere", Server: team.server}})))
	clitest.RunGit(t, folderOf(s.Fleet), "add", "nodes")
	return team
}

// pushPatch returns the commit, which the daemon has not seen yet.
func (s teamSite) pushPatch(text string) string {
	dir := folderOf(s.Fleet)
	put(s.t, s.Fleet, "p.yaml", text)
	clitest.RunGit(s.t, dir, "commit", "-qam", "Change the patch")
	clitest.RunGit(s.t, dir, "push", "-q")
	return clitest.RunGit(s.t, dir, "rev-parse", "HEAD")
}

// clone returns the folder of a new clone with a state of its own.
func (s teamSite) clone(client string) string {
	dir, host := s.t.TempDir(), folderOf(s.Fleet)
	clitest.RunGit(s.t, host, "clone", "-q", host, dir)
	local := strings.NewReplacer(host+"/nodes", dir+"/nodes", host+"/state", dir+"/state")
	writeFile(s.t, filepath.Join(dir, "provision.yaml"), local.Replace(textOf(s.t, s.ConfigFile()))+client)
	return dir
}

func (s teamSite) runIn(dir string, c cli.Command, more ...string) result {
	args := slices.Concat(strings.Fields(c.Path+" "+cloneRows[c.Path].args), more, []string{"--config", filepath.Join(dir, "provision.yaml")})
	if c.SelectsCluster {
		args = append(args, "--cluster", "prod")
	}
	return provision(s.t, args...)
}

// cloneEffect is what the daemon has of holds, suspensions and jobs.
type cloneEffect struct{ holds, suspensions, jobs int }

func (s teamSite) readEffect() cloneEffect {
	holds, errHolds := s.d.Holds(s.t.Context())
	suspensions, errSuspensions := s.d.Suspensions(s.t.Context())
	jobs, err := s.d.Jobs(s.t.Context(), "prod")
	if err := errors.Join(errHolds, errSuspensions, err); err != nil {
		s.t.Fatal(err)
	}
	return cloneEffect{len(holds), len(suspensions), len(jobs)}
}

// prepareFor gives a command something to lift or to respect, and returns the effect of its success.
func (s teamSite) prepareFor(path string) cloneEffect {
	ctx := s.t.Context()
	_ = s.d.Release(ctx, "prod", "node-02") // it may not be held
	var err error
	if s.readEffect().suspensions > 0 {
		_, err = s.d.Resume(ctx, "prod")
	}
	want := s.readEffect()
	switch verb, _, _ := strings.Cut(path, " "); verb {
	case "hold":
		want.holds = 1
	case "stop", "suspend":
		want.suspensions = 1
	case "resume":
		_, err = s.d.Suspend(ctx, "prod", "freeze")
	case "bmc":
		want.holds = 1
		fallthrough
	case "release":
		_, err = s.d.Hold(ctx, "prod", "node-02", "dimm")
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return want
}

// findObstacle returns what a command must name if it cannot work in a place, or "".
func (s teamSite) findObstacle(need cloneNeed, place clonePlace) string {
	switch {
	case place == inUnconnected && (need == needsState || need == needsCommit):
		return "--server " + s.server
	case need == needsCommit:
		return map[clonePlace]string{inStale: "git pull", inEdited: "p.yaml"}[place]
	}
	return ""
}

func (s teamSite) checkCommand(c cli.Command, place clonePlace, dir, commit string) {
	row, want := cloneRows[c.Path], s.prepareFor(c.Path)
	obstacle, before := s.findObstacle(row.need, place), s.readEffect()
	if c.Path == "watch" && obstacle == "" { // it never ends
		return
	}
	var yes []string
	if obstacle != "" && c.Flags().Lookup("yes") != nil {
		yes = []string{"--yes"}
	}
	r := s.runIn(dir, c, yes...)
	after := s.readEffect()
	isRight := r.status != exitDone && strings.Contains(r.out+r.err, obstacle) && after == before
	if obstacle == "" {
		want.jobs = after.jobs // one without changes needs no confirmation
		isRight = r.status == row.status && after == want && (row.need != needsCommit || strings.Contains(r.err, commit[:12]))
	}
	if !isRight {
		s.t.Errorf("%q in %s: status %d, from %+v to %+v\n%s%s", c.Path, place, r.status, before, after, r.out, r.err)
	}
}

func (s teamSite) checkPreview(c cli.Command, place clonePlace, dir, commit string) {
	var flags []string
	if c.Path != "plan" {
		flags = []string{"--dry-run"}
	}
	judged := "a working copy of"
	if place == onHost || place == inConnected {
		judged = "the daemon's, commit " + commit[:12]
	} else if place == inUnconnected && c.Path == "resume" {
		judged = s.server
	}
	r := s.runIn(dir, c, flags...)
	key := cmp.Or(map[clonePlace]string{inStale: "vm.stale", inEdited: "vm.edited"}[place], "vm.pushed")
	showsKeys := c.Path == "plan" || c.Path == "config apply"
	if !strings.Contains(r.err, judged) || showsKeys && !strings.Contains(r.out, key) {
		s.t.Errorf("the preview of %q in %s has not judged %s:\n%s%s", c.Path, place, key, r.out, r.err)
	}
}

func TestI26EveryCommandHasItsEffectInEveryCloneOrSaysWhyNot(t *testing.T) {
	t.Parallel()
	s := newTeamSite(t, "")
	s.pushPatch("machine: {sysctls: {vm.stale: '1'}}")
	places := map[clonePlace]string{onHost: folderOf(s.Fleet), inStale: s.clone(s.client)}
	commit, boots := s.pushPatch("machine: {sysctls: {vm.pushed: '1'}}"), s.boots()
	places[inConnected], places[inEdited], places[inUnconnected] = s.clone(s.client), s.clone(s.client), s.clone("")
	writeFile(t, filepath.Join(places[inEdited], "p.yaml"), "machine: {sysctls: {vm.edited: '1'}}")

	for _, c := range cli.ListCommands() {
		row, listed := cloneRows[c.Path]
		if !listed && !c.IsGroup {
			t.Errorf("%q has no row", c.Path)
		}
		if !listed || row.need == notRun {
			continue
		}
		for place, dir := range places {
			s.checkCommand(c, place, dir, commit)
			if row.need == needsPreview || row.need == needsCommit && c.Flags().Lookup("dry-run") != nil {
				s.checkPreview(c, place, dir, commit)
			}
			stored, _ := os.ReadDir(filepath.Join(dir, "state")) // a snapshot is no state, although it lies in that directory
			if slices.ContainsFunc(stored, func(e os.DirEntry) bool { return e.Name() != "backups" }) && place != onHost {
				t.Fatalf("%q has created a state in %s", c.Path, place)
			}
		}
	}
	if !maps.Equal(boots, s.boots()) {
		t.Errorf("the boots were %v, and are %v", boots, s.boots())
	}

	in := func(place clonePlace, line string) result {
		return provision(t, append(strings.Fields(line), "--cluster", "prod", "--config", filepath.Join(places[place], "provision.yaml"))...)
	}
	in(inConnected, "config apply --yes").says(t, exitDone)
	in(onHost, "config diff").says(t, exitDone)
	in(inStale, "hold node-02 --reason dimm").says(t, exitDone)
	in(inEdited, "plan").says(t, exitRefused, "dimm")
	in(inStale, "release node-02 --ignore-controller").says(t, exitDone)
	in(inUnconnected, "status --ignore-controller").says(t, exitDone, "elsewhere")
	bootedSite{t, filepath.Join(places[inUnconnected], "nodes/prod")}.apart(nil, "hold", "--state", t.TempDir()).says(t, exitRefused, s.server)
	reader := filepath.Join(t.TempDir(), "token")
	writeFile(t, reader, readingToken)
	in(inEdited, "plan --token-file "+reader).says(t, exitDone, "vm.edited")
	s.d.stop()
	in(inConnected, "hold node-02 --reason dimm").says(t, exitFailed, s.server)
	in(inConnected, "hold node-02 --reason dimm --ignore-controller").says(t, exitDone, "elsewhere")
}

func TestI26ResumeNeverRollsOutAChangeThatWasRevertedBeforeIt(t *testing.T) {
	t.Parallel()
	s := newTeamSite(t, "  autoConfigure: true\n")
	pushAndStop := func() {
		defer s.closeGate()()
		events := s.d.watch()
		provision(t, "reload", "--commit", s.pushPatch("machine: {sysctls: {vm.swappiness: '1'}}"), "--config", s.ConfigFile()).says(t, exitDone)
		await(t, events, "the first turn", func(e api.Event) bool { return strings.HasPrefix(e.Message, "starting") })
		s.provision("stop").says(t, exitDone)
	}
	pushAndStop()
	put(t, s.Fleet, "p.yaml", "")
	s.provision("resume").says(t, exitRefused, "p.yaml")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "configPatches:", "typo: 1\nconfigPatches:")
	s.provision("resume", "--dry-run").says(t, exitUsage, "typo")
	rejected := s.pushPatch("")
	s.provision("resume").says(t, exitRefused, rejected[:8])
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "typo: 1\n", "")
	reverted := s.pushPatch("")
	s.provision("resume").says(t, exitDone, reverted[:12])
	s.untilReady()
	for _, m := range s.Machines() {
		for _, sent := range m.SentConfigs() {
			if !sent.DryRun {
				t.Errorf("%s has got a config", m.Name)
			}
		}
	}

	provision(t, "reload", "--commit", s.pushPatch("machine: {kubelet: {extraConfig: {maxPod: 250}}}"), "--config", s.ConfigFile()).says(t, exitDone)
	s.d.untilCondition("a revert", func(c api.Condition) bool { return strings.Contains(c.Next, "git revert") })
	pasteNext(t, s.Fleet, s.provision("status"))
	s.provision("plan").says(t, exitDone)
	s.untilReady()
}
