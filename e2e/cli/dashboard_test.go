package cli_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
)

// A new user has no token. The command prints a link that logs the browser in.
func TestTheDashboardIsOpenedByALink(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	host, _, err := net.SplitHostPort(f.Controller())
	if err != nil {
		t.Fatal(err)
	}
	address := net.JoinHostPort(host, "9090")
	edit(t, f, "provision.yaml", "talos:\n", fmt.Sprintf("admin: {listen: '%s'}\ntalos:\n", address))
	provision(t, "dashboard", "--config", f.ConfigFile()).says(t, exitFailed, "no daemon", "provision serve")
	startDaemon(t, f)

	r := provision(t, "dashboard", "--config", f.ConfigFile())
	link := strings.TrimSpace(r.out)
	if r.status != exitDone || !strings.HasPrefix(link, "http://"+address+"/login?ticket=") || strings.Contains(r.err, "ticket=") {
		t.Fatalf("status %d: %s%s", r.status, r.out, r.err)
	}
	status, page := open(t, link)
	if status != http.StatusOK || !strings.Contains(page, "demo") || !strings.Contains(page, userName()) {
		t.Errorf("the link opens a page of status %d:\n%s", status, page)
	}
	if status, page := open(t, link); status != http.StatusUnauthorized || strings.Contains(page, "demo") {
		t.Errorf("used again, the link opens a page of status %d:\n%s", status, page)
	}

	r = provision(t, "dashboard", "--read-only", "--config", f.ConfigFile(), "-o", "json")
	var got api.LoginLink
	if err := json.Unmarshal([]byte(r.out), &got); err != nil || got.Role != "read" || time.Until(got.Expires) > time.Minute || time.Until(got.Expires) < 0 {
		t.Fatalf("the link is %+v, %v: %s", got, err, r.err)
	}
	status, page = open(t, got.URL)
	if status != http.StatusOK || !strings.Contains(page, "demo") {
		t.Errorf("the link opens a page of status %d:\n%s", status, page)
	}
}

// open opens a link as a browser does. It returns the status and the text of the last page.
func open(t *testing.T, link string) (status int, page string) {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Jar: jar, Timeout: patience}
	defer client.CloseIdleConnections()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, link, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	raw, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response.StatusCode, string(raw)
}

func TestADaemonWithoutAnAddressSaysHowToOpenItsDashboard(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Config{Nodes: 1})
	startDaemon(t, f) // it listens only at its socket
	provision(t, "dashboard", "--config", f.ConfigFile()).says(t, exitFailed, "admin.listen", "127.0.0.1:9090")
}
