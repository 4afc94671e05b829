package web_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/api/client"
	"github.com/talos-provision/provision/provisioner/web"
)

func TestAReloadTakesNewTokensAndKeepsTheOldOnesAfterAnError(t *testing.T) {
	t.Parallel()
	tokens := file(t, adminToken)
	daemon := newFake()
	r := serve(t, daemon, web.Options{Listen: "127.0.0.1:0", TokenFile: tokens})
	old := clientOf(t, client.Endpoint{URL: r.url("http"), TokenFile: tokens})
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(tokens, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("short")
	if err := old.Reload(t.Context()); !errors.Is(err, &api.Error{Code: api.CodeInternal}) || strings.Contains(err.Error(), "short;") {
		t.Errorf("a reload of a token that is too short: %v; want an error", err)
	}
	if asked, _ := daemon.last(); asked != nil {
		t.Errorf("the daemon was asked %v after credentials that could not be read", asked)
	}
	write("another-token-of-a-test")
	if err := old.Reload(t.Context()); err != nil {
		t.Fatalf("the old token does not stay in force after an error: %v", err)
	}
	if _, err := old.Runs(t.Context()); !errors.Is(err, api.ErrUnauthorized) {
		t.Errorf("the old token is answered %v after a reload; want ErrUnauthorized", err)
	}
	if _, err := clientOf(t, client.Endpoint{URL: r.url("http"), TokenFile: tokens}).Runs(t.Context()); err != nil {
		t.Errorf("the new token is answered %v", err)
	}
}

// Every request with a wrong token counts towards the limit, so that no response helps to guess a token.
func TestWrongTokensHaveTheLimitOfTheLoginForm(t *testing.T) {
	t.Parallel()
	log := newLog()
	r := serve(t, newFake(), web.Options{Socket: socket(t), Listen: "127.0.0.1:0", TokenFile: file(t, adminToken), Log: log.logger()})
	ask := func(method, path, token string) int {
		t.Helper()
		request, err := http.NewRequestWithContext(t.Context(), method, r.url("http")+path, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		request.Header.Set("Authorization", "Bearer "+token)
		request.Header.Set("Content-Type", "application/json")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		return response.StatusCode
	}
	for range 20 {
		if got := ask("GET", "/api/v1/runs", adminToken); got != http.StatusOK {
			t.Fatalf("the right token gets %d", got)
		}
	}
	calls := []struct{ method, path string }{{"GET", "/api/v1/runs"}, {"POST", "/api/v1/reload"}, {"GET", "/healthz"}, {"GET", "/metrics"}}
	statuses := map[int]int{}
	for i := range 200 {
		statuses[ask(calls[i%4].method, calls[i%4].path, fmt.Sprint("guess-", i))]++
	}
	if statuses[http.StatusUnauthorized] > 10 || statuses[http.StatusTooManyRequests] < 135 {
		t.Errorf("200 guesses got %v; want 10 of them looked at", statuses)
	}
	if got := ask("GET", "/api/v1/runs", adminToken); got != http.StatusTooManyRequests {
		t.Errorf("a right guess among too many wrong ones gets %d", got)
	}
	if _, err := clientOf(t, client.Endpoint{Socket: r.opts.Socket}).Runs(t.Context()); err != nil {
		t.Errorf("the socket: %v", err)
	}
	if err := r.end(); err != nil {
		t.Fatal(err)
	}
	text := log.String()
	if got := strings.Count(text, "invalid tokens"); got != 1 || strings.Count(text, "msg=admin") > 10 || strings.Contains(text, "guess-") {
		t.Errorf("the log tells of it %d times:\n%s", got, text)
	}
}

func TestAnAuditLineForEveryPostAndNoTokenAnywhere(t *testing.T) {
	t.Parallel()
	admin, reader := file(t, adminToken), file(t, readToken)
	daemon := newFake()
	log := newLog()
	r := serve(t, daemon, web.Options{Listen: "127.0.0.1:0", TokenFile: admin, ReadTokenFile: reader, Log: log.logger()})
	c := clientOf(t, client.Endpoint{URL: r.url("http"), TokenFile: admin})
	if _, err := c.Start(t.Context(), api.RunRequest{Cluster: "prod", Reinstall: "node-04", Digest: "d1"}); err != nil {
		t.Fatal(err)
	}
	if err := clientOf(t, client.Endpoint{URL: r.url("http"), TokenFile: reader}).Stop(t.Context(), "prod"); !errors.Is(err, api.ErrForbidden) {
		t.Fatal(err)
	}
	if err := clientOf(t, client.Endpoint{URL: r.url("http"), TokenFile: file(t, "a-guess-that-is-wrong")}).Reload(t.Context()); !errors.Is(err, api.ErrUnauthorized) {
		t.Fatal(err)
	}
	if _, err := c.Runs(t.Context()); err != nil {
		t.Fatal(err)
	}
	// Each line is written after its response, so the log is complete only when the server has stopped.
	if err := r.end(); err != nil {
		t.Fatal(err)
	}
	text := log.String()
	for _, want := range []string{
		`by=token from=127.0.0.1:`, `call="POST /api/v1/runs" outcome=done status=202`, `cluster=prod reinstall=node-04 digest=d1 run=run-2`,
		`by="read token"`, `call="POST /api/v1/runs/prod/stop" outcome=forbidden status=403`,
		`call="POST /api/v1/reload" outcome=unauthorized status=401`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the log does not hold %q", want)
		}
	}
	if got := strings.Count(text, "msg=admin"); got != 3 {
		t.Errorf("the log has %d audit lines for 3 posts", got)
	}
	for _, secret := range []string{adminToken, readToken, "a-guess-that-is-wrong"} {
		if strings.Contains(text, secret) {
			t.Errorf("the log holds the token %q", secret)
		}
	}
	if t.Failed() {
		t.Log(text)
	}
}
