package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/userdocs"
)

// Names of tests and codes of invariants mean nothing to users. They belong in the pages for contributors.
func TestPagesForUsersNameNoTests(t *testing.T) {
	t.Parallel()
	hidden := regexp.MustCompile(`(?s)<!--.*?-->`)
	named := regexp.MustCompile(`\b(?:Test|Fuzz)[A-Z]\w+|\bI\d\d?\b`)
	forContributors := []string{"docs/contributing/architecture.md", "docs/contributing/recipes.md", "docs/contributing/testing.md"}
	for _, page := range slices.DeleteFunc(userdocs.Pages(t, root), func(page string) bool { return slices.Contains(forContributors, page) }) {
		if found := named.FindAllString(hidden.ReplaceAllString(userdocs.Text(t, root, page), ""), -1); found != nil {
			t.Errorf("%s names %s", page, strings.Join(found, ", "))
		}
	}
}
