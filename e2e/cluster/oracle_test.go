package cluster_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// applyOnlyWhatIsAnnounced runs config apply, and fails for each difference on a node that its plan has not named.
func applyOnlyWhatIsAnnounced(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	before := map[string]observation{}
	diffs := map[string]string{}
	for _, n := range c.Nodes {
		before[n.Name] = observeNode(t, l, c, n)
		diffs[n.Name] = shell(l, "provision config diff --cluster prod --node "+n.Name+"; test $? = 1")
	}

	shown := l.Type("export TERM=dumb; "+applyConfigs, commandTime, lab.NewUser(taloslab.BMCPassword))
	plan, _, asked := strings.Cut(shown, "Continue?")
	if !asked {
		t.Fatal("config apply must end its plan with a question")
	}
	enter(l, "until provision cluster health prod; do sleep 2; done")

	for _, n := range c.Nodes {
		after := observeNode(t, l, c, n)
		announced := diffs[n.Name] + "\n" + dropOtherNodes(plan, n.Name)
		wantAnnounced(t, n.Name, announced, compareObservations(t, before[n.Name], after))
	}
}

// nodeSection is a heading of a plan that names nodes, and the lines below it.
var nodeSection = regexp.MustCompile(`(?m)^node-\d+.*:\n( .*\n)+`)

// dropOtherNodes keeps an announcement for one node from excusing a difference on another.
func dropOtherNodes(plan, node string) string {
	return nodeSection.ReplaceAllStringFunc(plan, func(section string) string {
		heading, _, _ := strings.Cut(section, "\n")
		if strings.Contains(heading, node) {
			return section
		}
		return ""
	})
}

func wantAnnounced(t *testing.T, node, plan string, differences []difference) {
	t.Helper()
	allowed := slices.Clone(volatile)
	for phrase, explained := range announcements {
		if strings.Contains(plan, phrase) {
			allowed = append(allowed, explained...)
		}
	}
	var unannounced []string
	for _, d := range differences {
		if !slices.ContainsFunc(allowed, d.matches) {
			unannounced = append(unannounced, d.subject+": "+d.line)
		}
	}
	if len(unannounced) > 0 {
		t.Errorf("the plan has not named these differences on %s (-before +after):\n%s", node, strings.Join(unannounced, "\n"))
	}
}

// pattern selects differences.
type pattern struct{ subject, line *regexp.Regexp }

// selectLines takes regular expressions for a whole subject and for whole lines of it.
func selectLines(subject string, lines ...string) pattern {
	return pattern{
		subject: regexp.MustCompile("^(" + subject + ")$"),
		line:    regexp.MustCompile("^(" + strings.Join(lines, "|") + ")$"),
	}
}

func selectAll(subject string) pattern { return selectLines(subject, ".*") }

func (d difference) matches(p pattern) bool {
	return p.subject.MatchString(d.subject) && p.line.MatchString(d.line)
}
