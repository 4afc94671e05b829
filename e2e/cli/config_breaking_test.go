package cli_test

import (
	"bytes"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// balancer forwards connections to a Kubernetes API while it is up. The API's certificate does not name it.
type balancer struct {
	url string
	up  atomic.Bool
}

func newBalancer(t *testing.T, backend string) *balancer {
	t.Helper()
	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	b, work := &balancer{url: "https://" + listener.Addr().String()}, new(sync.WaitGroup)
	forward := func(client net.Conn) {
		defer func() { _ = client.Close() }()
		if !b.up.Load() {
			_, _ = io.WriteString(client, "HTTP/1.0 503 Service Unavailable\r\n\r\n") // client-go would retry a closed connection
		} else if server, err := new(net.Dialer).DialContext(t.Context(), "tcp", backend); err == nil {
			defer func() { _ = server.Close() }()
			work.Go(func() { _, _ = io.Copy(server, client) })
			work.Go(func() { _, _ = io.Copy(client, server) })
		}
		<-t.Context().Done()
	}
	work.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			work.Go(func() { forward(client) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		work.Wait()
	})
	return b
}

// stores returns how many machines would boot a config with a text.
func (s upgradeSite) stores(text string) (count int) {
	for _, m := range s.Machines() {
		if bytes.Contains(m.StoredConfig(), []byte(text)) {
			count++
		}
	}
	return count
}

func TestAnotherEndpointMustAnswerAndCanBeTakenBackWhenItIsDead(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, Kubernetes: true, TalosVersion: "v1.13.4"})
	b := newBalancer(t, s.Endpoint("prod").String())
	apply := func(accepted string, more ...string) result {
		return s.provision(append([]string{"config", "apply", "--yes", "--allow-breaking", accepted}, more...)...)
	}
	put(t, s.Fleet, "p.yaml", "cluster: {controlPlane: {endpoint: '"+b.url+"'}}")
	apply("endpoint,issuer").says(t, exitRefused, "endpoint-unreachable")
	apply("endpoint,issuer", "--no-drain").says(t, exitRefused, "endpoint-unreachable")
	b.up.Store(true)
	apply("endpoint").says(t, exitRefused, "config-breaking", "issuer on node-01", "--allow-breaking endpoint,issuer")
	apply("secrets").says(t, exitUsage, "--allow-breaking")
	if got := s.sentTo(""); len(got) > 0 {
		t.Fatalf("%q were sent a config", got)
	}
	if apply("endpoint,issuer").says(t, exitDone, "2 changed"); s.stores(b.url) != 2 {
		t.Fatalf("%d nodes have the new endpoint", s.stores(b.url))
	}

	b.up.Store(false)
	put(t, s.Fleet, "p.yaml", "")
	refused := apply("")
	if refused.says(t, exitRefused, "--allow-breaking endpoint,issuer"); strings.Contains(refused.out, "kubernetes-unreachable") {
		t.Errorf("the way back needs the dead endpoint:\n%s", refused.out)
	}
	if apply("endpoint,issuer").says(t, exitDone, "2 changed"); s.stores(b.url) != 0 {
		t.Errorf("%d nodes keep the dead endpoint", s.stores(b.url))
	}
}

func TestI18AContinuedRolloutBreaksOnlyWhatWasApproved(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, TalosVersion: "v1.13.4"})
	patch := func(domain string) {
		put(t, s.Fleet, "p.yaml", "machine: {env: {A: b}}\ncluster: {network: {dnsDomain: "+domain+"}}")
	}
	patch("approved.local")
	resume := s.Machines()[1].PausePOST()
	first := startCommand(t, "config", "apply", "--config", s.ConfigFile(), "--cluster", "prod", "--yes", "-o", "json", "--no-drain", "--single-node", "--allow-breaking", "dns-domain")
	first.await("the worker's reboot", func(e store.Event) bool { return e.State == "Rebooting" && strings.HasPrefix(e.Message, "waiting") })
	if err := first.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	first.end()
	resume()
	patch("other.local")
	s.apply("--continue", "--dry-run").says(t, exitRefused, "config-breaking")
	patch("approved.local")
	if s.apply("--continue").says(t, exitDone); s.stores("approved.local") != 2 || len(s.sentTo("other.local")) > 0 {
		t.Errorf("%d nodes have the approved domain, and %q got the other one", s.stores("approved.local"), s.sentTo("other.local"))
	}
	// Without the Kubernetes API, the manifest of CoreDNS keeps the old domain.
	if diff := s.provision("config", "diff"); !strings.Contains(diff.out, "cluster.network.dnsDomain needs the manifests") {
		t.Errorf("the domain is not pending:\n%s", diff.out)
	}
}

func TestTheDaemonLeavesABreakingChangeToAPerson(t *testing.T) {
	t.Parallel()
	s := newPatchedSite(t, fleet.Config{Clusters: oneAndOne, TalosVersion: "v1.11.5"})
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "serve: {autoConfigure: true}\ntalos:\n")
	edit(t, s.Fleet, "configs/prod/node-02.yaml", "hostname: node-02", "hostname: crane-02")
	for _, folder := range []string{"nodes/prod", "configs/prod"} {
		folder = filepath.Join(folderOf(s.Fleet), folder)
		if err := os.Rename(filepath.Join(folder, "node-02.yaml"), filepath.Join(folder, "crane-02.yaml")); err != nil {
			t.Fatal(err)
		}
	}
	d := startDaemon(t, s.Fleet)
	d.until("the daemon to say why it waits", func() bool { return strings.Contains(d.upgrade().Blocked, "--allow-breaking hostname") })
	if got := s.sentTo(""); len(got) > 0 {
		t.Fatalf("%q were sent a config", got)
	}
	if s.apply("--allow-breaking", "hostname").says(t, exitDone, "1 changed"); s.stores("crane-02") != 1 {
		t.Error("the node does not have its new hostname")
	}
}
