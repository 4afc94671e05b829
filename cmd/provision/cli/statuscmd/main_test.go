package statuscmd

import (
	"os"
	"testing"

	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestMain(m *testing.M) { os.Exit(clitest.RunWithOwnStateHome(m)) }
