package main

import (
	"bufio"
	"bytes"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/programs"
	"github.com/talos-provision/provision/e2e/talosnode"
)

// runs runs a demo outside of the checkout, with quick machines, and returns its output.
func runs(t *testing.T, name string, env []string, args ...string) string {
	t.Helper()
	run := provision(t, append([]string{"demo", name, "--", "--post", "100ms", "--kernel-time", "100ms", "--install-time", "100ms"}, args...)...)
	run.Env = append(run.Env, env...)
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("demo %s: %v\n%s", name, err, out)
	}
	return string(out)
}

// provision prepares a command in an empty folder, which is also its place for temporary files. The
// folder must be empty again at the end of the test.
func provision(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	needs.E2E(t, "runs a demo")
	program, err := programs.Plain("provision")
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "demo") //nolint:usetesting // the path of t.TempDir is too long for the daemon's socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.Remove(dir); err != nil {
			t.Errorf("the demo left files behind: %v", err)
		}
	})
	run := exec.CommandContext(t.Context(), program, args...)
	run.Dir, run.Env = dir, append(os.Environ(), "TMPDIR="+dir)
	return run
}

func TestADemoLeavesAFolderWithFilesAlone(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "provision.yaml"), []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	err := runDemo(t.Context(), []string{"provision", "install", "--dir", dir})
	if kept, _ := os.ReadFile(filepath.Join(dir, "provision.yaml")); err == nil || string(kept) != "mine" {
		t.Errorf("error %v, and the file has %q", err, kept)
	}
}

func TestTheDemoOfTheDashboardRunsUntilItIsInterrupted(t *testing.T) {
	t.Parallel()
	run := provision(t, "demo", "dashboard", "--", "--network", "127.95.0.0/16", "--nodes", "1", "--post", "100ms", "--kernel-time", "100ms")
	out, err := run.StdoutPipe()
	if err != nil || run.Start() != nil {
		t.Fatal("cannot start the demo", err)
	}
	var link *url.URL
	done := false
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if found := regexp.MustCompile(`http://\S+`).FindString(lines.Text()); link == nil && found != "" {
			link, _ = url.Parse(found)
		}
		done = done || strings.HasPrefix(lines.Text(), "1 done, 0 failed")
		if strings.Contains(lines.Text(), "until Ctrl-C") {
			_ = run.Process.Signal(os.Interrupt)
		}
	}
	if err := run.Wait(); run.ProcessState.ExitCode() != exitInterrupted || link == nil || !done {
		t.Fatalf("it ended with %v, its link was %v, and its node was done: %t", err, link, done)
	}
	if conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", link.Host); err == nil {
		_ = conn.Close()
		t.Errorf("the daemon still listens on %s", link.Host)
	}
}

// The person's own settings do not reach the demo, which would otherwise work on real machines.
func TestTheDemoProvisionsTwelveNodes(t *testing.T) {
	t.Parallel()
	out := runs(t, "install", []string{"PROVISION_INVENTORY=/nonexistent", "PROVISION_CONFIG=/nonexistent"}, "--network", "127.90.0.0/16")
	if !regexp.MustCompile(`(?m)^12 done, 0 failed, 0 held, 0 skipped$`).MatchString(out) {
		t.Errorf("not every node was provisioned:\n%s", out)
	}
}

func TestTheDemoOfClustersEndsWithSixReadyNodes(t *testing.T) {
	t.Parallel()
	for name, args := range map[string][]string{
		"by the API": {"--network", "127.91.0.0/16"},
		"by URL":     {"--network", "127.92.0.0/16", "--deliver-by-url"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := runs(t, "ready", nil, args...)
			rows := regexp.MustCompile(`(?m)^(k8s-\S+ +node-\S+ +\S+ +\S+) +v1.14.1`).FindAllStringSubmatch(out, -1)
			got := make([]string, 0, len(rows))
			for _, row := range rows {
				got = append(got, regexp.MustCompile(` +`).ReplaceAllString(row[1], " "))
			}
			want := []string{
				"k8s-prod node-01 Ready control-plane", "k8s-prod node-02 Ready control-plane", "k8s-prod node-03 Ready control-plane",
				"k8s-prod node-04 Ready <none>", "k8s-test node-05 Ready control-plane", "k8s-test node-06 Ready <none>",
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("nodes (-want +got):\n%s\n%s", diff, out)
			}
		})
	}
}

func TestNodesAreShownAsTheyAre(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	err := printNodes(&out, []talosnode.ClusterReport{{Name: "a", Nodes: []talosnode.NodeReport{
		{Name: "n1", Address: "127.0.0.1", Version: "v1.13.9", ControlPlane: true, Registered: true, Ready: true},
		{Name: "n2", Address: "127.0.0.2", Version: "v1.13.9", Registered: true},
		{Name: "n3", Address: "127.0.0.3", Version: "v1.13.9"},
	}}})
	want := "CLUSTER   NAME   STATUS          ROLES           TALOS     INTERNAL-IP\n" +
		"a         n1     Ready           control-plane   v1.13.9   127.0.0.1\n" +
		"a         n2     NotReady        <none>          v1.13.9   127.0.0.2\n" +
		"a         n3     NotRegistered   <none>          v1.13.9   127.0.0.3\n"
	if diff := cmp.Diff(want, out.String()); diff != "" || err != nil {
		t.Errorf("error %v, table (-want +got):\n%s", err, diff)
	}
}

func TestTheDemoOfUpgradesTakesAClusterTwoMinorVersionsUp(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		network string
		env     []string
		says    []string // lines, in their order
	}{
		"by a command, without Kubernetes": {"127.96.0.0/16", []string{"XDG_CACHE_HOME=/nonexistent"}, []string{
			`kube-apiserver .*`, `.* node-01 +Upgraded +upgraded from v1\.12\.12 to v1\.13\.9`, `.* node-01 +Upgraded +upgraded from v1\.13\.9 to v1\.14\.1`,
			`6 upgraded, 0 failed, 0 held`,
		}},
		"by a commit": {"127.97.0.0/16", nil, []string{
			`.*: talosVersion is v1\.14\.1, and kubernetesVersion v1\.36\.3\.`, `.* k8s-prod +Pending +until .* maintenance window`,
			`.* node-04 +Upgraded +upgraded from v1\.12\.12 to v1\.13\.9`, `.* node-05 +Pending .* check storage .*: storage is rebalancing .until .*`,
			`Storage is healthy .* node-05 .*`, `.* node-05 +Upgraded +upgraded from v1\.12\.12 to v1\.13\.9`,
			`.* k8s-prod +Upgraded +every node runs Talos v1\.14\.1`, `.* k8s-prod +Upgraded +every node runs Kubernetes v1\.36\.3`,
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if tt.env == nil {
				kubeapi.Need(t)
			}
			out := runs(t, "upgrade", tt.env, "--network", tt.network, "--ready-time", "100ms")
			rest := out
			for _, line := range append(tt.says, `k8s-prod +node-06 +Ready +<none> +v1\.14\.1 .*`) {
				at := regexp.MustCompile(`(?m)^` + line + `$`).FindStringIndex(rest)
				if at == nil {
					t.Fatalf("no line is like %s, after those before it:\n%s", line, out)
				}
				rest = rest[at[1]:]
			}
		})
	}
}
