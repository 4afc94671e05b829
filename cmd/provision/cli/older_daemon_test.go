package cli

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
)

// serveOlderDaemon returns the URL of a daemon that tells no revision. It has only the routes in answers, and must get no order.
func serveOlderDaemon(t *testing.T, version string, answers map[string]string) string {
	t.Helper()

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			t.Errorf("the older daemon got the order %s", r.URL.Path)
		}

		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Provision-Version", version)

		answer, found := answers[strings.TrimPrefix(r.URL.Path, api.Prefix)]
		if !found {
			w.WriteHeader(http.StatusNotFound)
			answer = `{"code": "not found", "error": "there is nothing here"}`
		}
		_, _ = io.WriteString(w, answer)
	}))
	t.Cleanup(server.Close)

	return server.URL
}

func connectTo(t *testing.T, url string) *client.Client {
	t.Helper()

	c, err := client.New(client.Endpoint{URL: url})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)

	return c
}

func TestACommandSaysThatAnOlderDaemonIsToBeUpdated(t *testing.T) {
	t.Parallel()

	url := serveOlderDaemon(t, "v0.0.7", map[string]string{"/healthz": `{"ok": true}`, "/nodes": "[]", "/fleet": "[]"})
	flags := []string{"--config", os.DevNull, "--server", url}

	r := provision(t, append([]string{"status"}, flags...)...)
	for _, want := range []string{"the daemon is older than this command; update the daemon", "v0.0.7", "has the version " + session.BuildVersion()} {
		if r.status != session.ExitFailed || !strings.Contains(r.err, want) {
			t.Errorf("status %d, and %q is not in:\n%s", r.status, want, r.err)
		}
	}

	if r := provision(t, append([]string{"healthz"}, flags...)...); r.status != session.ExitDone {
		t.Errorf("healthz has the status %d: %s", r.status, r.err)
	}
}

func TestAnOlderDaemonGetsNoOrderAndItsAnswersAreNotBelieved(t *testing.T) {
	t.Parallel()

	c := connectTo(t, serveOlderDaemon(t, "", map[string]string{"/conditions": "[]", "/events": ""}))

	_, errKeys := c.Conditions(t.Context(), "")
	_, errRoute := c.Machines(t.Context())
	_, errOrder := c.Hold(t.Context(), "prod", "node-01", "fans")
	errStream := c.StreamEvents(t.Context(), api.StreamOptions{Follow: true}, nil)

	for what, err := range map[string]error{"an answer": errKeys, "a missing route": errRoute, "an order": errOrder, "a stream": errStream} {
		if !errors.Is(err, client.ErrOlderDaemon) || errors.Is(err, api.ErrNotFound) {
			t.Errorf("%s: the error is %v", what, err)
		}
	}
}

func TestAnOlderDaemonStillGivesItsHoldsAndABackup(t *testing.T) {
	t.Parallel()

	c := connectTo(t, serveOlderDaemon(t, "", map[string]string{
		"/healthz": `{"ok": true}`, "/backup": "a state", "/inventory": "{}",
		"/holds": "[]", "/machines": "[]", "/outlets": "[]", "/upgrades": "[]", "/restores/pending": "{}",
	}))

	_, errMachines := c.Machines(t.Context())
	_, errInventory := c.Inventory(t.Context())
	errBackup := c.Backup(t.Context(), io.Discard)

	if err := errors.Join(errMachines, errInventory, errBackup); err != nil {
		t.Error(err)
	}
	if !c.Available(t.Context()) {
		t.Error("it counts as absent, so a command would work beside it")
	}
}
