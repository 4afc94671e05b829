package dashboard

import (
	"cmp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/rollout"
	"github.com/talos-provision/provision/internal/wording"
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

// toPlan returns the command that shows the plan of a rollout that a comparison has found.
func (c commands) toPlan(cluster string, r web.Rollout) string {
	kind := rollout.Of(r.Kind)
	var names []string
	if kind.Version == rollout.TalosVersion { // other nodes may be meant to run another version
		for _, n := range r.Nodes {
			names = append(names, n.Node)
		}
	}
	words := slices.Concat(strings.Fields(kind.Command), []string{"--cluster", cluster, "--dry-run"}, strings.Fields(kind.FromInventory))
	return c.line(words, flag{"node", wording.FoldNames(names)})
}

// toContinue returns the command that carries on a rollout. If the daemon does not know which nodes it was
// limited to, the command only shows its plan.
func (c commands) toContinue(u web.UpgradeInfo, dry bool) string {
	if rollout.Of(u.Software).Removes && len(u.Nodes) > 0 {
		return c.line([]string{"remove", u.Nodes[0].Node, "--cluster", u.Cluster, "--dry-run"})
	}
	r := *cmp.Or(u.Request, &web.UpgradeRequest{Cluster: u.Cluster})
	named, _ := r.Kind()
	if begun := !u.Started.IsZero() && u.Finished.IsZero(); begun { // the stored rollout has its kind and its target
		r.Continue, r.To, r.ToKubernetes, named = true, "", "", u.Software
	}
	kind := rollout.Of(named)
	flags := []flag{
		{"node", r.Nodes}, {"selector", r.Selector}, {"exclude", r.Exclude}, {"canary", r.Canary}, {"order", r.Order}, {"max-unavailable", r.MaxUnavailable},
	}
	if kind.Configures {
		flags = append(flags, flag{"manifests", r.Manifests})
	}
	if kind.Versioned() {
		flags = append(flags, flag{"to", r.To}, flag{"kubernetes", r.ToKubernetes}, flag{"manifests", r.Manifests})
		if r.Method != "disk" { // the default
			flags = append(flags, flag{"method", r.Method})
		}
	}
	words := append(strings.Fields(kind.Command), "--cluster", r.Cluster)
	for _, option := range []struct {
		name string
		set  bool
	}{{"--continue", r.Continue}, {"--dry-run", dry || u.Request == nil}, {"--stops", r.Stops && kind.Versioned()}, {"--keep-emptydir", r.KeepEmptyDir}} {
		if option.set {
			words = append(words, option.name)
		}
	}
	return c.line(words, flags...)
}
