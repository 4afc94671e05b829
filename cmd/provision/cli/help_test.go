package cli

import (
	"strings"
	"testing"
)

func TestHelpShowsEveryFlagInAShortList(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for _, c := range documented(testRoot()) {
		help := c.UsageString()
		for heading, flags := range groupFlags(c) {
			if len(flags) > manyFlags {
				t.Errorf("%s has %d %s: add the less common ones to flagGroups", c.CommandPath(), len(flags), heading)
			}
			_, list, _ := strings.Cut(help, "\n"+heading+":\n")
			list, _, _ = strings.Cut(list, "\n\n")
			for _, f := range flags {
				used[heading+f.Name] = true
				if !strings.Contains(list, " --"+f.Name) {
					t.Errorf("%s does not show --%s below %s", c.CommandPath(), f.Name, heading)
				}
			}
		}
	}
	for _, group := range flagGroups {
		for _, name := range group.names {
			if !used[group.heading+name] {
				t.Errorf("no command shows --%s below %s: remove it from flagGroups", name, group.heading)
			}
		}
	}
}

func TestHelpBeginsWithTheCommonFlags(t *testing.T) {
	t.Parallel()
	for command, common := range map[string][]string{
		"upgrade": {"to", "kubernetes", "stops", "dry-run", "yes"},
		"resume":  {"no-health", "yes"}, // it has too few for groups
	} {
		c, _, err := testRoot().Find([]string{command})
		if err != nil {
			t.Fatal(err)
		}
		first := strings.Split(c.UsageString(), "Flags:\n")[1]
		for _, name := range common {
			if !strings.Contains(first, " --"+name+" ") {
				t.Errorf("the first flags of %s lack --%s:\n%s", command, name, first)
			}
		}
	}
}
