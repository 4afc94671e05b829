package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/cluster/verdict"
	"github.com/talos-provision/provision/provisioner/daemon/controllers"
	"github.com/talos-provision/provision/provisioner/job/outofband"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/status/health"
)

func readPowerStates(t *testing.T, r result) map[string]bmc.PowerState {
	t.Helper()
	var results []outofband.Result
	if err := json.Unmarshal([]byte(r.out), &results); err != nil || r.status != exitDone {
		t.Fatalf("%v: %+v", err, r)
	}
	states := map[string]bmc.PowerState{}
	for _, one := range results {
		states[one.Node] = one.PowerState
	}
	return states
}

func TestI26ACommandWithTheDaemonsSettingsUsesItsCommitAndItsPassword(t *testing.T) {
	clitest.UseSopsWithEmptyHome(t)
	f := startFleet(t, fleet.Config{Nodes: 3})
	origin := bootedSite{t, folderOf(f)}
	edit(t, f, "nodes/_defaults.yaml", origin.path("bmc-password"), "bmc-password")
	origin.apart(nil, "init", "--sops").says(t, exitDone)
	unpulled := origin.clone()
	settings := filepath.Join(t.TempDir(), "daemon.yaml")
	unpulled.apart(nil, "serve", "config", "--inventory", "nodes", "--state", origin.path("state"), "--out", settings).says(t, exitDone)
	clitest.RunGit(t, origin.dir, "rm", "-q", "nodes/demo/node-03.yaml")
	put(t, f, "provision.yaml", textOf(t, f.ConfigFile())+"serve:\n  git: {url: 'file://"+origin.dir+"', branch: main, path: nodes, allow: {sops: ['*'], bmc.caFile: ['*']}}\n")
	clitest.RunGit(t, origin.dir, "commit", "-q", "-m", "Delete a node")
	d := startDaemon(t, f)

	home := bootedSite{t, t.TempDir()}
	r := home.apart(nil, "bmc", "power", "status", "--cluster", "demo", "-o", "json", "--config", settings)
	if states := readPowerStates(t, r); len(states) != 2 || states["node-01"] == "" {
		t.Errorf("got %v, want the two nodes of the newest commit", states)
	}
	if head := clitest.RunGit(t, origin.dir, "rev-parse", "--short=12", "HEAD"); !strings.Contains(r.err, head) {
		t.Errorf("the commit %s is not named: %s", head, r.err)
	}
	if r := home.apart(nil, "inventory", "list", "--config", settings); r.status != exitDone || strings.Contains(r.out, "node-03") {
		t.Errorf("the deleted node is listed: %+v", r)
	}
	unpulled.apart(nil, "bmc", "power", "status", "--cluster", "demo", "--config", settings).says(t, exitDone, "node-03", "git pull")

	bmcs := make([]string, 0, len(f.Machines()))
	for _, m := range f.Machines() {
		bmcs = append(bmcs, m.BMC().URL())
	}
	home.apart(nil, "inventory", "discover", "--bmc", strings.Join(bmcs, ","), "--cluster", "demo", "--config", settings).
		says(t, exitDone, "git -C "+unpulled.dir+" pull")

	d.stop()
	for _, command := range []string{"bmc power status", "status"} {
		unpulled.apart(nil, append(strings.Fields(command), "--cluster", "demo", "--config", settings)...).says(t, exitDone, "git pull")
	}
	unpulled.apart(nil, "resume", "--cluster", "demo", "--config", settings).says(t, exitRefused, "git pull")
	unpulled.apart(nil, "hold", "node-01", "--reason", "repair", "--cluster", "demo", "--config", settings).says(t, exitDone)
	clitest.RunGit(t, unpulled.dir, "pull", "-q")
	unpulled.apart(nil, "resume", "--cluster", "demo", "--config", settings).says(t, exitDone)
}

func TestI26ALaptopWithOnlyTheTokenGetsHealthAndPowerAndCanPasteFromTheDashboard(t *testing.T) {
	t.Parallel()
	s := probedSite(t, fleet.Config{Clusters: prodOf(1, 1).Clusters}, "")
	remote := newRemoteSite(t, s.Fleet)
	remote.daemon.untilVerdict(api.ClusterHealthy)
	laptop := bootedSite{t, t.TempDir()}
	if err := os.CopyFS(laptop.path("nodes"), os.DirFS(filepath.Join(folderOf(s.Fleet), "nodes"))); err != nil {
		t.Fatal(err)
	}
	laptop.put("nodes/_defaults.yaml", strings.ReplaceAll(textOf(t, laptop.path("nodes/_defaults.yaml")), "bmc-password", "only-on-the-host"))
	laptop.put(".gitignore", "/configs\n")
	clitest.RunGit(t, laptop.dir, "init", "-q")
	const onHost = "/etc/provision/on-another-host.yaml"
	laptop.put("nodes/"+controllers.DaemonsFile, string(controllers.FormatDaemons([]controllers.Daemon{{Host: "prov-1", Server: "https://" + remote.address, Config: onHost}})))
	keys := filepath.Dir(remote.admin)
	laptop.put("provision.yaml", "state: "+laptop.path("none")+"\nclient: {tokenFile: "+keys+"/admin.token, caFile: "+keys+"/cert.pem}\n")

	laptop.apart(nil, "cluster", "health", "prod", "--config", onHost).says(t, exitDone)
	provision(t, "cluster", "health", "--config", remote.reader).says(t, exitDone) // it has no clone either

	if err := s.machine("node-02").PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	remote.daemon.untilHealth(lifecycle.Down, s.machine("node-02"))
	remote.daemon.until("the power state", func() bool { return remote.daemon.statusOf("node-02").Health.Power == string(bmc.Off) })
	states := readPowerStates(t, laptop.apart(nil, "bmc", "power", "status", "prod", "-o", "json"))
	if states["node-01"] != bmc.On || states["node-02"] != bmc.Off {
		t.Errorf("got %v", states)
	}
	r := laptop.apart(nil, "cluster", "health", "prod", "-o", "json")
	var report health.Report
	if err := json.Unmarshal([]byte(r.out), &report); err != nil || r.status != exitFailed || report.Status != verdict.Unhealthy || len(report.Nodes[1].Problems) == 0 {
		t.Errorf("%v: %+v", err, r)
	}
	laptop.apart(nil, "cluster", "health", "prod", "--node", "node-01").says(t, exitDone)
	laptop.apart(nil, "status", "--config", "/etc/provision/mistyped.yaml").says(t, exitUsage)

	backup := filepath.Join(folderOf(s.Fleet), "state.backup")
	host := bootedSite{t, folderOf(s.Fleet)}
	for _, typed := range []string{"config render node-01", "state check", "state backup state.backup", "status", "bmc power on --node node-02 --yes"} {
		r := laptop.apart(nil, strings.Fields(typed)...)
		_, advised, found := strings.Cut(r.out+r.err, "on prov-1: provision ")
		if !found {
			t.Fatalf("%s names no command for the daemon's host: %+v", typed, r)
		}
		line, _, _ := strings.Cut(advised, "\n")
		line = strings.Replace(line, onHost, s.ConfigFile(), 1)
		if strings.HasPrefix(line, "bmc ") {
			line += " --yes"
		}
		host.apart(nil, strings.Fields(line)...).says(t, exitDone)
	}
	if !s.machine("node-02").Powered() || textOf(t, backup) == "" {
		t.Error("the advised commands have had no effect")
	}
}
