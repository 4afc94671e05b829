package install

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

var benchFleet = flag.Bool("bench-fleet", false, "print the time to Ready for 50 and 1,000 nodes")

// fleetTime is the result of a plan and its run, on the virtual clock.
type fleetTime struct {
	took, limit, firstOn time.Duration
	logins               int // the most at one BMC before its power-on
}

func (f fleetTime) ratio() float64 { return float64(f.took) / float64(f.limit) }

// timeToReady takes a fleet to Ready. Its limit is the time in which the power window admits all
// machines, and the own time of the slowest. The last node to be powered is made the slowest, so that
// no lucky order hides a delay.
func timeToReady(t *testing.T, size int, kexec bool) (f fleetTime) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := newSim(t, size, redfishtest.Supermicro())
		for _, m := range s.servers {
			m.post, m.kexec = m.draw(3*time.Minute, 10*time.Minute), kexec
		}
		var slowest *simServer
		powered := 0
		s.onEvent = func(e store.Event) {
			if e.Message != "powering on" {
				return
			}
			if powered++; powered == size {
				slowest = s.byHost[s.c.env.active.lookup("a/"+e.Node).IP]
				slowest.locked(func() { slowest.post = 10 * time.Minute })
			}
		}
		began, power := time.Now(), s.options.Power
		last := s.run(Request{Until: api.UntilReady}, longest)
		if ready := len(s.told("is Ready")); ready != size || powered != size {
			t.Fatalf("%d of %d nodes are Ready after %d power-ons: %+v", ready, size, powered, last)
		}
		f.took = time.Since(began)
		f.limit = time.Duration((size-1)/power.Parallel)*power.Window + slowest.post + simDownload + slowest.kernel + slowest.installTime() + simJoin
		f.firstOn = slices.MinFunc(s.servers, func(a, b *simServer) int { return a.poweredOn.Compare(b.poweredOn) }).poweredOn.Sub(began)
		for _, m := range s.servers {
			f.logins = max(f.logins, m.logins)
		}
	})
	return f
}

func TestAFleetTakesHardlyLongerThanItsSlowestServer(t *testing.T) {
	t.Parallel()
	// The jitter and the order of the nodes are random, so this leaves some room above the usual value.
	if f := timeToReady(t, 16, false); f.ratio() > 1.06 || f.logins != 2 {
		t.Errorf("%+v: %.3f times the limit, want about 1.05 with two logins", f, f.ratio())
	}
}

// This is a test, because testing/synctest does not run benchmarks.
func TestPrintTimeToReady(t *testing.T) {
	if !*benchFleet {
		t.Skip("make bench-fleet runs it")
	}
	fmt.Println("| nodes | self-tests of each | time to Ready | limit | ratio | first power-on | logins before a power-on |\n| --- | --- | --- | --- | --- | --- | --- |")
	for _, selfTests := range []int{2, 1} {
		for _, size := range []int{50, 1000} {
			t.Run(fmt.Sprintf("%dx%d", size, selfTests), func(t *testing.T) {
				f := timeToReady(t, size, selfTests == 1)
				fmt.Printf("| %d | %d | %.0f s | %.0f s | %.3f | %.0f s | %d |\n", size, selfTests, f.took.Seconds(), f.limit.Seconds(), f.ratio(), f.firstOn.Seconds(), f.logins)
			})
		}
	}
}
