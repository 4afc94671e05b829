package cli_test

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
)

// reviewedSite is a running cluster with the repository that the manual creates, and a daemon that follows it.
type reviewedSite struct {
	*site
	t       *testing.T
	cluster adoptSite
}

// newReviewedSite encrypts the secrets if it gets a recipient. Otherwise git ignores them, and the daemon reads the host's copy.
func newReviewedSite(t *testing.T, config fleet.Config, recipient, settings string) reviewedSite {
	t.Helper()
	needs.Program(t, "git")
	a := newAdoptSite(t, config)
	old, _, err := inventory.Load(filepath.Join(a.old, "nodes"))
	if err != nil {
		t.Fatal(err)
	}
	if recipient != "" {
		a.put(".sops.yaml", "creation_rules:\n- path_regex: \\.sops\\.yaml$\n  age: "+recipient+"\n")
	}
	a.adopt("--bmc", old.Nodes[0].BMC.Address+","+old.Nodes[1].BMC.Address+","+old.Nodes[2].BMC.Address).says(t, exitDone)
	s := reviewedSite{&site{repository: newSignedRepository(t), name: "prod"}, t, a}
	for _, n := range old.Nodes {
		edit(t, a.Fleet, "nodes/prod/"+n.Name+".yaml", "install: false", "install: true")
	}
	for _, folder := range []string{"nodes", "configs"} {
		if err := os.CopyFS(filepath.Join(s.repository.dir, folder), os.DirFS(filepath.Join(a.dir, folder))); err != nil {
			t.Fatal(err)
		}
	}
	s.git("add", "-A")
	s.git("commit", "-m", "Create prod")
	s.git("branch", "created")
	if recipient == "" {
		s.replace("nodes/prod/_defaults.yaml", `secretsBundle: "\.\./\.\.`, `secretsBundle: "`+a.dir)
		s.git("commit", "-am", "Use the secrets of the daemon's host")
	}
	allow := fmt.Sprintf("%s, sops: ['*'], secretsBundle: [%s]", allowBMCFiles(a.Fleet), a.dir)
	edit(t, a.Fleet, "provision.yaml", "talos:\n", fmt.Sprintf("serve:\n  autoUpgrade: true\n  git: {url: 'file://%s', path: nodes, poll: 1h, allow: {%s}, %s}\ntalos:\n", s.repository.dir, allow, settings))
	s.remoteSite = newRemoteSite(t, a.Fleet)
	return s
}

func (s reviewedSite) git(args ...string) string {
	s.t.Helper()
	args = append([]string{"-C", s.repository.dir, "-c", "user.name=Ann", "-c", "user.email=ann@example.com"}, args...)
	out, err := exec.CommandContext(s.t.Context(), "git", args...).CombinedOutput()
	if err != nil {
		s.t.Fatalf("git %q: %v: %s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (s reviewedSite) replace(name, pattern, replacement string) {
	s.t.Helper()
	file := filepath.Join(s.repository.dir, name)
	text, old := textOf(s.t, file), regexp.MustCompile(pattern)
	if !old.MatchString(text) {
		s.t.Fatalf("%s does not match %s:\n%s", name, pattern, text)
	}
	writeFile(s.t, file, old.ReplaceAllString(text, replacement))
}

func (s reviewedSite) write(name, text string) {
	s.t.Helper()
	file := filepath.Join(s.repository.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		s.t.Fatal(err)
	}
	writeFile(s.t, file, text)
}

// propose commits a change to a branch, and returns its hash.
func (s reviewedSite) propose(change func()) string {
	s.t.Helper()
	s.git("checkout", "-B", "request")
	change()
	s.git("add", "-A")
	s.git("commit", "--allow-empty", "-m", "Propose a change")
	defer s.git("checkout", "main")
	return s.git("rev-parse", "HEAD")
}

// clone returns a checkout of a branch as a runner has it.
func (s reviewedSite) clone(branch string) string {
	s.t.Helper()
	dir := filepath.Join(s.t.TempDir(), "clone")
	s.git("clone", "--branch", branch, ".", dir)
	writeFile(s.t, filepath.Join(dir, "provision.yaml"), fmt.Sprintf("inventory: nodes\nclient: {caFile: %s/cert.pem}\n", filepath.Dir(s.admin)))
	return dir
}

// plan asks with the read-only token, and without a checkout.
func (s reviewedSite) plan(commit string, args ...string) result {
	s.t.Helper()
	return provision(s.t, append([]string{"plan", "--config", s.reader, "--cluster", "prod", "--commit", commit}, args...)...)
}

func TestTheGitOpsExamplesPlanARepositoryWithEncryptedSecrets(t *testing.T) {
	plansWithoutTheKeys(t, needs.Sops(t).Recipient, "no key")
}

func TestTheGitOpsExamplesPlanARepositoryWithIgnoredSecrets(t *testing.T) {
	t.Parallel()
	plansWithoutTheKeys(t, "", "git ignores")
}

func plansWithoutTheKeys(t *testing.T, recipient, lack string) {
	t.Helper()
	for _, program := range []string{"bash", "curl", "jq"} {
		needs.Program(t, program)
	}
	s := newReviewedSite(t, fleet.Config{Kubernetes: true}, recipient, "planCommits: true")
	s.plan(s.propose(func() {})).says(t, exitDone, "prod: no changes")
	commit := s.propose(func() {
		s.replace("nodes/prod/_defaults.yaml", before, "v1.13.9")
		s.write("configs/prod/worker/50-sysctls.yaml", "machine: {sysctls: {vm.a: b}}\n")
	})
	s.plan(commit).isShown(t, "docs/gitops.md", `provision plan --cluster k8s-prod --commit "$(git rev-parse HEAD)"`, "k8s-prod", "prod")
	_, environ := shellWorld(t)
	s.runner = slices.Concat(environ, []string{"PROVISION_SERVER=https://" + s.address, "RUNNER_TEMP=" + t.TempDir(), "SOPS_AGE_KEY_FILE=" + t.TempDir() + "/none"})
	withToken := map[string]string{
		"PLAN_TOKEN_FILE": filepath.Dir(s.admin) + "/reader.token", "CI_COMMIT_SHA": commit,
		"PLAN_TOKEN": readingToken, "HEAD_SHA": commit, "PROVISION_SERVER": "https://" + s.address,
	}
	for _, s.pipeline = range []pipeline{gitlab{}, github{}} {
		s.forge = newForge(t)
		s.forge.crowd(1, "somebody else's")
		request, clone := s.pipeline.variables(s.forge.url), s.clone("created")
		for _, job := range []string{"validate", "plan"} {
			if r := s.work(t, job, clone, request); r.status != exitDone {
				t.Fatalf("%T: without the daemon, the job %s ends with status %d", s.pipeline, job, r.status)
			}
		}
		if comment := s.forge.ours(t).Body; !strings.Contains(comment, "`prod`: 3 nodes not compared\n") || !strings.Contains(comment, lack) {
			t.Errorf("%T: without the daemon, the comment is\n%s", s.pipeline, comment)
		}
		defaults := filepath.Join(clone, "nodes/_defaults.yaml") // `provision init` keeps the BMC password out of a clone too
		writeFile(t, defaults, strings.ReplaceAll(textOf(t, defaults), s.cluster.dir+"/bmc-password", "bmc-password"))
		r := s.work(t, "plan", clone, request)
		if comment := s.forge.ours(t).Body; r.status != exitDone || !strings.Contains(comment, "`prod`: 3 nodes not compared\n") || !strings.Contains(comment, "bmc-password") {
			t.Errorf("%T: without the BMC password, the status is %d, and the comment is\n%s", s.pipeline, r.status, comment)
		}
		if r := s.work(t, "plan", s.clone("request"), request, withToken); r.status != exitDone {
			t.Fatalf("%T: with the daemon, the plan ends with status %d", s.pipeline, r.status)
		}
		const summary = "`prod`: 3 nodes upgrade, 2 nodes change their config, 3 reboots, about 17 minutes"
		comment := s.forge.ours(t).Body
		// The daemon upgrades by itself, and leaves configs to a person.
		if !strings.Contains(comment, summary) || !strings.Contains(comment, "machine.sysctls changed") ||
			strings.Contains(comment, "provision upgrade") || !strings.Contains(comment, "provision config apply") {
			t.Errorf("%T: with the daemon, the comment is\n%s", s.pipeline, comment)
		}
	}
}

func TestI14APlanWithoutSecretsFindsNoNodeDone(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Clusters: oneAndOne, MachineConfigs: true})
	edit(t, f, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: ['exec:false']\ntalosconfig:")
	empty := upgradeSite{t, f}
	empty.provision("plan").says(t, exitDone, "prod: 2 nodes install, not everything was compared")
	empty.provision("install", "--yes").says(t, exitUsage)
	untouched(t, f.Machines()...)

	running := newPatchedSite(t, fleet.Config{Clusters: oneAndOne})
	edit(t, running.Fleet, "nodes/prod/_defaults.yaml", "../../p.yaml", "'exec:false'")
	var whole printedPlan
	r := running.provision("plan", "-o", "json")
	if err := json.Unmarshal([]byte(r.out), &whole); err != nil || r.status != exitDone || whole.Summary != "2 nodes not compared" || whole.Nodes[0].Uncompared == "" {
		t.Errorf("status %d: %s%s", r.status, r.out, r.err)
	}
	running.provision("plan", "--reinstall", "node-02").says(t, exitFailed, "1 node blocked")
}

func TestADaemonPlansNoUnmergedCommitByDefault(t *testing.T) {
	t.Parallel()
	s := newReviewedSite(t, fleet.Config{}, "", "")
	s.plan(s.propose(func() {})).says(t, exitUsage, "serve.git.planCommits")
}

// countConnections listens at an address until the test ends.
func countConnections(t *testing.T, address string, count *atomic.Int64) string {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
			count.Add(1)
			_ = connection.Close()
		}
	}()
	return listener.Addr().String()
}

func TestAnUnmergedCommitReachesNothingAndChangesNothing(t *testing.T) {
	t.Parallel()
	s := newReviewedSite(t, fleet.Config{Kubernetes: true}, "", "planCommits: true")
	var connections atomic.Int64
	third := s.cluster.Machines()[2].IP
	free := third.Next().Next().Next().String() // in the loopback network of this test
	countConnections(t, net.JoinHostPort(free, "50000"), &connections)
	server, mark := countConnections(t, net.JoinHostPort(free, "0"), &connections), filepath.Join(t.TempDir(), "ran")
	inUse, records := s.daemon.inventory().Generation, provision(t, "status", "--config", s.admin, "-o", "name").out
	const defaults, node = "nodes/prod/_defaults.yaml", "nodes/prod/node-03.yaml"
	for name, tc := range map[string]struct {
		change func()
		want   string
	}{
		"Kubernetes": {func() { s.replace(defaults, `kubernetesVersion: .*`, "kubernetesVersion: v1.36.3") }, "-> v1.36.3"},
		"an extension": {func() {
			s.write("configs/prod/schematic.yaml", "customization: {systemExtensions: {officialExtensions: [siderolabs/iscsi-tools]}}\n")
			s.replace(node, `\z`, "schematic: ../../configs/prod/schematic.yaml\n")
		}, "siderolabs/iscsi-tools"},
		"an address": {func() { s.replace(node, regexp.QuoteMeta(third.String()), free) }, "changes ip"},
		"a BMC":      {func() { s.replace(node, `address: .*`, "address: https://"+server) }, "changes bmc"},
		"a new node": {func() {
			s.write("nodes/prod/node-04.yaml", "install: true\nip: "+free+"\nbmc: {address: 'https://"+server+"'}\n")
		}, "1 node installs"},
		"a renamed node": {func() { s.git("mv", node, "nodes/prod/crane-03.yaml") }, "crane-03: it is new"},
		"a deleted node": {func() { s.git("rm", node) }, "1 node file deleted"},
		"an endpoint":    {func() { s.replace(defaults, `clusterEndpoint: .*`, "clusterEndpoint: https://"+server) }, "cluster.controlPlane.endpoint changed"},
		"a registry and checks": {func() {
			s.replace(defaults, before, after)
			s.replace(defaults, `\z`, fmt.Sprintf("installerRegistry: %s\nupgrade:\n  checks:\n  - {name: a, program: [touch, %s]}\n  - {name: b, prometheus: {url: 'http://%[1]s', query: up}}\n", server, mark))
		}, "3 nodes upgrade"},
		"a command":          {func() { s.replace(node, `\z`, "extraConfigPatches: ['exec:touch "+mark+"']\n") }, "needs a command"},
		"a command for keys": {func() { s.replace(node, `\z`, "talosconfig: 'exec:touch "+mark+"'\n") }, "changes talosconfig"},
		"other secrets":      {func() { s.write("configs/prod/worker/50-token.yaml", "cluster: {token: abcdef.0123456789abcdef}\n") }, "config-forbidden"},
	} {
		if r := s.plan(s.propose(tc.change)); r.status != exitDone || !strings.Contains(r.out, tc.want) || strings.Contains(r.out, "no changes") {
			t.Errorf("%s: status %d, want %q:\n%s%s", name, r.status, tc.want, r.out, r.err)
		}
	}
	if _, err := os.Stat(mark); err == nil || connections.Load() > 0 {
		t.Errorf("a command has run (%t), or %d connections were made", err == nil, connections.Load())
	}
	got := []any{s.daemon.inventory().Generation, provision(t, "status", "--config", s.admin, "-o", "name").out, len(s.daemon.runs()), len(s.cluster.sentTo(""))}
	if diff := cmp.Diff([]any{inUse, records, 0, 0}, got); diff != "" {
		t.Errorf("commit in use, nodes of the state, runs and configs sent (-want +got):\n%s", diff)
	}
	s.plan(inUse, "--node", "node-01").says(t, exitUsage, "whole cluster")
	s.plan(strings.Repeat("0", 40)).says(t, exitUsage, "not the head of a branch")
}

// The test follows docs/gitops.md from two laptops that have neither the state nor the inventory.
func TestColleaguesSeeEachOthersHoldsAndSuspensions(t *testing.T) {
	t.Parallel()
	s := newRemoteSite(t, startFleet(t, fleet.Config{Cluster: "k8s-prod", Nodes: 4}))
	provision(t, "hold", "node-04", "--cluster", "k8s-prod", "--reason", "replacing a DIMM", "--config", s.admin).says(t, exitDone)
	provision(t, "suspend", "--cluster", "k8s-prod", "--reason", "change freeze", "--config", s.admin).says(t, exitDone)
	seen := provision(t, "status", "--config", s.reader)
	seen.says(t, seen.status, "replacing a DIMM", "change freeze")
}
