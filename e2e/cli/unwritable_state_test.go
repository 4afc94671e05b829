package cli_test

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
)

// limitFiles lets every write beyond an offset fail, as on a full disk. That needs neither root nor a mount.
func (d *daemonProcess) limitFiles(size uint64) {
	d.t.Helper()

	limit := unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}
	if err := unix.Prlimit(d.cmd.Process.Pid, unix.RLIMIT_FSIZE, &limit, nil); err != nil {
		d.t.Fatal(err)
	}
}

func (d *daemonProcess) isReady() bool {
	health, err := d.Ready(d.t.Context())

	return err == nil && health.OK
}

// inbox receives webhooks.
type inbox struct {
	mutex    sync.Mutex
	messages []string
}

func (i *inbox) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	var message struct {
		Type string
		Data struct{ Node string }
	}

	_ = json.NewDecoder(r.Body).Decode(&message) // a wrong one has no type

	i.mutex.Lock()
	defer i.mutex.Unlock()

	i.messages = append(i.messages, message.Type+" "+message.Data.Node)
}

// list returns the messages whose type has a prefix.
func (i *inbox) list(prefix string) []string {
	i.mutex.Lock()
	defer i.mutex.Unlock()

	return slices.DeleteFunc(slices.Clone(i.messages), func(m string) bool { return !strings.HasPrefix(m, prefix) })
}

func TestI31ADaemonThatCannotWriteSaysSoAndStillReportsADeadNode(t *testing.T) {
	t.Parallel()

	var got inbox

	receiver := httptest.NewServer(&got)
	defer receiver.Close()

	secret := filepath.Join(t.TempDir(), "secret")
	writeFile(t, secret, "whsec_"+strings.Repeat("A", 44))

	s := probedSite(t, fleet.Config{}, "backup: {interval: 2s}\nwebhooks:\n- url: "+receiver.URL+"\n  secretFile: "+secret+"\n")
	d, first, second := startDaemon(t, s.Fleet), s.Machines()[3], s.Machines()[4]
	d.untilHealth(lifecycle.Healthy, s.Machines()...)

	reachable := func() float64 {
		socket := filepath.Join(folderOf(s.Fleet), "state", "run.sock")

		return readScrape(t, scrapeSocket(t, socket)).sum("provision_state_reachable")
	}
	cut := func(m *fleet.Machine) {
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}

		d.until("the webhook", func() bool { return slices.Contains(got.list("node."), "node.down "+m.Name) })
	}

	d.limitFiles(0)
	cut(first)
	d.until("the webhook of the backup", func() bool { return len(got.list("backup.failed")) > 0 })

	health, err := d.Ready(t.Context())
	failed := slices.IndexFunc(health.Checks, func(c api.Check) bool { return c.Name == api.StateCheck && !c.OK })

	if err != nil || health.OK || failed < 0 || reachable() != 0 {
		t.Fatalf("the daemon looks healthy: %+v, %v", health, err)
	}

	provision(t, "status", "--config", s.ConfigFile()).says(t, exitDone, "Down", "cannot be written")

	d.limitFiles(unix.RLIM_INFINITY)
	d.until("the daemon to be ready", d.isReady)
	cut(second)

	if want := []string{"node.down " + first.Name, "node.down " + second.Name}; !slices.Equal(got.list("node."), want) || reachable() != 1 {
		t.Errorf("the receiver has %q, want %q", got.list("node."), want)
	}

	if got, want := d.healthEvents(), []string{first.Name + " Down", second.Name + " Down"}; !slices.Equal(got, want) {
		t.Errorf("the state has the events %q, want %q", got, want)
	}
}

func scrapeSocket(t *testing.T, socket string) string {
	t.Helper()

	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/metrics", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}

	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}

	text, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		t.Fatal(err)
	}

	return string(text)
}
