package hooks_test

import (
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// prometheus answers as https://prometheus.io/docs/prometheus/latest/querying/api/ says of
// /api/v1/alerts, /api/v1/rules and /api/v1/query; the alerts and the vector are those of its examples.
func prometheus(t *testing.T) *httptest.Server {
	mux := http.NewServeMux()
	answer := func(w http.ResponseWriter, status int, text string) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_, _ = fmt.Fprint(w, text)
	}
	mux.HandleFunc("GET /prom/api/v1/alerts", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, `{"data": {"alerts": [
			{"activeAt": "2018-07-04T20:27:12.60602144+02:00", "annotations": {}, "labels": {"alertname": "my-alert"}, "state": "firing", "value": "1e+00"},
			{"activeAt": "2018-07-04T20:27:12.60602144+02:00", "annotations": {}, "labels": {"alertname": "young"}, "state": "pending", "value": "1e+00"}
		]}, "status": "success"}`)
	})
	mux.HandleFunc("/prom/api/v1/rules", func(w http.ResponseWriter, _ *http.Request) {
		answer(w, http.StatusOK, `{"data": {"groups": [{"name": "example", "file": "/rules.yaml", "interval": 60, "rules": [
			{"type": "alerting", "name": "other", "query": "up == 0", "health": "ok"},
			{"type": "alerting", "name": "young", "query": "up == 0", "health": "ok"},
			{"type": "recording", "name": "ohter", "query": "up", "health": "ok"}
		]}]}, "status": "success"}`)
	})
	mux.HandleFunc("/prom/api/v1/query", func(w http.ResponseWriter, r *http.Request) {
		switch r.FormValue("query") {
		case "up":
			answer(w, http.StatusOK, `{"status": "success", "data": {"resultType": "vector", "result": [
				{"metric": {"__name__": "up", "job": "prometheus", "instance": "localhost:9090"}, "value": [1435781451.781, "1"]},
				{"metric": {"__name__": "up", "job": "node", "instance": "localhost:9100"}, "value": [1435781451.781, "0"]}]}}`)
		case "up > 1":
			answer(w, http.StatusOK, `{"status": "success", "data": {"resultType": "vector", "result": []}}`)
		case "1":
			answer(w, http.StatusOK, `{"status": "success", "data": {"resultType": "scalar", "result": [1435781451.781, "1"]}}`)
		default:
			answer(w, http.StatusBadRequest, `{"status": "error", "errorType": "bad_data", "error": "invalid parameter \"query\": 1:4: parse error: unexpected end of input"}`)
		}
	})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer t0ken-of-prometheus" {
			answer(w, http.StatusUnauthorized, "Unauthorized")
			return
		}
		mux.ServeHTTP(w, r)
	}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // one client does not trust it
	server.StartTLS()
	t.Cleanup(server.Close)
	return server
}

func TestPrometheusIsAskedForAlertsAndQueries(t *testing.T) {
	t.Parallel()
	server := prometheus(t)
	dir := t.TempDir()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for file, text := range map[string]string{"ca.pem": string(authority), "token": "t0ken-of-prometheus\n", "wrong": "other", "empty": ""} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	way := "url: " + server.URL + "/prom/, caFile: " + dir + "/ca.pem, tokenFile: " + dir + "/token"
	text := strings.ReplaceAll(`checks:
- {name: quiet, prometheus: {WAY, alert: other}}
- {name: pending, prometheus: {WAY, alert: young}}
- {name: misspelt, prometheus: {WAY, alert: ohter}}
- {name: fires, prometheus: {WAY, alert: my-alert}}
- {name: nothing, prometheus: {WAY, query: up > 1}}
- {name: something, prometheus: {WAY, query: up}}
- {name: scalar, prometheus: {WAY, query: "1"}}
- {name: broken, prometheus: {WAY, query: up >}}
- {name: refused, prometheus: {WRONG, alert: x}}
- {name: tokenless, prometheus: {EMPTY, alert: x}}
- {name: untrusted, prometheus: {url: URL, alert: x}}
`, "WAY", way)
	text = strings.NewReplacer("WRONG", strings.Replace(way, "/token", "/wrong", 1), "EMPTY", strings.Replace(way, "/token", "/empty", 1), "URL", server.URL).Replace(text)
	want := map[string]string{
		"fires":     `the alert my-alert is firing: {alertname="my-alert"}`,
		"misspelt":  server.URL + "/prom/ has no rule for the alert ohter: fix its name",
		"something": `the query up returns a result 2 times, first: up{instance="localhost:9090", job="prometheus"} is 1`,
		"scalar":    `the query 1 returns a result: 1`,
		"broken":    "query " + server.URL + `/prom/: bad_data: invalid parameter "query": 1:4: parse error: unexpected end of input`,
		"refused":   "query " + server.URL + `/prom/: client_error: client error: 401: Unauthorized`,
		"tokenless": `read tokenFile: ` + dir + `/empty is empty; fix whatever generates it`,
	}
	got := seen(t, set(t, text), "node-1")
	if !strings.Contains(got["untrusted"], "certificate signed by unknown authority") {
		t.Error(got["untrusted"])
	}
	delete(got, "untrusted")
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
	if strings.Contains(fmt.Sprint(got), "t0ken") {
		t.Error("a token is told")
	}
}
