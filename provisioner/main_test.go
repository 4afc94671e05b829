package provisioner_test

import (
	"log"
	"os"
	"testing"

	"github.com/talos-provision/provision/e2e/needs"
)

// unraced matches the tests that repeat the same code for many histories. The race detector sees that code in the other tests.
const unraced = "^TestModel"

func TestMain(m *testing.M) {
	if err := needs.SplitTests(unraced); err != nil {
		log.Fatal(err)
	}
	os.Exit(m.Run())
}
