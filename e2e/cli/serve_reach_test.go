package cli_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
)

// allowBMCFiles returns the entries of serve.git.allow that the inventory of a fleet needs.
func allowBMCFiles(f *fleet.Fleet) string {
	return fmt.Sprintf("bmc.passwordFile: [%[1]s/bmc-password], bmc.caFile: [%[1]s/bmc-ca.pem]", folderOf(f))
}

func TestTheDaemonRefusesACommitThatReachesForItsHost(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	r := newSignedRepository(t)
	if err := os.Rename(filepath.Join(folderOf(f), "nodes"), filepath.Join(r.dir, "nodes")); err != nil {
		t.Fatal(err)
	}
	allow := allowBMCFiles(f) + ", bmc.address: [127.0.0.0/8], upgrade.checks.prometheus.url: ['http://prometheus.test']"
	edit(t, f, "provision.yaml", "talos:\n", fmt.Sprintf("serve:\n  git: {url: 'file://%s', path: nodes, poll: 100ms, allow: {%s}}\ntalos:\n", r.dir, allow))
	good := r.commit("the first nodes", false)
	d := startDaemon(t, f)
	refusal := func(defaults string) (string, []inventory.Finding) {
		writeFile(t, filepath.Join(r.dir, "nodes/demo/_defaults.yaml"), "netmask: 16\n"+defaults+"\n")
		commit := r.commit("anybody's", false)
		d.until("the verdict", func() bool {
			info := d.inventory()
			return info.Generation == commit || info.Refused != nil && info.Refused.Generation == commit
		})
		info := d.inventory()
		if info.Generation != good || info.Refused == nil {
			t.Fatalf("%s is in use", defaults)
		}
		return info.Refused.Error, slices.DeleteFunc(info.Refused.Findings, func(f inventory.Finding) bool { return f.Severity == inventory.Warning })
	}
	secret := filepath.Join(folderOf(f), "bmc-password")
	writeFile(t, filepath.Join(r.dir, "job.yaml"), aJob)
	for field, defaults := range map[string]string{
		"upgrade.checks.prometheus.tokenFile": "upgrade: {checks: [{name: a, prometheus: {url: 'http://prometheus.test', alert: A, tokenFile: " + secret + "}}]}",
		"upgrade.checks.prometheus.url":       "upgrade: {checks: [{name: a, prometheus: {url: 'http://other.test', alert: A}}]}",
		"upgrade.hooks.before.jobFile":        "upgrade: {hooks: [{name: a, around: node, before: {jobFile: ../../job.yaml}}]}",
		"machineConfig":                       "machineConfig: " + secret,
	} {
		// A second error would show that the file was read.
		if _, found := refusal(defaults); len(found) != 1 || found[0].Field != field || found[0].Rule != inventory.RuleNotAllowed {
			t.Errorf("%s: found %v", field, found)
		}
	}
	if err := os.Symlink(secret, filepath.Join(r.dir, "link")); err != nil {
		t.Fatal(err)
	}
	if text, found := refusal("machineConfig: ../../link"); len(found) > 0 || !strings.Contains(text, "symbolic link") {
		t.Errorf("a link that leads out: %s, %v", text, found)
	}
}

const aJob = "{apiVersion: batch/v1, kind: Job, metadata: {name: a}, spec: {template: {spec: {containers: [{name: a}]}}}}\n"

// validated returns the findings of an inventory whose node has a field, with a file ../../named.
func validated(t *testing.T, field, content string) inventory.Findings {
	t.Helper()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, "nodes/prod"), 0o700); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "provision.yaml"), "")
	writeFile(t, filepath.Join(dir, "named"), content)
	writeFile(t, filepath.Join(dir, "worker.yaml"), "version: v1alpha1\nmachine: {type: worker}\n")
	writeFile(t, filepath.Join(dir, "nodes/prod/n1.yaml"), "serial: A1\n"+field+"\n")
	got := provision(t, "inventory", "validate", "-o", "json", "--config", filepath.Join(dir, "provision.yaml"), "--inventory", filepath.Join(dir, "nodes"))
	var report struct {
		Findings inventory.Findings `json:"findings"`
	}
	if err := json.Unmarshal([]byte(got.out), &report); err != nil || report.Findings.HasErrors() != (got.status == exitUsage) {
		t.Fatalf("%+v: %v", got, err)
	}
	return report.Findings
}

const hookWithJob = "upgrade: {hooks: [{name: a, around: node, after: {jobFile: ../../named}}]}"

func TestAWrongJobFileIsFoundWhenTheInventoryIsValidated(t *testing.T) {
	t.Parallel()
	if found := validated(t, hookWithJob, aJob); len(found) > 0 {
		t.Errorf("a Job: %v", found)
	}
	for _, name := range []string{"worker.yaml", "missing", "nodes"} {
		found := validated(t, strings.Replace(hookWithJob, "named", name, 1), aJob)
		if len(found) != 1 || found[0].Rule != inventory.RuleJobFile || found[0].File != "prod/n1.yaml" || found[0].Line != 2 || !strings.Contains(found[0].Message, name) {
			t.Errorf("%s: %v", name, found)
		}
	}
}

func TestI9NoFindingQuotesAFileThatWasNamedByMistake(t *testing.T) {
	t.Parallel()
	for _, field := range []string{hookWithJob, "machineConfig: ../../named", "talosconfig: ../../named", "machineConfig: ../../worker.yaml\nconfigPatches: [../../named]"} {
		for _, content := range []string{
			"hunter2\n", "PASSWORD=hunter2\n", "token: hunter2\n", "hunter2: a\n", "*hunter2\n", "!hunter2 a\n", "- hunter2\n", "{\"token\": \"hunter2\"", "kind: hunter2\n",
			"hunter2: a\nhunter2: b\n", "version: v1alpha1\nmachine: {ca: {key: hunter2}}\n", "context: a\ncontexts: {a: {ca: hunter2, key: hunter2}}\n",
			"-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----\n", "? [hunter2]\n: a\n", "[{op: replace, path: /a/b, value: hunter2}]\n",
		} {
			if found := validated(t, field, content); strings.Contains(found.String(), "hunter") {
				t.Errorf("%s with %q:\n%s", field, content, found)
			}
		}
	}
}
