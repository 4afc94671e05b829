package dashboard

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/util/wording"
	"github.com/talos-provision/provision/provisioner/web"
)

// commands writes the command lines that the pages propose. Its value is the flags that lead to this daemon.
// A line keeps the flags that limited the work (I16), and never repeats a permission such as --reinstall (I15).
type commands []string

const (
	verbInstall = "install"
	verbPlan    = "plan"
	verbRelease = "release"
	verbPowerOn = "bmc power on"
)

// action is a command for some nodes of a cluster.
type action struct{ verb, until, maxFailures string }

// flag is a flag with its value. A line leaves it out if the value is empty.
type flag struct{ name, value string }

func (c commands) line(words []string, flags ...flag) string {
	words = slices.Concat([]string{"provision"}, words)
	for _, f := range flags {
		if f.value != "" {
			words = append(words, "--"+f.name, f.value)
		}
	}
	return wording.Command(append(words, c...)...)
}

func (c commands) forNodes(a action, cluster string, nodes []string) string {
	if a.verb == verbRelease {
		return c.line([]string{a.verb, wording.FoldNames(nodes), "--cluster", cluster})
	}
	return c.line(append(strings.Fields(a.verb), "--cluster", cluster), flag{"node", wording.FoldNames(nodes)}, flag{"until", a.until}, flag{"max-failures", a.maxFailures})
}

func (c commands) console(cluster, node string) string {
	return c.line([]string{"console", node, "--cluster", cluster, "--open"})
}

// complete adds the flags to the commands of a condition. A rotation from git gets none, because it runs in the operator's clone.
func (c commands) complete(plain web.Condition) web.Condition {
	whole := plain.Via(c...)
	for i, b := range plain.Blockers {
		if plain.Commit != "" && strings.HasPrefix(b.Command, "provision cluster rotate ") {
			whole.Blockers[i].Command = b.Command
			whole.Next = whole.Blockers[0].Command
		}
	}
	return whole
}
