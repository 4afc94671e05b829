// Package shown compares the output in the manual's console blocks with what the commands print.
package shown

import (
	"regexp"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// Check checks that out has each line that the page shows below a command, in any order. Columns may have
// other widths, and … is any text.
func Check(t testing.TB, c userdocs.Command, out string) {
	t.Helper()
	for line := range strings.Lines(c.Shown) {
		words := strings.Fields(regexp.QuoteMeta(line))
		pattern := strings.ReplaceAll(strings.Join(words, " +"), "…", ".*")
		if !regexp.MustCompile(`(?m)^ *` + pattern + ` *$`).MatchString(out) {
			t.Errorf("%s:%d shows %q, but the output is:\n%s", c.Page, c.Line, line, out)
		}
	}
}

// Find returns a command whose output a page shows. The test ends if there is none, so that an edit of the page
// cannot leave it with nothing to compare.
func Find(t testing.TB, root, page, command string) userdocs.Command {
	t.Helper()
	for _, s := range userdocs.Snippets(t, root, page) {
		for _, c := range userdocs.Commands(s) {
			if c.Text == command && c.Shown != "" {
				return c
			}
		}
	}
	t.Fatalf("%s shows no output of %s", page, command)
	return userdocs.Command{}
}
