package install

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/httpboot"
)

// fetching is like inLife, with delivery by URL. It also returns the token of node-1.
func fetching(t *testing.T, s *site, state lifecycle.State, at step) (*Controller, *pipeline, string) {
	t.Helper()
	c, n, _ := inLife(t, s, state, at)
	c.env.opts.Delivery = DeliverByURL
	n.renewToken()
	return c, n, n.trace.currentToken()
}

var home, stranger = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.99")

// I3, I9: A machine config is given only to the armed node of its token.
func TestI3AConfigIsHandedToItsArmedNodeAlone(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		state  lifecycle.State
		step   step
		token  string // empty means the token of the node
		source netip.Addr
		want   bool
	}{
		"armed":                        {lifecycle.Booting, stepNone, "", home, true},
		"faster than its BMC":          {lifecycle.Armed, stepPoweringOn, "", home, true},
		"another token":                {lifecycle.Booting, stepNone, "other", home, false},
		"a stranger with its token":    {lifecycle.Booting, stepNone, "", stranger, false},
		"from nowhere":                 {lifecycle.Booting, stepNone, "", netip.Addr{}, false},
		"not powered on yet":           {lifecycle.Armed, stepOff, "", home, false},
		"in maintenance already":       {lifecycle.Maintenance, stepNone, "", home, false},
		"configured":                   {lifecycle.Configured, stepNone, "", home, false},
		"given up":                     {lifecycle.Failed, stepNone, "", home, false},
		"a node that was not prepared": {lifecycle.Pending, stepNone, "", home, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, n, token := fetching(t, &site{}, tt.state, tt.step)
			if tt.token != "" {
				token = tt.token
			}
			got, ok := c.HandOut(token, tt.source)
			if ok != tt.want || ok && string(got.Data) != string(n.config.Data()) {
				t.Errorf("handed out: %t, want %t", ok, tt.want)
			}
		})
	}
}

// I3, I9: Whoever knows the serial, UUID and MACs of a node can get its boot script with the token.
// But the config is given only to the address that the inventory or our DHCP has for the node.
func TestI3AConfigGoesToTheNodesOwnAddressWhoeverAskedForItsScript(t *testing.T) {
	t.Parallel()
	leases := func(mac string, ip netip.Addr) func() map[string][]netip.Addr {
		return func() map[string][]netip.Addr { return map[string][]netip.Addr{mac: {ip}} }
	}
	for name, tt := range map[string]struct {
		ip     string
		leases func() map[string][]netip.Addr
		source netip.Addr
		want   bool
	}{
		"the address in the inventory":                 {home.String(), nil, home, true},
		"the same, as IPv6 writes it":                  {home.String(), nil, netip.AddrFrom16(home.As16()), true},
		"a stranger":                                   {home.String(), nil, stranger, false},
		"a stranger that DHCP took for the node":       {home.String(), leases(board1.MACs[0], stranger), stranger, false},
		"without an address, its lease":                {"", leases(board1.MACs[0], home), home, true},
		"without an address, a stranger":               {"", leases(board1.MACs[0], home), stranger, false},
		"without an address, the lease of another":     {"", leases(board2.MACs[0], stranger), stranger, false},
		"without an address, where others give leases": {"", nil, stranger, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, n, token := fetching(t, &site{}, lifecycle.Booting, stepNone)
			n.IP, n.record.Facts, c.env.opts.Leases = tt.ip, board1, tt.leases
			answer := c.Direct(t.Context(), httpboot.Request{Facts: board1, Arch: "amd64", Platform: "efi", Source: tt.source})
			if answer.ConfigToken != token {
				t.Fatalf("it got no script with the token: %+v", answer)
			}
			if _, ok := c.HandOut(token, tt.source); ok != tt.want {
				t.Errorf("its config is given to %s: %t, want %t", tt.source, ok, tt.want)
			}
		})
	}
}

// A node that cannot get its config is refused before its power is touched (I12).
func TestI12ANodeWhoseAddressNobodyKnowsIsNotBootedToFetchItsConfig(t *testing.T) {
	t.Parallel()
	c, n, _ := fetching(t, &site{}, lifecycle.Pending, stepNone)
	given := func() map[string][]netip.Addr { return nil }
	for _, tt := range []struct {
		what, ip string
		leases   func() map[string][]netip.Addr
		refused  bool
	}{
		{"an ip", home.String(), nil, false},
		{"our DHCP", "", given, false},
		{"neither", "", nil, true},
	} {
		n.IP, c.env.opts.Leases = tt.ip, tt.leases
		if f := c.planner.checkDelivery(n.Node, api.UntilReady, ""); (f != nil) != tt.refused || f != nil && !strings.Contains(f.Error(), "set ip") {
			t.Errorf("with %s: %v, refused: want %t", tt.what, f, tt.refused)
		}
	}
}

func TestATokenIsUsedUpByAWholeDownloadAndGivenBackByABrokenOne(t *testing.T) {
	t.Parallel()
	c, n, token := fetching(t, &site{}, lifecycle.Booting, stepNone)
	first, ok := c.HandOut(token, home)
	if _, meanwhile := c.HandOut(token, home); !ok || meanwhile {
		t.Fatalf("first: %t, a second at the same time: %t; want only the first", ok, meanwhile)
	}
	first.Done(false)
	again, ok := c.HandOut(token, home)
	if !ok {
		t.Fatal("after a broken download the token is lost")
	}
	again.Done(true)
	if _, ok := c.HandOut(token, home); ok {
		t.Error("the token is good for a second download")
	}
	if !n.trace.observed().fetched {
		t.Error("nobody learns that the config was fetched")
	}
}

// Each power cycle makes a new token, because the old one was for the previous kernel.
func TestEachBootHasATokenOfItsOwn(t *testing.T) {
	t.Parallel()
	c, n, token := fetching(t, &site{}, lifecycle.Booting, stepNone)
	n.renewToken()
	if _, ok := c.HandOut(token, home); ok || n.trace.currentToken() == token || len(token) < 26 {
		t.Errorf("the token of an earlier boot is good: %t; it has %d characters", ok, len(token))
	}
}

func TestARequestForAConfigFromAnotherAddressIsTold(t *testing.T) {
	t.Parallel()
	c, n, token := fetching(t, &site{}, lifecycle.Booting, stepNone)
	c.HandOut(token, stranger)
	if told := n.networkBoot.followProblem().Message; !strings.Contains(told, stranger.String()) || strings.Contains(told, token) {
		t.Errorf("told: %q; want the address and no token", told)
	}
}

// A node may have its config although the connection broke. Such a node may be installing itself,
// and is not booted again (I2, I8).
func TestI2ANodeThatMayHaveFetchedItsConfigIsNotBootedAnew(t *testing.T) {
	t.Parallel()
	s := &site{answers: map[string]talos.Observation{}, running: map[string]talos.Running{}}
	c, n, token := fetching(t, s, lifecycle.Booting, step(stageInitramfs))
	n.trace.seen.stage = stageInitramfs
	if next, err := n.networkBoot.bootFailed(); err == nil && next.State != lifecycle.Pending {
		t.Errorf("a node that was handed nothing goes to %s", next.State)
	}
	handout, _ := c.HandOut(token, home)
	handout.Done(false)
	if next, err := n.networkBoot.bootFailed(); err != nil || next.State != lifecycle.Configured || next.Step != stepUnsure {
		t.Errorf("when its time is up: %+v, %v; want Configured, unsure", next, err)
	}
	s.answers["10.0.0.1"] = talos.Observation{State: talos.Configured}
	s.running["10.0.0.1"] = talos.Running{State: talos.Configured, WrongPKI: true}
	if next, err := n.networkBoot.probe(t.Context()); err != nil || next.Step != step(stageLeaving) {
		t.Errorf("a Talos of another cluster answers: %+v, %v; want it to boot its disk", next, err)
	}
	s.running["10.0.0.1"] = etcdOf(board1, true)
	if next, err := n.networkBoot.probe(t.Context()); err != nil || next.State != lifecycle.Configured {
		t.Errorf("it answers with the cluster's certificate: %+v, %v; want Configured", next, err)
	}
}

// Talos installs itself and reboots as soon as it has its config, which may be between two calls.
func TestI14ANodeThatRebootsWhileItIsAskedIsNotTakenForAnOldInstallation(t *testing.T) {
	t.Parallel()
	broken := errors.New("connection reset")
	for name, running := range map[string]talos.Running{
		"before the call":          {State: talos.Unreachable, Err: broken},
		"before its status":        {State: talos.Configured, Err: broken},
		"before it named itself":   {State: talos.Configured, Reached: true, Err: broken},
		"back in maintenance mode": {State: talos.Maintenance, WrongPKI: true, Err: talos.ErrInMaintenance},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{
				answers: map[string]talos.Observation{"10.0.0.1": {State: talos.Configured}},
				running: map[string]talos.Running{"10.0.0.1": running},
			}
			c, n, token := fetching(t, s, lifecycle.Booting, step(stageInitramfs))
			n.trace.seen.stage = stageInitramfs
			handout, _ := c.HandOut(token, home)
			handout.Done(true)
			if next, err := n.networkBoot.probe(t.Context()); err != nil || next.State != "" {
				t.Errorf("%+v, %v; want it to wait", next, err)
			}
			if next := n.networkBoot.followConfig(); next.State != lifecycle.Configured {
				t.Errorf("it goes on to %q, want Configured", next.State)
			}
		})
	}
}

// I8: The previous controller may have handed out the config and died before it could store that.
func TestI8AResumedNodeThatAnswersWithItsClustersCertificateHasFetchedItsConfig(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		resumed bool
		there   identity.Facts
		fetched bool
	}{
		"resumed":                    {true, board1, true},
		"resumed, another machine":   {true, board2, false},
		"a run that handed out none": {false, board1, false}, // siderolabs/talos#6696: its disk was booted
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := &site{
				answers: map[string]talos.Observation{"10.0.0.1": {State: talos.Configured}},
				running: map[string]talos.Running{"10.0.0.1": etcdOf(tt.there, true)},
			}
			_, n, _ := fetching(t, s, lifecycle.Booting, step(stageInitramfs))
			n.trace.seen.stage, n.resumed = stageInitramfs, tt.resumed
			next, err := n.networkBoot.probe(t.Context())
			if err != nil || tt.fetched != (next.State == lifecycle.Configured) || tt.fetched == (next.Step == step(stageLeaving)) {
				t.Errorf("%+v, %v; want it to have fetched its config: %t", next, err, tt.fetched)
			}
		})
	}
}

func TestOnlyNodesThatTakeArgumentsFetchTheirConfig(t *testing.T) {
	t.Parallel()
	c, _, _ := fetching(t, &site{}, lifecycle.Booting, stepNone)
	medium := inventory.Node{}
	medium.BMC.Boot = "virtual-media"
	http := inventory.Node{}
	http.BMC.Boot = "uefi-http"
	for _, tt := range []struct {
		what string
		node inventory.Node
		goal api.Goal
		want bool
	}{
		{"PXE", inventory.Node{}, api.UntilReady, true},
		{"UEFI HTTP boot", http, api.UntilReady, true},
		{"only to maintenance", inventory.Node{}, api.UntilMaintenance, false},
		{"virtual media", medium, api.UntilReady, false},
		{"Secure Boot", inventory.Node{SecureBoot: true}, api.UntilReady, false},
	} {
		if got := c.env.fetchesConfig(tt.node, tt.goal); got != tt.want {
			t.Errorf("%s: %t, want %t", tt.what, got, tt.want)
		}
	}
}
