package cli_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
)

// patience limits every wait of these tests. A test that waits so long has failed.
const patience = 3 * time.Minute

// daemonProcess is `provision serve` in its own process.
type daemonProcess struct {
	*client.Client
	t     *testing.T
	cmd   *exec.Cmd
	log   *logBuffer
	ended chan struct{} // closed when the process has ended
}

// startDaemon starts the daemon of a fleet and waits until it leads.
func startDaemon(t *testing.T, f *fleet.Fleet) *daemonProcess {
	t.Helper()
	d := launchDaemon(t, f)
	d.until("the daemon to lead", func() bool {
		health, err := d.Ready(t.Context())
		return err == nil && health.OK
	})
	return d
}

// launchDaemon starts the daemon of a fleet. The daemon ends with the test.
func launchDaemon(t *testing.T, f *fleet.Fleet, env ...string) *daemonProcess {
	t.Helper()
	client, err := client.New(client.Endpoint{Socket: filepath.Join(folderOf(f), "state", "run.sock")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	cmd := exec.CommandContext(context.WithoutCancel(t.Context()), os.Args[0], "serve", "--config", f.ConfigFile(), "--log-level", "debug")
	cmd.Env = slices.Concat(os.Environ(), env, []string{asProvision + "=1"})
	if text, err := os.ReadFile(f.ConfigFile()); err != nil {
		t.Fatal(err)
	} else if !strings.Contains(string(text), "\nadmin:") {
		cmd.Env = append(cmd.Env, "PROVISION_ADMIN_LISTEN=none") // many tests cannot share the one default port
	}
	d := &daemonProcess{Client: client, t: t, cmd: cmd, log: &logBuffer{}, ended: make(chan struct{})}
	cmd.Stdout, cmd.Stderr = d.log, d.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(d.ended)
		_ = cmd.Wait() // its status is in ProcessState
	}()
	t.Cleanup(func() {
		if status := d.stop(); status != exitDone && status != -1 {
			t.Errorf("the daemon ended with status %d", status)
		}
		if t.Failed() {
			t.Logf("the daemon's log:\n%s", d.log)
		}
	})
	return d
}

// stop ends the daemon as systemd does and returns its exit status. The status is -1 if the daemon
// was killed.
func (d *daemonProcess) stop() int {
	d.t.Helper()
	d.signal(syscall.SIGTERM)
	return d.end()
}

// kill ends the daemon without a warning.
func (d *daemonProcess) kill() {
	d.t.Helper()
	d.signal(syscall.SIGKILL)
	d.end()
}

func (d *daemonProcess) signal(s os.Signal) {
	d.t.Helper()
	if err := d.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		d.t.Errorf("signal the daemon: %v", err)
	}
}

func (d *daemonProcess) end() int {
	d.t.Helper()
	select {
	case <-d.ended:
	case <-time.After(patience):
		d.t.Error("the daemon does not end")
		_ = d.cmd.Process.Kill()
		<-d.ended
	}
	return d.cmd.ProcessState.ExitCode()
}

// until waits for something that no event announces.
func (d *daemonProcess) until(what string, holds func() bool) {
	d.t.Helper()
	deadline := time.After(patience)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-d.ended:
			d.t.Fatalf("the daemon ended while a test waited for %s:\n%s", what, d.log)
		case <-deadline:
			d.t.Fatalf("waited in vain for %s", what)
		}
	}
}

// stays checks that something holds until the daemon has looked for work twice. What the first look
// starts in the background has until the end of the second to show.
func (d *daemonProcess) stays(what string, holds func() bool) {
	d.t.Helper()
	since := time.Now()
	d.until("the daemon to look for work", func() bool {
		looks := d.looksSince(since)
		if !holds() {
			d.t.Errorf("this did not stay true: %s", what)
			return true
		}
		return looks >= 2
	})
}

var lookedForWork = regexp.MustCompile(`msg="looked for work" began=(\S+)`)

// looksSince counts the daemon's looks for work that began after a time and have ended. The position
// in the log would not tell that, because a line may arrive late.
func (d *daemonProcess) looksSince(since time.Time) (looks int) {
	for _, found := range lookedForWork.FindAllStringSubmatch(d.log.String(), -1) {
		if began, err := time.Parse(time.RFC3339, found[1]); err == nil && began.After(since) {
			looks++
		}
	}
	return looks
}

// says waits for a text in the daemon's log after a position. It returns the position behind the
// text.
func (d *daemonProcess) says(from int, text string) int {
	d.t.Helper()
	at := -1
	d.until("the log to say "+text, func() bool {
		at = strings.Index(d.log.String()[from:], text)
		return at >= 0
	})
	return from + at + len(text)
}

// reload sends SIGHUP and returns what the log says about it.
func (d *daemonProcess) reload() string {
	d.t.Helper()
	from := len(d.log.String())
	d.signal(syscall.SIGHUP)
	d.until("the reload", func() bool {
		return strings.Contains(d.log.String()[from:], "the configuration was reloaded") ||
			strings.Contains(d.log.String()[from:], "the configuration was not reloaded")
	})
	return d.log.String()[from:]
}

// inventory returns the generation of the inventory that is in use.
func (d *daemonProcess) inventory() api.InventoryInfo {
	d.t.Helper()
	info, err := d.Inventory(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	return info
}

// afterEdit changes files of the inventory and waits until the daemon uses the result.
func (d *daemonProcess) afterEdit(change func()) {
	d.t.Helper()
	before := d.inventory().Generation
	change()
	d.until("a new generation of the inventory", func() bool { return d.inventory().Generation != before })
}

// runs returns the runs that the daemon knows.
func (d *daemonProcess) runs() []api.RunInfo {
	d.t.Helper()
	runs, err := d.Runs(d.t.Context())
	if err != nil {
		d.t.Fatal(err)
	}
	return runs
}

// finished waits until a run ends that is not one of the known ones, and returns it.
func (d *daemonProcess) finished(known ...string) api.RunInfo {
	d.t.Helper()
	var run api.RunInfo
	d.until("a run to end", func() bool {
		for _, r := range d.runs() {
			if !r.Finished.IsZero() && !slices.Contains(known, r.ID) {
				run = r
				return true
			}
		}
		return false
	})
	return run
}

// node returns the state that the daemon has for a node, or "" if there is none.
func (d *daemonProcess) node(name string) string {
	d.t.Helper()
	nodes, err := d.Nodes(d.t.Context(), "")
	if err != nil {
		d.t.Fatal(err)
	}
	for _, n := range nodes {
		if n.Name == name {
			return n.State
		}
	}
	return ""
}

// watch returns a channel with all events of the daemon from now on.
func (d *daemonProcess) watch() <-chan api.Event {
	d.t.Helper()
	ctx, cancel := context.WithCancel(d.t.Context())
	events, done := make(chan api.Event, 10_000), make(chan struct{})
	go func() {
		defer close(done)
		_ = d.StreamEvents(ctx, api.StreamOptions{Follow: true}, func(e api.Event) error {
			events <- e
			return nil
		})
	}()
	d.t.Cleanup(func() {
		cancel()
		<-done
	})
	return events
}

// await returns the first event that is wanted.
func await(t *testing.T, events <-chan api.Event, what string, wanted func(api.Event) bool) api.Event {
	t.Helper()
	deadline := time.After(patience)
	for {
		select {
		case e := <-events:
			if wanted(e) {
				return e
			}
		case <-deadline:
			t.Fatalf("no event came: %s", what)
		}
	}
}

// in returns a condition. It is true for an event in which the node reaches the state, with the
// message if one is given.
func in(node, state, message string) func(api.Event) bool {
	return func(e api.Event) bool {
		return e.Node == node && e.State == state && (message == "" || e.Message == message)
	}
}

// begin makes the daemon begin a run of the cluster demo, as the command line does.
func (d *daemonProcess) begin() api.RunInfo {
	d.t.Helper()
	r := api.RunRequest{Cluster: "demo"}
	answer, err := d.Plan(d.t.Context(), r)
	if err != nil {
		d.t.Fatal(err)
	}
	r.Digest = answer.Digest
	info, err := d.Start(d.t.Context(), r)
	if err != nil {
		d.t.Fatal(err)
	}
	return info
}

func folderOf(f *fleet.Fleet) string { return filepath.Dir(f.ConfigFile()) }
