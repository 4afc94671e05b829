package cli_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/shown"
)

// isShown checks that a command has succeeded with the output that a page shows for it. Each pair is a value of
// the page, such as a name or an address, and the one that the test has instead.
func (r result) isShown(t *testing.T, page, command string, pairs ...string) {
	t.Helper()
	r.says(t, exitDone)
	c := shown.Find(t, "../..", page, command)
	c.Shown = strings.NewReplacer(pairs...).Replace(c.Shown)
	shown.Check(t, c, r.out+r.err)
}
