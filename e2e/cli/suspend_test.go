package cli_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
)

// suspensionCauses runs a command that prints suspensions, and returns them as "cluster cause, cluster cause".
func suspensionCauses(t *testing.T, r result) string {
	t.Helper()
	var all []api.Suspension
	if err := unmarshalStrict([]byte(r.out), &all); err != nil || r.status != exitDone {
		t.Fatalf("status %d, %v: %+v", r.status, err, r)
	}
	texts := make([]string, 0, len(all))
	for _, s := range all {
		texts = append(texts, s.Cluster+" "+s.Cause)
	}
	return strings.Join(texts, ", ")
}

func TestI19ASuspensionWithoutADaemonFollowsTheFolderToOne(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	at := func(args ...string) result {
		return provision(t, slices.Concat(args, []string{"--config", f.ConfigFile()})...)
	}
	at("suspend", "--cluster", "moon").says(t, exitUsage, "moon")
	at("suspend", "--cluster", "demo", "--reason", "new switches", "-o", "json").says(t, exitDone, `"new switches"`)
	at("stop", "--cluster", "demo").says(t, exitFailed, "demo is suspended")
	at("status").says(t, exitDone, "new switches", "provision resume --cluster demo")

	if err := os.Rename(filepath.Join(folderOf(f), "nodes", "demo"), filepath.Join(folderOf(f), "nodes", "quay")); err != nil {
		t.Fatal(err)
	}
	startDaemon(t, f)
	at("status", "--cluster", "quay").says(t, exitDone, "new switches", "provision resume --cluster quay")
	if got := suspensionCauses(t, at("resume", "--cluster", "quay", "-o", "json")); got != "quay suspend, quay stop" {
		t.Errorf("resume has ended %q", got)
	}
	if got := suspensionCauses(t, at("resume", "--cluster", "quay", "-o", "json")); got != "" {
		t.Errorf("a second resume has ended %q", got)
	}
	at("resume", "--cluster", "moon").says(t, exitUsage, "moon")
}

func TestI19APlanShowsASuspension(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	at := func(args ...string) result {
		return provision(t, slices.Concat(args, []string{"--cluster", "demo", "--config", f.ConfigFile()})...)
	}
	if r := at("plan", "-o", "json"); r.status != exitDone || strings.Contains(r.out, "suspensions") {
		t.Errorf("without a suspension: %+v", r)
	}
	at("suspend", "--reason", "ask @mei").says(t, exitDone)
	at("plan").says(t, exitDone, "ask @mei", "provision resume --cluster demo")
	at("plan", "-o", "markdown").says(t, exitDone, "ask &#64;mei", "provision resume --cluster demo")
	var plan struct{ Suspensions []api.Suspension }
	if err := json.Unmarshal([]byte(at("plan", "-o", "json").out), &plan); err != nil || len(plan.Suspensions) != 1 || plan.Suspensions[0].Reason != "ask @mei" {
		t.Errorf("in JSON: %+v, %v", plan, err)
	}
}

func TestASuspensionLeavesTheTableOfStatusAsItIs(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 2})
	at := func(args ...string) result {
		return provision(t, slices.Concat(args, []string{"--cluster", "demo", "--config", f.ConfigFile()})...)
	}
	table, wide := at("status").out, at("status", "-o", "wide").out
	at("suspend", "--reason", "the switches of both racks are being replaced").says(t, exitDone)
	for want, got := range map[string]string{table: at("status").out, wide: at("status", "-o", "wide").out} {
		if above, same := strings.CutSuffix(got, want); !same || !strings.Contains(want, "node-02") || !strings.Contains(above, "both racks") {
			t.Errorf("before:\n%s\nafter:\n%s", want, got)
		}
	}
}
