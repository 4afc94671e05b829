package dashboard

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
)

// commands writes the command lines that the pages propose. Its value is the flags that lead to this daemon.
// A line keeps the flags that limited the work (I16), and never repeats a permission such as --reinstall (I15).
type commands []string

// action is a command for some nodes of a cluster.
type action struct {
	verb               advice.Verb
	until, maxFailures string
}

func (c commands) forNodes(a action, cluster string, nodes []string) string {
	return a.verb.Of(cluster, nodes...).WithValue("--until", a.until).WithValue("--max-failures", a.maxFailures).With(c...).String()
}

func (c commands) console(cluster, node string) string {
	return advice.Console.Of(cluster, node).With("--open").With(c...).String()
}

// formatStep adds the flags to the command of a step. One that edits an inventory in git gets none, because it runs in the
// operator's clone.
func (c commands) formatStep(step advice.Step, isFromGit bool) string {
	editsClone := step.Runs(advice.Rotate) || step.Runs(advice.Discover) || step.Runs(advice.ClusterInit)
	if isFromGit && editsClone {
		return step.String()
	}

	return step.Via(c...).String()
}

// completeInline adds the flags to the commands in a sentence. One that names no cluster is only mentioned, and those
// that edit the inventory run in the operator's clone.
func (c commands) completeInline(text string) string {
	if len(c) == 0 {
		return text
	}
	return advice.EditInline(text, func(line string) string {
		editsClone := advice.Runs(line, advice.Rotate) || advice.Runs(line, advice.ClusterInit) || advice.Runs(line, advice.Migrate)
		if editsClone || !advice.NamesCluster(line) || slices.Contains(strings.Fields(line), c[0]) {
			return line
		}
		return line + " " + wording.Command(c...)
	})
}
