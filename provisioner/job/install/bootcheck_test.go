package install

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/talos"
)

func dellWithPXE(state string) redfishtest.Profile {
	return redfishtest.Dell().Showing("SecureBoot", redfishtest.Document{"SecureBootEnable": false}).
		Showing("Bios", redfishtest.Document{"Attributes": redfishtest.Document{"PxeDev1EnDis": state, "SecureBoot": "Disabled"}})
}

func (s *sim) planOne(r Request) PlanNode {
	s.t.Helper()
	r.Cluster, r.Selected, r.Until = "a", s.options.Inventory.Nodes, api.UntilMaintenance
	plan, err := s.c.Plan(s.t.Context(), r)
	if err != nil {
		s.t.Fatal(err)
	}
	return plan.Nodes[0]
}

func TestI12ThePlanNamesWhatKeepsAServerFromBooting(t *testing.T) {
	t.Parallel()
	withServer(t, "PXE is disabled", dellWithPXE("Disabled"), func(t *testing.T, s *sim, m *simServer) {
		if p := s.planOne(Request{}); p.Action != api.ActionFail || p.Cause != api.CauseCannotBoot || !strings.Contains(p.Reason, "PxeDev1EnDis") || m.bmc.Logins() != 1 {
			t.Errorf("%+v with %d logins", p, m.bmc.Logins())
		}
		s.toMaintenance()
		wantResets(t, m)
	})
	withServer(t, "a server that runs is only asked for a reinstallation", dellWithPXE("Disabled"), func(t *testing.T, s *sim, m *simServer) {
		m.configured, m.up = true, time.Now()
		p := s.planOne(Request{})
		if p.Cause == api.CauseCannotBoot || slices.ContainsFunc(m.bmc.Requests(), func(r redfishtest.Request) bool { return strings.HasSuffix(r.Path, "/Bios") }) {
			t.Errorf("its BIOS was read: %+v", p)
		}
		if p := s.planOne(Request{AcceptDataLoss: true, Reinstall: map[string]bool{"a/node-1": true}}); p.Cause != api.CauseCannotBoot || p.Destroys != nil {
			t.Errorf("%+v", p)
		}
	})
	withServer(t, "a server that turns out to need a boot is asked afterwards", dellWithPXE("Disabled"), func(t *testing.T, s *sim, _ *simServer) {
		n := s.options.Inventory.Nodes[0]
		checks := bootChecks{n.ID(): {bmcs: s.c.env.bmcs(), skipped: true}}
		if p := checks.apply(t.Context(), PlanNode{node: n, Action: api.ActionInstall}); p.Cause != api.CauseCannotBoot {
			t.Errorf("%+v", p)
		}
	})
	ill := dellWithPXE("Enabled").With(redfishtest.ResourceSystem, func(_ redfishtest.Hardware, d redfishtest.Document) {
		d["Status"] = redfishtest.Document{"Health": "Critical"}
	})
	withServer(t, "health is a warning", ill, func(t *testing.T, s *sim, _ *simServer) {
		if p := s.planOne(Request{}); p.Action != api.ActionInstall || len(p.Warnings) != 1 {
			t.Errorf("%+v", p)
		}
	})
}

func TestAFailedBootKeepsWhatRedfishShows(t *testing.T) {
	t.Parallel()
	withServer(t, "no cable", redfishtest.HPE(), func(t *testing.T, s *sim, m *simServer) {
		m.noCable = true
		s.toMaintenance()
		r, _, err := s.options.Store.Node("a", "node-1")
		if err != nil || len(r.LastWords) != 1 || !strings.Contains(r.LastWords[0], "InPostDiscoveryComplete") {
			t.Errorf("%q: %v", r.LastWords, err)
		}
	})
}

// nobodyAnswers is a network without any Talos.
type nobodyAnswers struct{ Prober }

func (nobodyAnswers) Probe(_ context.Context, host string) talos.Observation {
	return talos.Observation{Host: host, State: talos.Unreachable}
}

// BenchmarkPlanWithBootChecks plans 1,000 new Dells with four ports, whose BMCs take 200 ms for a request. It
// reports the time over that of a plan that neither checks the boot nor expands collections.
func BenchmarkPlanWithBootChecks(b *testing.B) {
	for _, expands := range []bool{false, true} {
		b.Run(fmt.Sprintf("expands=%t", expands), func(b *testing.B) {
			var with, without time.Duration
			var requests, requestsWithout atomic.Int64
			for b.Loop() {
				without += timePlan(b, false, false, &requestsWithout)
				with += timePlan(b, true, expands, &requests)
			}
			b.ReportMetric(float64(requests.Load())/float64(requestsWithout.Load()), "request-ratio") // a busy host does not change it
			b.ReportMetric(float64(with)/float64(without), "ratio")
		})
	}
}

func timePlan(b *testing.B, checks, expands bool, requests *atomic.Int64) time.Duration {
	b.Helper()
	profile := dellWithPXE("Enabled")
	profile.Expands = expands
	nodes, services := make([]inventory.Node, 1000), map[string]*redfishtest.Service{}
	for i := range nodes {
		n := nodeOf("a", i)
		n.IP, n.BMC.Address, n.Serial, n.BoardSerial, n.MACs = "", fmt.Sprintf("bmc-%d.test", i), fmt.Sprintf("SN-%d", i), "", nil
		config := redfishtest.Config{Profile: profile, Serial: n.Serial, BoardSerial: "B" + n.Serial, Latency: 200 * time.Millisecond}
		for port := range 4 {
			config.MACs = append(config.MACs, fmt.Sprintf("0c:c4:7a:%02x:%02x:%02x", port, i/256, i%256))
		}
		nodes[i], services[n.BMC.Address] = n, redfishtest.New(config)
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		services[r.Host].ServeHTTP(w, r)
	}))
	defer server.Close()
	pool := &bmc.Pool{DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, server.Listener.Addr().String())
	}}
	c, err := New(Options{Inventory: Inventory{Nodes: nodes}, Prober: nobodyAnswers{}, Dial: func(ctx context.Context, n inventory.Node) (BMC, error) {
		client, err := pool.Dial(ctx, bmc.Config{Address: "http://" + n.BMC.Address, Username: redfishtest.DefaultUsername, Password: redfishtest.DefaultPassword})
		if !checks {
			return struct{ BMC }{client}, err
		}
		return client, err
	}})
	if err != nil {
		b.Fatal(err)
	}
	start := time.Now()
	plan, err := c.Plan(b.Context(), Request{Cluster: "a", Selected: nodes, Until: api.UntilMaintenance})
	if err != nil || plan.Show().Count(api.ActionInstall) != len(nodes) {
		b.Fatalf("%d nodes would be installed: %v", plan.Show().Count(api.ActionInstall), err)
	}
	return time.Since(start)
}
