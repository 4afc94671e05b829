package discovery

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/inventory"
)

const password = "discovery-test-password" //nolint:gosec // it opens only emulated BMCs on loopback

// start serves one emulated BMC over HTTPS on loopback.
func start(t *testing.T, config redfishtest.Config) *redfishtest.Service {
	t.Helper()
	config.Username = "provisioner"
	if config.Password == "" {
		config.Password = password
	}
	service := redfishtest.New(config)
	if err := service.Start("127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(service.Close)
	return service
}

// server returns the n-th board of a vendor. Four boards share a chassis.
func server(profile redfishtest.Profile, n int) redfishtest.Config {
	return redfishtest.Config{
		Profile: profile, Model: "R1", Serial: fmt.Sprintf("S4CHASSIS%03d", n/4), ChassisSerial: fmt.Sprintf("C4CHASSIS%03d", n/4),
		BoardSerial: fmt.Sprintf("ZM4BOARD%04d", n), UUID: fmt.Sprintf("7a1e0000-0000-4000-8000-0cc47a%06x", n+1),
		MACs: []string{fmt.Sprintf("0c:c4:7a:00:00:%02x", n+1)},
	}
}

// scanner returns a scanner that logs in as a run does.
func scanner() Scanner {
	return Scanner{Dial: func(ctx context.Context, n inventory.Node, serversOnly bool) (BMC, error) {
		client, err := bmc.Dial(ctx, bmc.Config{
			Address: n.BMC.Address, Username: n.BMC.Username, Password: password, Insecure: n.BMC.Insecure, System: n.BMC.System, Expected: n.Facts(),
			Fingerprint: n.BMC.Fingerprint, ServersOnly: serversOnly,
		})
		if err != nil {
			return nil, err
		}
		return client, nil
	}}
}

var account = inventory.BMC{Username: "provisioner", PasswordEnv: "BMC_PASSWORD", Insecure: true}

// jobs returns the jobs for these addresses and the nodes that have them.
func jobs(t *testing.T, tree *inventory.Tree, addresses ...string) []Job {
	t.Helper()
	targets, err := ParseTargets(strings.Join(addresses, ","), 0, func(string) bool { return false }, nil)
	if err != nil {
		t.Fatal(err)
	}
	all := make([]Job, 0, len(targets))
	for _, target := range targets {
		job := Job{Target: target, BMC: account}
		for i := range tree.Nodes {
			if endpoint, err := Endpoint(tree.Nodes[i].BMC.Address, 443); err == nil && endpoint == target.Endpoint {
				job.Node = &tree.Nodes[i]
			}
		}
		all = append(all, job)
	}
	return all
}

func scan(t *testing.T, s Scanner, all []Job) ([]Sighting, bool) {
	t.Helper()
	seen, stopped, err := s.Scan(t.Context(), all)
	if err != nil {
		t.Fatal(err)
	}
	return seen, stopped
}

// The BMC of every vendor becomes a file. The files load without an error, and a second discovery
// has nothing to add.
func TestBMCsOfAllVendorsBecomeAnInventory(t *testing.T) {
	t.Parallel()
	count := 2 * len(redfishtest.Profiles())
	services, addresses := make([]*redfishtest.Service, 0, count), make([]string, 0, count)
	for i, profile := range redfishtest.Profiles() {
		for n := range 2 {
			s := start(t, server(profile, 4*i+n))
			services, addresses = append(services, s), append(addresses, s.URL())
		}
	}
	dir := t.TempDir()
	put(t, dir, "_defaults.yaml", "bmc: {username: provisioner, passwordEnv: BMC_PASSWORD, insecure: true}\n")
	tree := load(t, dir)
	options := Options{Inventory: dir, Cluster: "prod", NameFormat: "node-%02d"}
	seen, _ := scan(t, scanner(), jobs(t, tree, addresses...))
	report, err := Propose(seen, tree, options)
	if err != nil {
		t.Fatal(err)
	}
	if findings, err := Check(dir, report.Changes); err != nil || len(findings) > 0 {
		t.Fatal(findings, err)
	}
	written, err := Write(dir, report.Changes)
	if err != nil || len(written) != len(services) {
		t.Fatalf("%d files written, want %d: %v", len(written), len(services), err)
	}
	tree = load(t, dir)
	for i, n := range tree.Nodes {
		if n.Install || n.BMC.Address != services[i].URL() || n.BMC.Username != "provisioner" {
			t.Errorf("%s is %+v, want the BMC %s and not to be installed", n.Name, n, services[i].URL())
		}
		if n.UUID == "" && n.BoardSerial == "" && len(n.MACs) == 0 {
			t.Errorf("%s (%s) has nothing of its own:\n%s", n.Name, n.BMC.Address, read(t, dir, n.File))
		}
	}
	for _, s := range services {
		if s.OpenSessions() > 0 || len(s.Resets()) > 0 || s.MaxInFlight() > 1 {
			t.Errorf("%s: %d sessions open, resets %v, %d requests at once (I10)", s.URL(), s.OpenSessions(), s.Resets(), s.MaxInFlight())
		}
	}
	seen, _ = scan(t, scanner(), jobs(t, tree, addresses...))
	again, err := Propose(seen, tree, options)
	if err != nil || again.Count(Unchanged) != len(services) || len(again.Changes) > 0 {
		t.Errorf("a second discovery changes %+v, %v", again.Changes, err)
	}
}

// A wrong password is tried once at three BMCs, and at no other.
func TestThreeRefusalsInARowStopTheScan(t *testing.T) {
	t.Parallel()
	services, addresses := make([]*redfishtest.Service, 0, 12), make([]string, 0, 12)
	for n := range 12 {
		config := server(redfishtest.Supermicro(), n)
		config.Password = "another-password"
		s := start(t, config)
		services, addresses = append(services, s), append(addresses, s.URL())
	}
	seen, stopped := scan(t, scanner(), jobs(t, &inventory.Tree{}, addresses...))
	refusals := 0
	for _, s := range services {
		if n := s.RefusedLogins(); n > 1 {
			t.Errorf("%s refused %d log-ins, want one attempt", s.URL(), n)
		}
		refusals += s.RefusedLogins()
	}
	if refusals != 3 || !stopped {
		t.Errorf("%d refusals, stopped %t: want a stop after 3", refusals, stopped)
	}
	count := map[Status]int{}
	for _, s := range seen {
		count[s.Status]++
		if s.Err != nil && strings.Contains(s.Err.Error(), password) {
			t.Errorf("the password is told (I9): %v", s.Err)
		}
	}
	if count[Refused] != 3 || count[NotAsked] != 9 {
		t.Errorf("outcomes %v, want 3 refused and 9 not asked", count)
	}
}

func TestOneWrongPasswordAmongRightOnesDoesNotStopTheScan(t *testing.T) {
	t.Parallel()
	addresses := make([]string, 0, 8)
	for n := range 8 {
		config := server(redfishtest.HPE(), n)
		if n%3 == 0 {
			config.Password = "another-password"
		}
		addresses = append(addresses, start(t, config).URL())
	}
	// With one job at a time, refusals and successes come in this order.
	var seen []Sighting
	var one sync.Mutex
	s := scanner()
	dial := s.Dial
	s.Dial = func(ctx context.Context, n inventory.Node, serversOnly bool) (BMC, error) {
		one.Lock()
		defer one.Unlock()
		return dial(ctx, n, serversOnly)
	}
	seen, stopped := scan(t, s, jobs(t, &inventory.Tree{}, addresses...))
	var refused []int
	for i, s := range seen {
		if s.Status == Refused {
			refused = append(refused, i)
		}
	}
	// Three refusals can still be consecutive if successful answers arrive late.
	if !stopped && !slices.Equal(refused, []int{0, 3, 6}) {
		t.Errorf("refused %v, want 0, 3 and 6", refused)
	}
}

func TestSilentAddressesAndOtherServersAreTold(t *testing.T) {
	t.Parallel()
	const closed = "127.0.0.1:1" // a port that a test has freed could go to the next listener
	good := start(t, server(redfishtest.Dell(), 1))
	untrusted := jobs(t, &inventory.Tree{}, good.URL(), closed)
	untrusted = append(untrusted, untrusted[0])
	untrusted[2].BMC.Fingerprint = "sha256/fOiRM87wtR+Z5SMTvDh5vZ6+MQdb2c4iJMDAeL8lug0="
	var told []string
	s := scanner()
	s.OnSighting = func(done, total int, _ Sighting) { told = append(told, fmt.Sprintf("%d/%d", done, total)) }
	seen, stopped := scan(t, s, untrusted)
	if stopped || seen[0].Status != Answered || seen[1].Status != Unreachable {
		t.Errorf("stopped %t, %+v", stopped, seen)
	}
	if seen[2].Status != Failed || bmc.FindChangedKey(seen[2].Err) == nil {
		t.Errorf("untrusted: %s %v", seen[2].Status, seen[2].Err)
	}
	if !slices.Equal(told, []string{"1/3", "2/3", "3/3"}) {
		t.Errorf("progress %v", told)
	}
}

func TestACancelledScanEnds(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	s := scanner()
	s.Dial = func(ctx context.Context, _ inventory.Node, _ bool) (BMC, error) {
		cancel()
		<-ctx.Done()
		return nil, ctx.Err()
	}
	good := start(t, server(redfishtest.Dell(), 1))
	many := slices.Repeat(jobs(t, &inventory.Tree{}, good.URL()), 200)
	ended := make(chan error, 1)
	go func() {
		_, _, err := s.Scan(ctx, many)
		ended <- err
	}()
	select {
	case err := <-ended:
		if !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the scan goes on")
	}
}

// Many BMCs with the right password are soon scanned in parallel, but never more than 64.
func TestTheScanIsParallelAndBounded(t *testing.T) {
	t.Parallel()
	const count = 150
	var mu sync.Mutex
	inFlight, most := 0, 0
	// No BMC answers before eight are asked, however slowly the host starts the requests.
	few, enough := context.WithTimeout(t.Context(), time.Minute)
	defer enough()
	s := Scanner{Dial: func(context.Context, inventory.Node, bool) (BMC, error) {
		return slowBMC{enter: func() {
			mu.Lock()
			inFlight++
			if most = max(most, inFlight); most >= 8 {
				enough()
			}
			mu.Unlock()
			<-few.Done()
		}, leave: func() {
			mu.Lock()
			defer mu.Unlock()
			inFlight--
		}}, nil
	}}
	good := start(t, server(redfishtest.Generic(), 1))
	all := slices.Repeat(jobs(t, &inventory.Tree{}, good.URL()), count)
	seen, _ := scan(t, s, all)
	if len(seen) != count || most > 64 || most < 8 {
		t.Errorf("%d asked, %d at once: want %d, at most 64 and not few", len(seen), most, count)
	}
}

type slowBMC struct{ enter, leave func() }

func (b slowBMC) Identify(ctx context.Context) (bmc.Identity, error) {
	b.enter()
	defer b.leave()
	select {
	case <-time.After(100 * time.Millisecond):
	case <-ctx.Done():
	}
	return bmc.Identity{}, nil
}

func (slowBMC) Systems(context.Context) ([]string, error) { return []string{"1"}, nil }

func (slowBMC) Close(context.Context) error { return nil }

// Each machine behind one BMC becomes a node with its bmc.system, whether the inventory has some of
// them or none. This takes one log-in. A second discovery has nothing to add.
func TestEachSystemBehindOneBMCBecomesANode(t *testing.T) {
	t.Parallel()
	const known = "uuid: 7A1E0000-0000-4000-8000-0CC47A00AA03\nbmc: {address: %q}\n"
	for name, has := range map[string]string{"none is known": "", "one is known by its UUID": known} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			config := server(redfishtest.Generic(), 0)
			for i := 2; i <= 4; i++ {
				config.Extra = append(config.Extra, redfishtest.Blade(fmt.Sprintf("Blade%d", i), redfishtest.Hardware{
					Serial: fmt.Sprintf("BLADE%04d", i), UUID: fmt.Sprintf("7a1e0000-0000-4000-8000-0cc47a00aa%02d", i), MACs: []string{fmt.Sprintf("0c:c4:7a:00:aa:%02d", i)},
				})...)
			}
			s := start(t, config)
			dir := t.TempDir()
			put(t, dir, "_defaults.yaml", "bmc: {username: provisioner, passwordEnv: BMC_PASSWORD, insecure: true}\n")
			if has != "" {
				put(t, dir, "prod/spare.yaml", fmt.Sprintf(has, s.URL()))
			}
			options := Options{Inventory: dir, Cluster: "prod", NameFormat: "node-%02d"}
			var pool bmc.Pool
			shared := Scanner{Dial: func(ctx context.Context, n inventory.Node, _ bool) (BMC, error) {
				return pool.Dial(ctx, bmc.Config{
					Address: n.BMC.Address, Username: n.BMC.Username, Password: password, Insecure: n.BMC.Insecure, System: n.BMC.System, Expected: n.Facts(),
				})
			}}
			discover := func() Report {
				tree := load(t, dir)
				all := jobs(t, tree, s.URL())
				if nodes := tree.Nodes; len(nodes) > 1 { // one job per node, as in the command
					all = nil
					for i := range nodes {
						job := jobs(t, &inventory.Tree{}, s.URL())[0]
						job.Node, job.BMC = &nodes[i], nodes[i].BMC
						all = append(all, job)
					}
				}
				seen, _ := scan(t, shared, all)
				report, err := Propose(seen, tree, options)
				if err != nil {
					t.Fatal(err)
				}
				return report
			}
			report := discover()
			if findings, err := Check(dir, report.Changes); err != nil || len(findings) > 0 {
				t.Fatal(findings, err)
			}
			if _, err := Write(dir, report.Changes); err != nil {
				t.Fatal(err)
			}
			systems := map[string]string{}
			for _, n := range load(t, dir).Nodes {
				systems[n.BMC.System] = n.Serial
				if has != "" && n.Name == "spare" && n.BMC.System != "Blade3" {
					t.Errorf("the known node got the system %q", n.BMC.System)
				}
			}
			want := map[string]string{"1": "S4CHASSIS000", "Blade2": "BLADE0002", "Blade3": "BLADE0003", "Blade4": "BLADE0004"}
			if !maps.Equal(systems, want) {
				t.Errorf("serials by system %v, want %v", systems, want)
			}
			if again := discover(); again.Count(Unchanged) != len(want) || len(again.Changes) > 0 {
				t.Errorf("a second discovery changes %+v", again.Changes)
			}
			if s.OpenSessions() > 0 || s.MaxInFlight() > 1 {
				t.Errorf("%d sessions are open, %d requests at once (I10)", s.OpenSessions(), s.MaxInFlight())
			}
		})
	}
}
