package bootstrap

import (
	"fmt"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/inputtest"
	"github.com/talos-provision/provision/inventory"
)

const folderStep = "{name: a, manifests: ../../m/}"

func TestAStepHasEveryObjectInEveryEncoding(t *testing.T) {
	t.Parallel()
	for variant, text := range inputtest.Variants(strings.Repeat(object+"---\n", 3)) {
		for _, step := range []string{folderStep, "{name: a, manifests: 'exec:cat ../../m/a.yaml'}"} {
			if got := names(loaded(t, step, map[string]string{"m/a.yaml": text})); len(got) != 3 {
				t.Errorf("%s with %s has %v", step, variant, got)
			}
		}
	}
}

func TestI20AStepWithAnEmptyFileDoesNotRunWithoutIt(t *testing.T) {
	t.Parallel()
	folder, nodes, _ := inventoryWith(t, folderStep, map[string]string{"m/a.yaml": object, "m/cni.yaml": "", "m/none.yaml": "# none\n"})
	if found := Check(t.Context(), folder, nodes, false); len(found) != 1 || found[0].Rule != inventory.RuleBootstrapUnread || !strings.Contains(found[0].Message, "cni.yaml") {
		t.Errorf("validation finds %v", found)
	}
	if err := Of(folder, nodes[0])[1].Load(t.Context()); err == nil {
		t.Error("the step can run")
	}
}

func TestTheLimitsHoldForAllManifestsOfAClusterTogether(t *testing.T) {
	t.Parallel()
	twenty := object + "a: &a " + strings.Repeat("x", 1<<20) + "\nb: [" + strings.Repeat("*a, ", 19) + "]\n" // MiB
	for step, files := range map[string]map[string]string{
		folderStep: {"m/a.yaml": twenty, "m/b.yaml": twenty},
		folderStep + "\n- {name: b, manifests: ../../m/}": {"m/a.yaml": twenty},
	} {
		folder, nodes, _ := inventoryWith(t, step, files)
		if found := Check(t.Context(), folder, nodes, false); len(found) != 1 || !found.HasErrors() || !strings.Contains(found[0].Message, "32 MiB") {
			t.Errorf("%s: %v", step, found)
		}
	}
}

func TestI9OnlyCommittedPlaintextManifestsArePublic(t *testing.T) {
	t.Parallel()
	s := loaded(t, folderStep, map[string]string{"m/a.yaml": object, "m/secret.yaml": object, ".gitignore": "secret.yaml\n"})
	if got := fmt.Sprint(s.manifests[0].Public, s.manifests[1].Public); got != "true false" {
		t.Errorf("public: %s", got)
	}
}
