package pending

import (
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// manifestsPath stands for the key if the manifests have changed without one, as with a new Talos.
const manifestsPath = "manifests"

// AwaitRestarts keeps the keys of the manifests pending after their End. due are all restarts that the cluster needs. One that
// an earlier key waits for is not blamed on the present ones.
func (l *Ledger) AwaitRestarts(due []workloads.Restart, controlPlanes ...string) error {
	all := make([]string, 0, len(due))
	for _, restart := range due {
		all = append(all, restart.String())
	}
	return l.update(controlPlanes, func(entries []Entry) (kept []Entry) {
		unclaimed := slices.Clone(all)
		var paths []string
		for _, e := range entries {
			if e.Effect == compare.EffectManifests {
				paths = append(paths, e.Path)
			}
			if e.Restarts != "" {
				left := slices.DeleteFunc(strings.Fields(e.Restarts), func(restart string) bool { return !slices.Contains(all, restart) })
				if len(left) == 0 {
					continue
				}
				e.Restarts = strings.Join(left, " ")
				unclaimed = slices.DeleteFunc(unclaimed, func(restart string) bool { return slices.Contains(left, restart) })
			}
			kept = append(kept, e)
		}
		if len(unclaimed) == 0 {
			return kept
		}
		if len(paths) == 0 {
			paths = []string{manifestsPath}
		}
		for _, path := range paths {
			kept = append(kept, Entry{Path: path, Effect: compare.EffectPods, Restarts: strings.Join(unclaimed, " ")})
		}
		return kept
	})
}

func (n Node) listRestartCommands(e Entry) (commands []string) {
	for text := range strings.FieldsSeq(e.Restarts) {
		restart := workloads.ParseRestart(text)
		if n.Restarted == nil || !n.Restarted(restart) {
			commands = append(commands, restart.Command())
		}
	}
	return commands
}

// CacheRestarted returns a Node.Restarted that asks once about each restart, because all control planes wait for the same ones.
func CacheRestarted(ask func(workloads.Restart) bool) func(workloads.Restart) bool {
	var mu sync.Mutex
	answers := map[workloads.Restart]bool{}
	return func(restart workloads.Restart) bool {
		mu.Lock()
		defer mu.Unlock()
		if _, asked := answers[restart]; !asked {
			answers[restart] = ask(restart)
		}
		return answers[restart]
	}
}
