package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/internal/testutil/userdocs"
)

// Names of tests and codes of invariants mean nothing to users. They belong in CONTRIBUTING.md and the architecture.
func TestPagesForUsersNameNoTests(t *testing.T) {
	t.Parallel()
	hidden := regexp.MustCompile(`(?s)<!--.*?-->`)
	named := regexp.MustCompile(`\b(?:Test|Fuzz)[A-Z]\w+|\bI\d\d?\b`)
	for _, page := range slices.DeleteFunc(userdocs.Pages(t, root), func(page string) bool { return page == "docs/contributing/architecture.md" }) {
		if found := named.FindAllString(hidden.ReplaceAllString(userdocs.Text(t, root, page), ""), -1); found != nil {
			t.Errorf("%s names %s", page, strings.Join(found, ", "))
		}
	}
}
