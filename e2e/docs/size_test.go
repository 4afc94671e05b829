package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/internal/userdocs"
)

// The most words that a person is asked to read, counted as by `wc -w`.
const (
	mostWordsOfReadme = 799
	mostWordsOfManual = 40_000
)

// generated is the folder of the pages for look-up, which are mostly made from the code. Nobody reads them whole.
const generated = "docs/reference/"

// upgradeSteps belongs to the changelog: it is read once, and only by those who run an earlier build.
const upgradeSteps = "docs/upgrading.md"

func TestTheManualIsShort(t *testing.T) {
	t.Parallel()
	words := func(page string) int { return len(strings.Fields(userdocs.Text(t, root, page))) }
	if n := words("README.md"); n > mostWordsOfReadme {
		t.Errorf("README.md has %d words, want at most %d: move the details to a page of docs", n, mostWordsOfReadme)
	}
	sum := words("CONTRIBUTING.md")
	for _, page := range userdocs.Pages(t, root) {
		if !strings.HasPrefix(page, generated) && page != upgradeSteps {
			sum += words(page)
		}
	}
	if sum > mostWordsOfManual {
		t.Errorf("the hand-written pages have %d words, want at most %d: say each fact once, and generate the tables that the code knows", sum, mostWordsOfManual)
	}
}

// Names of tests and codes of invariants mean nothing to users. They belong in CONTRIBUTING.md and the architecture.
func TestPagesForUsersNameNoTests(t *testing.T) {
	t.Parallel()
	hidden := regexp.MustCompile(`(?s)<!--.*?-->`)
	named := regexp.MustCompile(`\b(?:Test|Fuzz)[A-Z]\w+|\bI\d\d?\b`)
	for _, page := range slices.DeleteFunc(userdocs.Pages(t, root), func(page string) bool { return page == "docs/architecture.md" }) {
		if found := named.FindAllString(hidden.ReplaceAllString(userdocs.Text(t, root, page), ""), -1); found != nil {
			t.Errorf("%s names %s", page, strings.Join(found, ", "))
		}
	}
}
