package install

import (
	"context"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/cluster/observation"
	"github.com/talos-provision/provision/provisioner/talos"
)

// Each poll costs both sides something, and thousands of nodes wait at the same time.
func TestANodeIsLookedAtOftenOnlyOnceItsKernelCanBeUp(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		stage bootStage
		boot  bmc.BootKind
		want  time.Duration
	}{
		"nothing was heard of it":        {stageNone, "", 5 * time.Second},
		"its script was served":          {stageScript, "", 5 * time.Second},
		"the initramfs is still to come": {stageKernel, "", 5 * time.Second},
		"its kernel starts":              {stageInitramfs, "", time.Second / 4},
		"its signed image starts":        {stageImage, "", time.Second / 4},
		"its BMC reads its image":        {stageNone, bmc.BootMedia, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := &environment{opts: Options{PollInterval: time.Second}}
			n := &node{env: env, Node: inventory.Node{BMC: inventory.BMC{Boot: string(tt.boot)}}, trace: bootTrace{seen: requests{stage: tt.stage}}}
			if got := n.pace(); got != tt.want {
				t.Errorf("it is looked at every %s, want %s", got, tt.want)
			}
		})
	}
}

// atLease is a network in which the node is in maintenance at one address, and nobody answers at
// others.
type atLease struct {
	Prober
	host  string
	facts identity.Facts
	looks int
}

func (p *atLease) Probe(_ context.Context, host string) talos.Observation {
	if host != p.host {
		return talos.Observation{Host: host}
	}
	p.looks++
	return talos.Observation{Host: host, State: talos.Maintenance, Stage: "maintenance", Ready: true, Facts: p.facts}
}

// A node has the same time to take its own address, however often it is polled. Asking an unused
// address takes no time on loopback, and seconds on a real network.
func TestANodeAtAnotherAddressIsGivenUpAfterTwentyIntervals(t *testing.T) {
	t.Parallel()
	for name, look := range map[string]time.Duration{"refused at once": time.Second / looksOften, "no route to host": 3 * time.Second} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				one := inventory.Node{Name: "node-1", Cluster: "a", IP: "192.0.2.1", UUID: "7a1e0000-0000-4000-8000-0cc47a000001"}
				network := &atLease{host: "192.0.2.99", facts: identity.Facts{UUID: one.UUID}}
				env := &environment{opts: Options{PollInterval: time.Second, Prober: network}, fleet: observation.NewFleet([]inventory.Node{one})}
				seen := requests{stage: stageInitramfs, source: netip.MustParseAddr(network.host)}
				boot := &networkBoot{node: &node{env: env, Node: one, trace: bootTrace{seen: seen}}}
				began := time.Now()
				for boot.checkOtherAddress(t.Context()) == nil && time.Since(began) < 5*time.Minute {
					time.Sleep(look)
				}
				if took := time.Since(began); took < 20*time.Second || took > 21*time.Second || network.looks > 21 {
					t.Errorf("it was given up after %s and %d looks there, want 20s and at most one look a second", took, network.looks)
				}
			})
		})
	}
}
