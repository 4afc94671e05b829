package install

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/pxe/httpboot"
)

const (
	secondCard = "0c:c4:7a:5e:10:22"
	leasedHost = "10.0.0.200"
)

// cabled is a site whose machines have two cards with a cable.
type cabled struct {
	*site
	sentTo []string
	sent   string
}

func (*cabled) Links(context.Context, string) ([]talos.Link, error) {
	return []talos.Link{
		{Name: "eno1", MAC: board1.MACs[0], Physical: true, Carrier: true},
		{Name: "eno2", MAC: secondCard, Physical: true, Carrier: true},
	}, nil
}

func (s *cabled) Apply(ctx context.Context, host string, config []byte, dryRun bool, confirm func(talos.Observation) error) (talos.Applied, error) {
	answer, err := s.site.Apply(ctx, host, config, dryRun, confirm)
	if !dryRun && err == nil {
		s.sentTo, s.sent = append(s.sentTo, host), string(config)
	}
	return answer, err
}

// withCards returns node-1 in a run, with a generated node patch that puts its address on card.
func withCards(t *testing.T, state lifecycle.State, card string) (*cabled, *Controller, *pipeline) {
	t.Helper()
	s := &cabled{site: &site{answers: map[string]talos.Observation{}}}
	c, n, _ := inLife(t, s.site, state, stepNone)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"base.yaml":  "version: v1alpha1\nmachine: {type: worker, ca: {crt: eA==}, install: {disk: /dev/vda}}\ncluster: {controlPlane: {endpoint: 'https://k:6443'}}\n",
		"patch.tmpl": `{{ nodePatch "v1.13" }}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	n.Install, n.Interface, n.MACs = true, card, []string{board1.MACs[0], secondCard}
	n.MachineConfig, n.ConfigPatches = "base.yaml", []string{"patch.tmpl"}
	c.env.opts.Prober, c.env.inventory.Configs, c.env.inventory.Nodes[0] = s, machineconfig.Source{Inventory: dir}, n.Node
	c.env.inventory.Access = func(inventory.Node, func(identity.Facts) error) (Admin, error) { return s, nil }
	c.env.refreshFleet()
	var err error
	if n.config, _, err = c.env.configOf(n.Node); err != nil {
		t.Fatal(err)
	}
	return s, c, n
}

// bootSecondCard asks for the script through the second card.
func bootSecondCard(t *testing.T, c *Controller) httpboot.Answer {
	t.Helper()
	facts := board1
	facts.MACs = []string{strings.ReplaceAll(secondCard, ":", "-")}
	return c.Direct(t.Context(), ask(facts))
}

// planNext ends the present run with the node in maintenance at its lease, and plans the next.
func planNext(t *testing.T, c *Controller, n *node, reinstall bool) Plan {
	t.Helper()
	if err := n.update(func(r *store.Node) {
		r.Run, r.State, r.Address, r.Facts = "first", string(lifecycle.Maintenance), leasedHost, board1
	}); err != nil {
		t.Fatal(err)
	}
	clear(c.env.active.nodes)
	plan, err := c.Plan(t.Context(), Request{Cluster: "a", Selected: []inventory.Node{n.Node}, Until: api.UntilConfigured, Reinstall: map[string]bool{n.ID(): reinstall}})
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func TestANodeInMaintenanceGetsItsConfigWhereItIsForTheCardThatBooted(t *testing.T) {
	t.Parallel()
	// The second host is the reserved address, to which a node moves when it renews its lease.
	for _, host := range []string{leasedHost, home.String()} {
		s, c, n := withCards(t, lifecycle.Booting, "")
		if args := bootSecondCard(t, c).Args; !strings.Contains(args, ":node-1:enx0cc47a5e1022:") {
			t.Errorf("it boots with %q", args)
		}
		s.answers[leasedHost] = maintenanceOf(board1)
		plan := planNext(t, c, n.node, false)
		if p := plan.Nodes[0]; p.Action != api.ActionConfigure {
			t.Fatalf("%s: %s", p.Action, p.Reason)
		}
		s.answers = map[string]talos.Observation{host: maintenanceOf(board1)}
		if _, err := c.Run(t.Context(), plan); err != nil || !slices.Equal(s.sentTo, []string{host}) || !strings.Contains(s.sent, secondCard) {
			t.Errorf("error %v; %v got\n%s", err, s.sentTo, s.sent)
		}
	}
}

func TestWhatAnswersAtAFormerAddressDecidesThePlan(t *testing.T) {
	t.Parallel()
	for want, there := range map[api.Action]talos.Observation{api.ActionInstall: maintenanceOf(board2), api.ActionHold: {State: talos.Configured}} {
		s, c, n := withCards(t, lifecycle.Booting, "")
		s.answers[leasedHost] = there
		if p := planNext(t, c, n.node, false).Nodes[0]; p.Action != want {
			t.Errorf("%s, want %s: %s", p.Action, want, p.Reason)
		}
	}
}

// I8: The stored record is all that a process needs to go on with a node between two addresses.
func TestALostConfigIsSentAgainToTheFormerAddressAndTheNodeAwaitedAtItsIP(t *testing.T) {
	t.Parallel()
	s, _, n := withCards(t, lifecycle.Configured, "")
	n.record.Step, n.record.Address, n.record.BootMAC, n.record.Since = string(stepUnsure), leasedHost, secondCard, time.Now().Add(-time.Minute)
	s.answers[leasedHost] = maintenanceOf(board1)
	enter := func(next transition, err error) {
		t.Helper()
		if err == nil {
			err = n.Enter(t.Context(), next)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	enter(n.diskBoot.lookInstalled(t.Context()))
	enter(n.configuration.configure(t.Context()))
	s.running = map[string]talos.Running{n.IP: etcdOf(board1, true)}
	enter(n.diskBoot.lookInstalled(t.Context()))
	if r := n.snapshot(); n.State() != lifecycle.Installed || r.Address != n.IP || !slices.Equal(s.sentTo, []string{leasedHost}) || !strings.Contains(s.sent, secondCard) {
		t.Errorf("it is %s at %s; %v got\n%s", r.State, r.Address, s.sentTo, s.sent)
	}
}

func TestAConfigByURLIsForTheCardThatBooted(t *testing.T) {
	t.Parallel()
	_, c, n := withCards(t, lifecycle.Booting, "")
	c.env.opts.Delivery = DeliverByURL
	n.renewToken()
	if got, _ := c.HandOut(bootSecondCard(t, c).ConfigToken, home); !strings.Contains(string(got.Data), secondCard) {
		t.Errorf("it got\n%s", got.Data)
	}
}

func TestI12AConfigForAMissingCardIsNotSentAndNothingIsWipedForIt(t *testing.T) {
	t.Parallel()
	s, c, n := withCards(t, lifecycle.Maintenance, "enp9s0")
	s.answers[n.IP] = maintenanceOf(board1)
	if _, err := n.configuration.configure(t.Context()); causeOf(err) != api.CauseMachineConfig || s.dryRuns+s.applies > 0 {
		t.Errorf("%v, after %d dry runs", err, s.dryRuns)
	}
	s.answers[n.IP], s.running = talos.Observation{State: talos.Configured}, map[string]talos.Running{n.IP: etcdOf(board1, false)}
	if p := planNext(t, c, n.node, true).Nodes[0]; p.Action != api.ActionHold || !strings.Contains(p.Reason, "enp9s0") || !strings.Contains(p.Reason, "eno2") {
		t.Errorf("%s: %s", p.Action, p.Reason)
	}
}

func TestAMachineThatAskedForNoScriptUsesTheCardAtWhichItAnswers(t *testing.T) {
	t.Parallel()
	n := inventory.Node{MACs: []string{macOf(2), macOf(3), macOf(4)}}
	links := []talos.Link{
		{MAC: macOf(1), Physical: true, Carrier: true},
		{MAC: macOf(2), Physical: true},
		{MAC: macOf(3), Physical: true, Carrier: true},
		{MAC: macOf(4), Physical: true, Carrier: true, Addresses: []netip.Addr{home}},
	}
	for host, want := range map[string]string{home.String(): macOf(4), leasedHost: macOf(3)} {
		for _, noted := range []string{"", macOf(2), macOf(9)} { // none, one that lost its cable, one that was replaced
			if got := bootCard(n, noted, host, links); got != want {
				t.Errorf("at %s, after %q: got %s, want %s", host, noted, got, want)
			}
		}
	}
}

func TestASignedImageIsConfirmedAtTheLeaseOfAnotherCard(t *testing.T) {
	t.Parallel()
	s, _, n := withCards(t, lifecycle.Booting, "")
	n.SecureBoot, s.answers[leasedHost] = true, maintenanceOf(board1)
	n.trace.noteStage(stageImage, netip.MustParseAddr(leasedHost))
	if next, err := n.networkBoot.probe(t.Context()); next.State != lifecycle.Maintenance || n.snapshot().Address != leasedHost {
		t.Errorf("%+v, %v", next, err)
	}
}

func TestABootOverAnInstallationPutsNoAddressOnTheCardThatBooted(t *testing.T) {
	t.Parallel()
	_, c, n := withCards(t, lifecycle.Booting, "")
	n.bootedOver, n.KernelArgs = true, "a=1"
	if args := bootSecondCard(t, c).Args; args != "a=1" {
		t.Errorf("it boots with %q", args)
	}
}
