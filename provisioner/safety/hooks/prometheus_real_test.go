package hooks_test

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/e2e/needs"
)

// The rules of a group are evaluated in their order. Those of the second group have their first turn at some time
// in a century, like the rules of a Prometheus that has just started.
const rules = `groups:
- name: storage
  interval: 100ms
  rules:
  - {record: osd_down, expr: vector(2), labels: {pool: a}}
  - {record: osd_down, expr: vector(0), labels: {pool: b}}
  - {alert: CephFull, expr: osd_down > 5}
  - {alert: CephSlow, expr: osd_down > 0, for: 1h}
  - {alert: CephBroken, expr: osd_down + on() osd_down}
  - {alert: CephDegraded, expr: osd_down > 0}
- name: late
  interval: 100y
  rules:
  - {alert: CephLate, expr: vector(1)}
`

// realPrometheus runs Debian's Prometheus with the rules until the test ends, and returns its URL.
func realPrometheus(t *testing.T) string {
	t.Helper()
	cache, _ := os.UserCacheDir() // without one, the program is missing
	program, dir := needs.Program(t, "prometheus", filepath.Join(cache, "talos-provision/prometheus/usr/bin")), t.TempDir()
	for file, text := range map[string]string{"prometheus.yml": "rule_files: [rules.yml]\n", "rules.yml": rules} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	free, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.71.4.3:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = free.Close()
	server := exec.CommandContext(t.Context(), program, "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--log.level=error", "--web.listen-address="+free.Addr().String())
	server.Dir, server.Stderr = dir, t.Output()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // the end of the test kills it
	return "http://" + free.Addr().String()
}

func TestARealPrometheusPassesOnlyAlertsThatItKnowsToBeQuiet(t *testing.T) {
	t.Parallel()
	url := realPrometheus(t)
	checks := set(t, strings.ReplaceAll(`checks:
- {name: fires, prometheus: {url: URL, alert: CephDegraded}}
- {name: quiet, prometheus: {url: URL, alert: CephFull}}
- {name: pending, prometheus: {url: URL, alert: CephSlow}}
- {name: misspelt, prometheus: {url: URL, alert: CephDegarded}}
- {name: recorded, prometheus: {url: URL, alert: osd_down}}
- {name: broken, prometheus: {url: URL, alert: CephBroken}}
- {name: late, prometheus: {url: URL, alert: CephLate}}
- {name: nothing, prometheus: {url: URL, query: osd_down > 5}}
- {name: something, prometheus: {url: URL, query: osd_down > 0}}
- {name: scalar, prometheus: {url: URL, query: "1"}}
- {name: range, prometheus: {url: URL, query: "osd_down[1m]"}}
- {name: unparsed, prometheus: {url: URL, query: osd_down >}}
`, "URL", url))
	want := map[string]string{ // parts of the errors
		"fires":     `{alertname="CephDegraded", pool="a"}`,
		"misspelt":  "no rule for the alert CephDegarded",
		"recorded":  "no rule for the alert osd_down",
		"broken":    "found duplicate series",
		"late":      "has not evaluated",
		"something": `osd_down{pool="a"} is 2`,
		"scalar":    "result: 1",
		"range":     "returns a matrix",
		"unparsed":  "parse error",
	}
	err := wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 2*time.Minute, true, func(context.Context) (bool, error) {
		return strings.Contains(seen(t, checks, "node-1")["fires"], want["fires"]), nil
	})
	got := seen(t, checks, "node-1")
	for name, part := range want {
		if strings.Contains(got[name], part) {
			got[name] = part
		}
	}
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v; checks that fail (-want +got):\n%s", err, diff)
	}
}
