package upgrade_test

import (
	"log"
	"os"
	"testing"

	"github.com/talos-provision/provision/internal/testutil/racesplit"
)

// unraced has the tests that repeat the same code for many histories, kills or nodes. The race detector sees that code in
// the other tests.
var unraced = []string{
	"TestABootFromTheNetworkIsResumed",
	"TestAKillNeverPowerCyclesTwice",
	"TestASysctlReachesFiftyNodesInFiveMinutes",
	"TestI17EveryKindOfChangePassesTheSameGuards",
	"TestI17TheDaemonTakesAClusterToGitOrSaysWhyNot",
	"TestI8TheCureOfNoSpaceMayBeKilledAtAnyCall",
	"TestNeverLosesQuorum",
	"TestResumesAfterAKillAnywhere",
}

func TestMain(m *testing.M) {
	if err := racesplit.Select(unraced); err != nil {
		log.Fatal(err)
	}
	os.Exit(m.Run())
}
