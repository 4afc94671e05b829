// Package chaos_test kills controllers of a fleet with all kinds of faults, or gives them orders in
// worlds that they did not make. Then it asks the fleet itself about the state of its machines.
package chaos_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/ipmisim"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/programs"
)

// storm describes a fleet and how its controllers are treated.
type storm struct {
	nodes, kills, attempts int
	bootTimeout            time.Duration
	// patience is the longest time before a controller is killed.
	patience time.Duration
	faults   string
}

// realistic are the rates of a bad day. One machine in ten has a fault that no controller can
// repair, and one in three has a fault that only delays it.
const realistic = "bmc-auth=0.01,bmc-down=0.01,lying-override=0.01,silent-power=0.01,ipxe-never=0.01,stuck-download=0.01,never-returns=0.01," +
	"wrong-machine=0.01,duplicate-serial=0.02,configured=0.02,not-in-plan=0.03,stranger=0.02," +
	"bmc-503=0.08,bmc-reset=0.04,packet-loss=0.06:0.02,slow-post=0.02,slow-download=0.03:512"

// dense has one or two machines with each fault in a fleet of thirty.
const dense = "bmc-auth=0.04,bmc-down=0.04,lying-override=0.04,silent-power=0.04,ipxe-never=0.04,stuck-download=0.04,never-returns=0.04," +
	"wrong-machine=0.04,duplicate-serial=0.07,configured=0.04,not-in-plan=0.07,stranger=0.04," +
	"bmc-503=0.1,bmc-reset=0.07,packet-loss=0.1:0.02,slow-post=0.07,slow-download=0.07:512"

// The oracle checks these rules, wherever the controllers are killed and whatever the files of the
// nodes are called in between:
//
// - No machine outside the plan is powered or served.
// - Only the right machine is confirmed, and only when it is up.
// - Every good node ends in Maintenance, and every bad one with its cause.
// - No node is power-cycled more often than its limit.
// - No BMC session stays open.
func TestChaos(t *testing.T) {
	needs.E2E(t, "takes a minute")
	needs.Program(t, ipmisim.Name, ipmisim.Folder())
	hard := storm{nodes: 30, kills: 6, attempts: 4, bootTimeout: 14 * time.Second, patience: 5 * time.Second, faults: dense}
	// In this fleet, a board without a BMC shares its chassis with one that is installed.
	seeds := []uint64{1798258294984715884}
	if text := os.Getenv("CHAOS_SEEDS"); text != "" {
		// With make chaos, the whole fleet is tested with the given seeds.
		hard = storm{nodes: 300, kills: 20, attempts: 8, bootTimeout: 25 * time.Second, patience: 12 * time.Second, faults: realistic}
		seeds = nil
		for field := range strings.FieldsSeq(text) {
			seed, err := strconv.ParseUint(field, 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			seeds = append(seeds, seed)
		}
	}
	for _, seed := range seeds {
		for name, begin := range map[string]func(*testing.T, string, *fleet.Fleet) controller{"run": newCommand, "daemon": newDaemon} {
			t.Run(fmt.Sprintf("%s with seed %d", name, seed), func(t *testing.T) {
				if os.Getenv("CHAOS_SEEDS") == "" {
					t.Parallel() // it mostly waits; one of the large ones is enough for a host
				}
				hard.strike(t, seed, begin)
			})
		}
	}
}

// strike kills the controllers of one fleet again and again. Then it lets the last one finish and
// checks the result with the oracle.
func (s storm) strike(t *testing.T, seed uint64, begin func(*testing.T, string, *fleet.Fleet) controller) {
	t.Helper()
	program, err := programs.Plain("provision")
	if err != nil {
		t.Fatal(err)
	}
	f := s.fleet(t, seed)
	c := begin(t, program, f)
	random := rand.New(rand.NewPCG(seed, 1)) //nolint:gosec // the times need not be secret
	// A daemon continues its run with the names from the start of the run, so its inventory must
	// not change.
	var inventory *files
	if _, anew := c.(*command); anew {
		inventory = editable(t, f, random)
	}
	since := time.Now()
	c.start()
	for kill := range s.kills {
		lived := 200*time.Millisecond + time.Duration(random.Int64N(int64(s.patience)))
		if c.ended(lived) && inventory == nil {
			break // it finished before it could be killed; if the files change, there is more to do
		}
		t.Logf("kill %d after %s", kill+1, lived)
		c.kill()
		switch {
		case inventory == nil:
		case kill == s.kills-1:
			inventory.restore()
		default:
			inventory.edit()
		}
		since = time.Now()
		c.start()
	}
	c.finish()

	seen, err := fleet.ReadStatus(bytes.NewReader(ask(t, program, f, "status", "-o", "json")))
	if err != nil {
		t.Fatal(err)
	}
	oracle := f.Oracle()
	oracle.Since = since
	for _, v := range oracle.Check(seen, nil) {
		t.Error(v)
	}
	s.tally(t, oracle, seen)
	if t.Failed() {
		t.Logf("last output:\n%s", c.output())
	}
}

// fleet starts the fleet of the seed.
func (s storm) fleet(t *testing.T, seed uint64) *fleet.Fleet {
	t.Helper()
	faults, err := fleet.ParseRates(s.faults)
	if err != nil {
		t.Fatal(err)
	}
	vendors, err := fleet.ParseVendors("supermicro:4,dell:3,hpe:2,lenovo:1")
	if err != nil {
		t.Fatal(err)
	}
	needs.Fleet(t)
	f, err := fleet.Start(t.Context(), fleet.Config{
		Dir: t.TempDir(), Network: loopback.Reserve(t, 100, 249), Nodes: s.nodes, Seed: seed, Vendors: vendors, Faults: faults,
		Attempts: s.attempts, BootTimeout: s.bootTimeout, SessionTimeout: 20 * time.Second,
		Adjust: mixDrivers(),
		Delays: fleet.Delays{
			PowerLag: fleet.Uniform(50*time.Millisecond, 500*time.Millisecond), POST: fleet.Uniform(100*time.Millisecond, time.Second),
			KernelTime: fleet.Uniform(200*time.Millisecond, 2*time.Second),
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	for _, m := range f.Machines() {
		if m.NoBMC {
			m.Attend()
		}
	}
	return f
}

// mixDrivers gives IPMI to one in five of the machines without a fault, and takes the BMC from another.
func mixDrivers() func(*fleet.Machine) {
	sound := 0
	return func(m *fleet.Machine) {
		if len(m.Wrong) == 0 {
			m.IPMI, m.NoBMC = sound%5 == 0, sound%5 == 1
			sound++
		}
	}
}

// tally logs the faults of the storm, and fails if there were none.
func (s storm) tally(t *testing.T, o fleet.Oracle, seen map[string]fleet.Seen) {
	t.Helper()
	states, faults, cycles := map[string]int{}, 0, 0
	for _, m := range o.Machines {
		states[seen[m.ID()].State]++
		faults += len(m.Faults)
		cycles += m.PowerOns
	}
	t.Logf("%d machines, %d faults, %d power-ons: %v", len(o.Machines), faults, cycles, states)
	if faults == 0 || states["Maintenance"] == 0 || states["Failed"] == 0 {
		t.Errorf("that was no storm: %d faults, states %v", faults, states)
	}
}

// ask runs a read-only command and returns its output.
func ask(t *testing.T, program string, f *fleet.Fleet, args ...string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, append([]string{"--config", f.ConfigFile()}, args...)...)
	var problems bytes.Buffer
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("provision %v: %v\n%s", args, err, problems.String())
	}
	return out
}
