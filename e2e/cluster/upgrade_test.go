package cluster_test

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

const upgradeProd = "provision upgrade --cluster prod"

// The lab's proxy stands in for the installer. The command is killed once (I8), and its next step ends the upgrade (I24).
func TestI27AnUpgradeOfThreeControlPlanesLosesNoReadRequestOrRow(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.RunWithDatabase(t, taloslab.PreviousTalos, 80*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 3, Workers: 2})
		adopt(l, c)
		traffic := c.StartTraffic(slowStart)
		database := c.StartDatabase()
		wantVersions(t, c, taloslab.PreviousTalos, "3.7.")

		l.SetKeys("nodes/prod/_defaults.yaml", "talosVersion: "+taloslab.TalosVersion+"\n")
		enter(l, upgradeProd+" --dry-run")
		// A SIGKILL to sudo would not reach the command, so it runs without.
		enter(l, "sudo install -d -o $USER -m 700 /var/lib/provision")

		checkAPI := watchAPI(t, l, c)
		checkDatabase := watchDatabase(t, database)
		seen := traffic.Measure(func() {
			upgradeWithAKill(t, l, c)
			traffic.AwaitReady()
			database.AwaitReady()
		})
		logTurn(t, l, c.Nodes[0])

		checkAPI()
		wantNoOutage(t, seen)
		checkDatabase()

		wantVersions(t, c, taloslab.TalosVersion, "3.7.")
		wantEachNodeBackAfterOneReboot(t, l, c)
		enter(l, "provision cluster health prod")
	})
}

func upgradeWithAKill(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	start := time.Now()
	letBoot := killWhileAControlPlaneIsAway(t, l, c)
	killed := time.Now()

	next := findNextStep(t, l)
	letBoot()
	enter(l, next)

	t.Logf("the upgrade took %s, and was killed after %s", time.Since(start).Round(time.Second), killed.Sub(start).Round(time.Second))
}

// killWhileAControlPlaneIsAway keeps that machine in its self-test until letBoot is called.
func killWhileAControlPlaneIsAway(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) (letBoot func()) {
	t.Helper()
	resumes := make([]func(), c.ControlPlanes)
	for i := range resumes {
		resumes[i] = c.Rack.Machines()[i].PausePOST()
	}

	isAway := func(n *taloslab.Node) bool { return !n.Runs() }
	stop := sample(t, func(context.Context) {
		if !slices.ContainsFunc(c.Nodes[:c.ControlPlanes], isAway) {
			return
		}
		if err := os.WriteFile(lab.Folder+"/away", nil, 0o644); err != nil {
			t.Error(err)
		}
	})
	defer stop()

	enter(l, upgradeProd+" --yes & until test -e away; do kill -0 $! || exit 1; sleep 0.5; done; kill -9 $!; wait $!; test $? = 137")

	return func() {
		for _, resume := range resumes {
			resume()
		}
	}
}

// findNextStep follows status to `cluster health`. Without a daemon, only that asks the machines.
func findNextStep(t *testing.T, l *taloslab.Lab) string {
	t.Helper()
	next := readNextStep(t, l, "provision status --cluster prod")
	if strings.HasPrefix(next, "provision cluster health") {
		return readNextStep(t, l, next)
	}

	return next
}

// nextStep leaves out the comment that may follow the command.
var nextStep = regexp.MustCompile(`(?m)^ *next: ([^#\n]+)`)

func readNextStep(t *testing.T, l *taloslab.Lab, view string) string {
	t.Helper()
	printed := nextStep.FindStringSubmatch(shell(l, view+" || true"))
	if printed == nil {
		t.Fatalf("%s prints no next step", view)
	}

	return printed[1]
}

func watchAPI(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) (check func()) {
	t.Helper()
	stop := probeAPI(t, l, c)

	return func() {
		t.Helper()
		reads := stop()
		t.Logf("API: %d of %d reads failed", len(reads.failures), reads.count)
		for _, err := range reads.failures {
			t.Errorf("a read of the API has failed at %v", err)
		}
	}
}

// watchDatabase also asks for switchovers. With asynchronous replication, a failover keeps its rows only by luck.
func watchDatabase(t *testing.T, database *taloslab.Database) (check func()) {
	t.Helper()
	fewest := taloslab.DatabaseInstances
	stop := sample(t, func(ctx context.Context) {
		if ready, err := database.ReadyInstances(ctx); err == nil && len(ready) < fewest {
			fewest = len(ready)
			t.Logf("at %s, the Ready instances of the database are %q", time.Now().Format(time.TimeOnly), ready)
		}
	})

	return func() {
		t.Helper()
		stop()
		if want := taloslab.DatabaseInstances - 1; fewest != want {
			t.Errorf("at the worst time, %d instances of the database were Ready, want %d", fewest, want)
		}

		if failovers := database.Failovers(); failovers != "" {
			t.Errorf("the database has lost a primary: %s", failovers)
		}

		commits := database.Commits()
		logOutages(t, commits.Outages)
		database.AwaitRows(commits.Rows)
		t.Logf("database: each instance has all %d committed rows, after %d changes of the primary", len(commits.Rows), database.Promotions())
	}
}

func logOutages(t *testing.T, outages []taloslab.Outage) {
	t.Helper()
	var total time.Duration
	for _, o := range outages {
		total += o.Duration
		t.Logf("database: no write for %.1f s from %s: %s", o.Duration.Seconds(), o.Start.Format(time.TimeOnly), o.Error)
	}

	t.Logf("database: it refused writes for %.1f s in all", total.Seconds())
}

// wantVersions asks each node itself. etcd is the start of the version that each control plane must report.
func wantVersions(t *testing.T, c *taloslab.Cluster, talos, etcd string) {
	t.Helper()
	for i, n := range c.Nodes {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		t.Cleanup(cancel)
		api := connect(t, c, n)

		version, err := api.Version(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if got := version.GetMessages()[0].GetVersion().GetTag(); got != talos {
			t.Errorf("%s runs Talos %s, want %s", n.Name, got, talos)
		}

		if i >= c.ControlPlanes {
			continue
		}

		status, err := api.EtcdStatus(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if got := status.GetMessages()[0].GetMemberStatus().GetProtocolVersion(); !strings.HasPrefix(got, etcd) {
			t.Errorf("%s runs etcd %s, want %sx", n.Name, got, etcd)
		}
	}
}

func wantEachNodeBackAfterOneReboot(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	nodes := nodesOf(t, l, c)
	for _, n := range c.Nodes {
		if n.Boots() != 2 {
			t.Errorf("%s has booted %d times, want twice", n.Name, n.Boots())
		}

		if node := nodes[n.Name]; !taloslab.NodeReady(node) || node.Spec.Unschedulable {
			t.Errorf("%s must be Ready and uncordoned: %+v", n.Name, node.Spec)
		}
	}
}
