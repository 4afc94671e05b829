package cli_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/safety/finding"
)

const inDefaultNamespace = "/api/v1/namespaces/default"

// accountToken returns a new token of the service account reader.
func (s *rotationSite) accountToken() string {
	s.t.Helper()
	var issued struct{ Status struct{ Token string } }
	_, answer := s.asAdmin(inDefaultNamespace+"/serviceaccounts/reader/token", `{"spec": {}}`)
	if err := json.Unmarshal([]byte(answer), &issued); err != nil || issued.Status.Token == "" {
		s.t.Fatalf("there is no token in %s", answer)
	}
	return issued.Status.Token
}

// wantAuthenticated asks kube-apiserver itself, with each credential that it checks.
func (s *rotationSite) wantAuthenticated(want bool, b *rotation.Bundle, accountToken string) {
	s.t.Helper()
	anonymous := &tls.Config{InsecureSkipVerify: true}
	for name, as := range map[string]struct {
		settings *tls.Config
		header   http.Header
	}{
		"service account token": {anonymous, http.Header{"Authorization": {"Bearer " + accountToken}}},
		"bootstrap token":       {anonymous, http.Header{"Authorization": {"Bearer " + b.Value(rotation.BootstrapToken).Key}}},
		"front proxy":           {s.clientOf(b.Value(rotation.AggregatorCA), "front-proxy-client", ""), http.Header{"X-Remote-User": {"mei"}}},
		"client certificate":    {s.clientOf(b.Value(rotation.KubernetesCA), "admin", "system:masters"), nil},
	} {
		wanted := map[bool]int{true: http.StatusOK, false: http.StatusUnauthorized}[want]
		// The server caches its decision on a token, and learns of roles and Secrets with a delay.
		s.eventually(fmt.Sprintf("the status %d for the %s", wanted, name), func() bool {
			status, _ := s.request(&http.Transport{TLSClientConfig: as.settings, DisableKeepAlives: true}, s.Kubernetes("prod").Endpoint+"/api", "", as.header)
			return status == wanted
		})
	}
}

func TestI9AllSecretsOfARealAPIServerAreRotatedAndNoneIsShown(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{TalosVersion: after, ConfigureAPIServer: true}, 1)
	s.encrypt()
	s.asAdmin(inDefaultNamespace+"/serviceaccounts", `{"metadata": {"name": "reader"}}`)
	s.asAdmin(inDefaultNamespace+"/secrets", `{"metadata": {"name": "older"}, "stringData": {"a": "from before"}}`)
	oldToken := s.accountToken()
	s.wantAuthenticated(true, s.first, oldToken)
	wantSecret := func(withOldKey bool) {
		t.Helper()
		if _, answer := s.asAdmin(inDefaultNamespace+"/secrets/older", ""); !strings.Contains(answer, base64.StdEncoding.EncodeToString([]byte("from before"))) {
			t.Errorf("the Secret is %s", answer)
		}
		if has := bytes.Contains(s.machine("node-01").ActiveConfig(), []byte(s.first.Value(rotation.EncryptionKey).Key)); has != withOldKey {
			t.Errorf("the control plane has the old encryption key: %v", has)
		}
	}

	done := s.rotate(exitDone)
	if strings.Contains(done.out+done.err, "keys is not verified") {
		t.Errorf("the secrets that each pass checks are called unverified:\n%s%s", done.out, done.err)
	}
	next := s.bundle()
	for _, name := range rotation.Rotatable() {
		if next.Value(name) == s.first.Value(name) {
			t.Errorf("the %s is the same", name)
		}
	}
	s.wantOnly(next, s.first.Value)
	s.wantAuthenticated(false, s.first, oldToken)
	s.wantAuthenticated(true, next, s.accountToken())
	wantSecret(true)

	s.rotate(exitRefused, "--drop-retired-keys").says(t, exitRefused, "--drop-retired-keys --no-snapshot")
	s.rotate(exitDone, "--drop-retired-keys", "--no-snapshot")
	wantSecret(false)
	s.wantOnly(next, s.first.Value)
	s.wantNoLeak("", s.first, next)
}

// killIn runs the command, and kills it when a node has stored a config of the pass and has not answered yet.
func (s *rotationSite) killIn(pass rotation.Pass, node string) {
	s.t.Helper()
	mode := machine.ApplyConfigurationRequest_NO_REBOOT // it confirms a try, whose timer the next command waits for
	if pass == rotation.Accept {
		mode = machine.ApplyConfigurationRequest_STAGED // for the trustd token
	}
	const usual, short = "upgrade:\n", "upgrade:\n  tryTimeout: 15s\n"
	edit(s.t, s.Fleet, "provision.yaml", usual, short)
	defer edit(s.t, s.Fleet, "provision.yaml", short, usual)
	var once sync.Once
	started := make(chan *os.Process, 1)
	s.machine(node).BeforeAnswer(func(r talosnode.ApplyRequest) {
		data, _ := os.ReadFile(filepath.Join(folderOf(s.Fleet), rotatedBundle))
		if b, err := rotation.Parse(data); err == nil && r.Mode == mode && b.Rotation != nil && b.Rotation.Pass == pass {
			once.Do(func() { _ = (<-started).Kill() })
		}
	})
	for attempts := 5; ; attempts-- {
		process, wait := s.launch()
		started <- process
		r := wait()
		if r.status == -1 {
			break
		}
		// On a busy host, the short timer may end a try before the kill. The next command retries it.
		if !strings.Contains(r.err, string(rollout.VerdictUndone)) || attempts == 1 {
			s.t.Fatalf("it has ended with status %d before %s got the pass %s:\n%s%s", r.status, node, pass, r.out, r.err)
		}
		<-started
	}
	s.wantPass(pass)
}

// loseWorkingTree discards the uncommitted bundle, and runs the command that provision prints then.
func (s *rotationSite) loseWorkingTree() {
	s.t.Helper()
	dir, pass := folderOf(s.Fleet), s.pass()
	clitest.RunGit(s.t, dir, "clean", "-fdx", "generated") // the emulated machines are beside it
	clitest.RunGit(s.t, dir, "checkout", "generated")
	clitest.RunLines(s.t, dir, clitest.FindPrintedSteps(s.rotate(exitRefused).err, "cp")...)
	s.wantPass(pass)
}

// newValues returns the secrets that the unfinished rotation has made.
func (s *rotationSite) newValues() func(string) rotation.Value {
	b := s.bundle()
	return func(name string) rotation.Value {
		if b.Value(name) != s.first.Value(name) {
			return b.Value(name)
		}
		return b.Rotation.Other[name]
	}
}

func (s *rotationSite) podNames() (names []string) {
	s.t.Helper()
	pods, err := s.Kubernetes("prod").Client.CoreV1().Pods("default").List(s.t.Context(), metav1.ListOptions{})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, pod := range pods.Items {
		names = append(names, pod.Name)
	}
	return names
}

func TestI8ARotationGoesOnAfterAKillInEachPassAndWaitsForEveryMember(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{VIP: true}, 3)
	if err := s.Kubernetes("prod").AddWorkload(t.Context(), kubeapi.Workload{Name: "web", Replicas: 2, MinAvailable: 1, Token: true}); err != nil {
		t.Fatal(err)
	}
	put(t, s.Fleet, "generated/.gitignore", "*\n")
	clitest.RunGit(t, folderOf(s.Fleet), "init")
	clitest.RunGit(t, folderOf(s.Fleet), "add", "--force", "generated/.gitignore")
	s.killIn(rotation.Accept, "node-02")
	s.loseWorkingTree()
	made := s.newValues()

	s.provision("hold", "node-04", "--cluster", "prod", "--reason", "a repair")
	s.rotate(exitRefused).says(t, exitRefused, "node-04")
	s.wantPass(rotation.Accept)
	s.provision("release", "node-04", "--cluster", "prod")
	s.killIn(rotation.Use, "node-03")
	s.loseWorkingTree()
	stale := s.podNames()

	worker := s.machine("node-04")
	if err := worker.PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	_, wait := s.launch("--gate-timeout", "1s")
	if r := wait(); r.status == exitDone || !strings.Contains(r.out+r.err, "node-04") || strings.Contains(r.out+r.err, "--exclude") {
		t.Errorf("status %d with a node that is off:\n%s%s", r.status, r.out, r.err)
	}
	s.wantPass(rotation.Use)
	if err := worker.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
		t.Fatal(err)
	}
	s.ready()
	s.killIn(rotation.Drop, "node-04")
	s.loseWorkingTree()
	if now := s.podNames(); len(stale) != 2 || len(now) != 2 || slices.Contains(now, stale[0]) || slices.Contains(now, stale[1]) {
		t.Errorf("the pods were %q before the switch, and are %q in the last pass", stale, now)
	}

	s.rotate(exitRefused, "--revert")
	s.wantPass(rotation.Drop)
	s.rotate(exitDone)
	s.wantOnly(s.bundle(), s.first.Value)
	s.wantAccess(true, made)
}

func TestPodsThatABudgetKeepsAreNamedBeforeTheOldCAIsDropped(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{}, 1)
	if err := s.Kubernetes("prod").AddWorkload(t.Context(), kubeapi.Workload{Name: "db", Replicas: 1, MinAvailable: 1, Token: true}); err != nil {
		t.Fatal(err)
	}
	s.eventually("the pod", func() bool { return len(s.podNames()) == 1 })
	pod := s.podNames()[0]
	s.rotate(exitFailed, "--secrets", rotation.KubernetesCA, "--drain-timeout", "2s").says(t, exitFailed, pod, "--keep-pods")
	s.rotate(exitRefused, "--keep-pods").says(t, exitRefused, "default/"+pod)
	s.wantPass(rotation.Use)

	done := s.rotate(exitDone)
	if s.wantPass(""); !strings.Contains(done.out, "default/"+pod) || !slices.Equal(s.podNames(), []string{pod}) {
		t.Errorf("the pods are %q, and the plan was:\n%s", s.podNames(), done.out)
	}
	done.says(t, exitDone, "`provision resume --cluster prod --config")
	s.provision("resume", "--cluster", "prod", "--yes")
	if status := s.provision("status", "--cluster", "prod"); strings.Contains(strings.ToLower(status), "suspended") {
		t.Errorf("the failed pass still suspends the cluster:\n%s", status)
	}
}

func TestARotationIsTakenBackFromItsFirstTwoPasses(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{}, 3)
	for _, pass := range []rotation.Pass{rotation.Accept, rotation.Use} {
		s.killIn(pass, "node-02")
		made := s.newValues()
		printed := printedCommands(s.upgradeSite.provision("status").out)
		revert := slices.IndexFunc(printed, func(args []string) bool { return slices.Contains(args, "--revert") })
		if revert < 0 {
			t.Fatalf("status offers no way back: %q", printed)
		}
		provision(t, append(printed[revert], "--yes", "--config", s.ConfigFile())...).says(t, exitDone)
		s.wantOnly(s.first, made)
	}
}

func TestADaemonFollowsARotationByItsCommitsAndNeverUndoesIt(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{}, 1)
	s.encrypt()
	dir := folderOf(s.Fleet)
	commit := s.followGit("  autoConfigure: true\n")
	sent := func() (count int) {
		for _, m := range s.Machines() {
			for _, r := range m.SentConfigs() {
				count += map[bool]int{false: 1}[r.DryRun]
			}
		}
		return count
	}
	d := launchDaemon(t, s.Fleet, s.env...)
	d.until("the first comparison", func() bool { return d.isEqual(2) })

	before := sent()
	s.rotate(exitRefused).says(t, exitRefused, "pass 1 of 3", "git commit")
	d.stays("a stage waits for its commit", func() bool { return sent() == before })
	terminal, err := os.Open("/dev/ptmx")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = terminal.Close() }()
	s.keyboard = terminal
	_, wait := s.launch()
	for _, pass := range rotation.Passes {
		s.wantPass(pass)
		stage := textOf(t, filepath.Join(dir, rotatedBundle))
		commit()
		d.until("the end of "+pass.Describe(), func() bool { return textOf(t, filepath.Join(dir, rotatedBundle)) != stage })
	}
	done := wait()
	if done.says(t, exitDone, "pass 3 of 3"); strings.Contains(done.out+done.err, "refused (") {
		t.Errorf("a step reads as an error: %+v", done)
	}
	d.afterEdit(commit)
	next := s.bundle()
	s.wantOnly(next, s.first.Value)

	finished := sent()
	for _, back := range []string{"HEAD~3", "HEAD~5"} { // the pass accept, and the bundle from before
		s.run(dir, "git", "checkout", back, "--", rotatedBundle)
		d.afterEdit(commit)
		d.stays("no node gets an older bundle", func() bool { return sent() == finished })
	}
	s.wantAccess(true, next.Value)
	s.wantAccess(false, s.first.Value)
	s.wantNoLeak(d.log.String(), s.first, next)
}

func TestARotationThatIsInterruptedBetweenItsPassesSaysHowToGoOn(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{}, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	errOut := &watcher{see: "pass 1 of 3 (accept) of the rotation", then: cancel}
	args := []string{"cluster", "rotate", "prod", "--secrets", "talos-ca", "--yes", "--single-node", "--config", s.ConfigFile()}
	status := cli.Run(ctx, args, session.Caller{Out: io.Discard, ErrOut: errOut})
	s.wantPass(rotation.Accept)
	_, said, _ := strings.Cut(errOut.text.String(), "provision: ")
	result{status: status, err: said}.says(t, exitInterrupted, rotatedBundle, "`provision cluster rotate prod --single-node`")
}

func TestI24TheCommandThatContinuesARotationKeepsItsFlags(t *testing.T) {
	t.Parallel()

	s := newRotationSite(t, fleet.Config{}, 1)
	s.encrypt()
	commit := s.followGit("")
	d := launchDaemon(t, s.Fleet, s.env...)
	d.until("the first comparison", func() bool { return d.isEqual(2) })

	const next = "provision cluster rotate prod --drain-timeout 7m0s --single-node"
	s.rotate(exitRefused, "--drain-timeout", "7m", "--secrets", rotation.TrustdToken).says(t, exitRefused, "`"+next+"`")
	d.afterEdit(commit)
	d.until("the comparison with the first pass", func() bool {
		all, err := d.Comparisons(t.Context())
		hasRollout := err == nil && len(all) == 1 && len(all[0].Rollouts) == 1

		return hasRollout && all[0].Rollouts[0].RotationPass == string(rotation.Accept)
	})

	s.rotate(exitRefused, "--drain-timeout", "7m").says(t, exitRefused, "pass 2 of 3", "`"+next+"`")
	d.untilCondition("the rotation's command", func(c api.Condition) bool { return c.Next == next })
}

func TestARotationWithoutTheKubernetesAPIProposesNoFlagThatItLacks(t *testing.T) {
	t.Parallel()
	s := newRenderedSite(t, fleet.Config{Clusters: oneAndOne}, "v1.35.0", "# none\n")
	r := provision(t, "cluster", "rotate", "prod", "--dry-run", "--config", s.ConfigFile())
	r.says(t, exitRefused, string(finding.CodeKubernetesAPI))
	if said := r.out + r.err; strings.Contains(said, "--no-drain") || strings.Contains(said, "--kubeconfig") {
		t.Error(said)
	}
}

func TestI25ARotationInACIJobGivesNoNodeAKeyThatIsNotPushed(t *testing.T) {
	t.Parallel()
	s := newRotationSite(t, fleet.Config{}, 1)
	s.encrypt()
	s.env = append(s.env, "CI=true", "XDG_STATE_HOME=")
	dir, remote := folderOf(s.Fleet), t.TempDir()
	clitest.RunGit(t, remote, "init", "-q", "--bare", "-b", "main")
	clitest.RunGit(t, dir, "init", "-q", "-b", "main")
	clitest.RunGit(t, dir, "remote", "add", "origin", remote)
	clitest.RunGit(t, dir, "add", "nodes", "p.yaml", rotatedBundle)
	for _, pass := range rotation.Passes {
		s.rotate(exitRefused, "--secrets", "talos-ca")
		s.wantPass(pass)
		clitest.RunGit(t, dir, "commit", "-q", "-m", "Rotate", "nodes", "p.yaml", rotatedBundle)
		if pass == rotation.Accept {
			s.rotate(exitRefused) // a commit alone ends with the job too
			if s.talosAnswers(s.machine("node-01"), s.clientOf(s.newValues()(rotation.TalosCA), "admin", "os:admin")) {
				t.Fatal("a node accepts the CA that is not pushed")
			}
			s.wantPass(pass)
		}
		clitest.RunGit(t, dir, "push", "-q", "origin", "HEAD:main")
	}
	s.rotate(exitDone)
	s.wantPass("")
}
