package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli"
	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// jobSite is a daemon in whose cluster no job can finish: a hook waits before each node, and no machine passes its POST.
type jobSite struct {
	restoreSite
	daemon *daemonProcess
	// waiting is created by the hook.
	waiting, dashboard string
	browser            *http.Client
	identities         api.Identities
}

func newJobSite(t *testing.T, drains bool) *jobSite {
	t.Helper()
	if drains {
		needs.E2E(t, "drains a node, which needs a Kubernetes API")
	}
	s := &jobSite{restoreSite: newRestoreSite(t, fleet.Config{Kubernetes: drains, Adjust: (*fleet.Machine).AddUsedDisks}), waiting: filepath.Join(t.TempDir(), "waiting")}
	host, _, errHost := net.SplitHostPort(s.Controller())
	key, errKey := os.ReadFile(s.key)
	if err := errors.Join(errHost, errKey); err != nil {
		t.Fatal(err)
	}
	s.dashboard, s.identities = net.JoinHostPort(host, "9090"), api.Identities(key)
	edit(t, s.Fleet, "provision.yaml", "upgrade:\n", fmt.Sprintf("admin: {listen: '%s'}\nupgrade:\n"+
		"  hooks: [{name: wait, around: node, before: {program: [sh, -c, 'touch %s; exec sleep 600']}}]\n", s.dashboard, s.waiting))
	s.daemon = startDaemon(t, s.Fleet)
	link, errLink := s.daemon.Login(t.Context(), "admin")
	jar, errJar := cookiejar.New(nil)
	if err := errors.Join(errLink, errJar); err != nil {
		t.Fatal(err)
	}
	s.browser = &http.Client{Jar: jar}
	s.browse(http.MethodGet, strings.TrimPrefix(link.URL, "http://"+s.dashboard))
	t.Cleanup(s.PausePOST())
	return s
}

func (s *jobSite) hookWaits() bool { return os.Remove(s.waiting) == nil }

func (s *jobSite) etcdIsWiped() bool {
	return !slices.ContainsFunc(s.Machines(), func(m *fleet.Machine) bool { return m.Disk.State().EtcdMember != 0 }) &&
		!slices.ContainsFunc(s.plan().ControlPlanes, func(p api.RestorePlane) bool { return p.State != "rebooting" })
}

func (s *jobSite) jobs() []api.Job {
	s.t.Helper()
	jobs, err := s.daemon.Jobs(s.t.Context(), "prod")
	if err != nil {
		s.t.Fatal(err)
	}
	return jobs
}

// browse returns a page of the dashboard. It follows the redirect after a form.
func (s *jobSite) browse(method, path string) string {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), method, "http://"+s.dashboard+path, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Origin", "http://"+s.dashboard)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	response, err := s.browser.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	page, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		s.t.Fatalf("%s %s: status %d, %v: %s", method, path, response.StatusCode, err, page)
	}
	return string(page)
}

// jobKind starts one kind of job through the API. An empty digest stands for that of a fresh plan.
type jobKind struct {
	name  string
	start func(ctx context.Context, s *jobSite, digest string) (id string, err error)
	stuck func(*jobSite) bool
}

func jobKinds() []jobKind {
	return []jobKind{
		{"installation", startInstallation, (*jobSite).hookWaits},
		{"reboot", startReboot, (*jobSite).hookWaits},
		{"removal", startRemoval, (*jobSite).hookWaits},
		{"wipe", startWipe, (*jobSite).hookWaits},
		{"restore", startRestore, (*jobSite).etcdIsWiped},
	}
}

func startInstallation(ctx context.Context, s *jobSite, digest string) (string, error) {
	r := api.RunRequest{Cluster: "prod", Nodes: "node-04", Reinstall: "node-04", Digest: digest}
	if digest == "" {
		answer, err := s.daemon.Plan(ctx, r)
		if r.Digest = answer.Digest; err != nil {
			return "", err
		}
	}
	info, err := s.daemon.Start(ctx, r)
	return info.ID, err
}

func startReboot(ctx context.Context, s *jobSite, digest string) (string, error) {
	r := api.UpgradeRequest{Cluster: "prod", Nodes: "node-04", Reboot: true, Digest: digest}
	r.Continue = slices.ContainsFunc(s.jobs(), func(j api.Job) bool { return j.Upgrade })
	if digest == "" {
		answer, err := s.daemon.PlanUpgrade(ctx, r)
		if r.Digest = answer.Digest; err != nil {
			return "", err
		}
	}
	info, err := s.daemon.StartUpgrade(ctx, r)
	return info.ID, err
}

func startRemoval(ctx context.Context, s *jobSite, digest string) (string, error) {
	r := api.RemovalRequest{Cluster: "prod", Node: "node-04", Digest: digest}
	if digest == "" {
		answer, err := s.daemon.PlanRemoval(ctx, r)
		if r.Digest = answer.Digest; err != nil {
			return "", err
		}
	}
	info, err := s.daemon.StartRemoval(ctx, r)
	return info.ID, err
}

func startWipe(ctx context.Context, s *jobSite, digest string) (string, error) {
	r := api.WipeRequest{Cluster: "prod", Node: "node-04", Disks: []string{"/dev/vdd"}, Digest: digest}
	if digest == "" {
		plan, err := s.daemon.PlanWipe(ctx, r)
		if err != nil {
			return "", err
		}
		r.Digest = plan.Digest
	}
	info, err := s.daemon.StartWipe(ctx, r)
	return info.ID, err
}

func startRestore(ctx context.Context, s *jobSite, digest string) (string, error) {
	r := api.RestoreRequest{Cluster: "prod", Identities: s.identities, AcceptDataLoss: true, Digest: digest}
	if digest == "" {
		plan, err := s.daemon.PlanRestore(ctx, r)
		if r.Digest = plan.Digest; err != nil {
			return "", err
		}
	}
	info, err := s.daemon.StartRestore(ctx, r)
	return info.ID, err
}

func TestEveryKindOfJobIsAdmittedListedAndStoppedInTheSameWay(t *testing.T) {
	t.Parallel()
	for _, kind := range jobKinds() {
		t.Run(kind.name, func(t *testing.T) {
			t.Parallel()
			s := newJobSite(t, kind.name != "restore")
			if _, err := kind.start(t.Context(), s, "another"); !errors.Is(err, api.ErrPlanChanged) || len(s.jobs()) > 0 {
				t.Fatalf("with another digest: error %v, jobs %+v", err, s.jobs())
			}
			for i, stop := range []func(id string){
				func(string) { s.provision("stop", "--cluster", "prod").says(t, exitDone) },
				s.stopByAPI,
				s.stopByDashboard,
			} {
				id, err := kind.start(t.Context(), s, "")
				if err != nil {
					t.Fatalf("start %d: %v", i, err)
				}
				s.daemon.until("the job to get stuck", func() bool { return !s.jobs()[0].Active || kind.stuck(s) })
				if j := s.jobs()[0]; j.ID != id || !j.Active || j.What() != kind.name {
					t.Fatalf("start %d: the newest job is %+v, want the active %s %s", i, j, kind.name, id)
				}
				if i == 0 {
					s.refusesOtherJobs(kind.name, id)
				}
				stop(id)
				if j := s.jobs()[0]; j.Active || j.Outcome != store.PastStopped {
					t.Fatalf("stop %d: the job is %+v", i, j)
				}
			}
		})
	}
}

func (s *jobSite) stopByAPI(id string) {
	s.t.Helper()
	if err := s.daemon.StopJob(s.t.Context(), id); err != nil {
		s.t.Fatal(err)
	}
	if err := s.daemon.StopJob(s.t.Context(), id); !errors.Is(err, api.ErrNotFound) {
		s.t.Errorf("the stop of a job that has ended: %v", err)
	}
}

func (s *jobSite) stopByDashboard(id string) {
	s.t.Helper()
	page := "/runs/" + id
	s.daemon.until("the overview to link the job", func() bool { return strings.Contains(s.browse(http.MethodGet, "/"), `href="`+page+`"`) })
	s.daemon.until("a form to stop it", func() bool { return strings.Contains(s.browse(http.MethodGet, page), `action="`+page+`/stop"`) })
	s.browse(http.MethodPost, page+"/stop")
}

// refusesOtherJobs checks that no kind of job starts beside one, and that a plan says so.
func (s *jobSite) refusesOtherJobs(kind, id string) {
	s.t.Helper()
	for _, other := range jobKinds() {
		_, err := other.start(s.t.Context(), s, "any")
		if busy, is := errors.AsType[*api.Error](err); !is || len(busy.Busy) != 1 || busy.Busy[0].Run != id || busy.Busy[0].Kind != kind {
			s.t.Errorf("a second job (%s): %v", other.name, err)
		}
	}
	if kind == "reboot" {
		r := s.provision("install", "--cluster", "prod", "--node", "node-04", "--reinstall", "node-04", "--no-drain", "--dry-run", "-o", "json")
		var plan api.Plan
		if err := json.Unmarshal([]byte(r.out), &plan); err != nil || r.status != exitRefused || plan.Nodes[0].Cause != api.CauseBusy {
			s.t.Errorf("the plan of an installation: %+v, %v", r, err)
		}
		s.provision("reboot", "--cluster", "prod", "--yes").says(s.t, exitRefused, "(busy)", id, "provision stop --cluster prod")
	}
	if jobs := s.jobs(); len(jobs) != 1 {
		s.t.Errorf("the refused jobs have left a history: %+v", jobs)
	}
}

func TestACommandThatDetachesFromASilentDaemonDoesNotPromiseThatItsJobContinues(t *testing.T) {
	t.Parallel()
	s := newJobSite(t, false)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out, errOut logBuffer
	ended := make(chan int, 1)
	go func() {
		args := []string{"reboot", "--cluster", "prod", "--node", "node-04", "--no-drain", "--yes", "-o", "json", "--config", s.ConfigFile()}
		ended <- cli.Run(ctx, args, session.Caller{Out: &out, ErrOut: &errOut})
	}()
	s.daemon.until("the hook", s.hookWaits)
	s.daemon.until("the command to follow its job", func() bool { return out.String() != "" })
	s.daemon.signal(syscall.SIGSTOP)
	// On a busy machine, its threads may still answer a call before the signal has stopped them all.
	if _, err := syscall.Wait4(s.daemon.cmd.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	cancel()
	status := <-ended
	s.daemon.signal(syscall.SIGCONT)
	result{status: status, err: errOut.String()}.says(t, exitInterrupted, "provision status")
	s.provision("status").says(t, exitDone)
	s.daemon.stop()
}
