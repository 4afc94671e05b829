package upgrade_test

import (
	"log"
	"os"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

// unraced has the tests that repeat the same code for many histories, kills or nodes. The race detector sees that code in
// the other tests. The start of a name is enough.
var unraced = []string{
	"TestNeverLosesQuorum",
	"TestI17TheDaemonTakesAClusterToGit",
	"TestI17EveryKindOfChange",
	"TestResumesAfterAKillAnywhere",
	"TestAKillNeverPowerCyclesTwice",
	"TestABootFromTheNetworkIsResumed",
	"TestI8TheCureOfNoSpace",
	"TestASysctlForFiftyNodes",
}

func TestMain(m *testing.M) {
	if err := needs.SplitTests(strings.Join(unraced, "|")); err != nil {
		log.Fatal(err)
	}
	os.Exit(m.Run())
}
