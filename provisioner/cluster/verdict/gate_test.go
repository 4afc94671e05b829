package verdict

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/talos"
)

func TestI17OnlyARepairPassesAControlPlaneThatIsNotAtWork(t *testing.T) {
	t.Parallel()

	faults := map[rune]func(*talos.Running){
		'.': func(*talos.Running) {},
		'a': func(r *talos.Running) { r.UnreadyPods = []talos.Component{talos.APIServer} },
		's': func(r *talos.Running) { r.UnreadyPods = []talos.Component{talos.Scheduler} },
		'n': func(r *talos.Running) { r.Ready, r.Kubernetes.Ready = false, false },
		't': func(r *talos.Running) { *r = talos.Running{Err: context.DeadlineExceeded} },
	}

	// A letter is the fault of a node: API server, scheduler, Node or timeout. The last node is the worker.
	for cluster, want := range map[string]string{
		"....": "n0 n1 n2 n3",
		"...n": "n0 n1 n2 n3",
		"a...": "n0",
		"aa..": "n0 n1",
		"aaa.": "n0 n1 n2",
		"aas.": "n0 n1",
		"ss..": "n0 n1",
		"a..n": "n0 n3",
		"nnnn": "n0 n1 n2 n3",
		"at..": "n0",
	} {
		nodes := sound().Nodes
		for i, fault := range cluster {
			faults[fault](&nodes[i].Talos)
		}

		var pass []string

		for _, n := range nodes {
			if Gate("prod", n, nodes[:3]) == nil {
				pass = append(pass, n.Name)
			}
		}

		if !slices.Equal(pass, strings.Fields(want)) {
			t.Errorf("in the cluster %s, %v pass, want %s", cluster, pass, want)
		}
	}
}
