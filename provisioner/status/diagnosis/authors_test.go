package diagnosis_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/provisioner/api/causes"
)

var repository = os.DirFS("../../..")

// recommendation finds the commands whose use depends on the facts of a whole cluster.
var recommendation = regexp.MustCompile(`advice\.(PowerOn|Release)\b|With\("--(dead|reinstall)"`)

// otherAuthors are the files that may name such a command, each with the reason why it needs no other facts.
var otherAuthors = map[string]string{
	"cmd/provision/cli/clustercmd/restore.go":           "it names the machines that the restore has just left behind",
	"cmd/provision/cli/session/condition.go":            "it only formats the step",
	"cmd/provision/cli/inventorycmd/discover_result.go": "the release ends the swap that the operator has just confirmed",
	"provisioner/state/record/stale.go":                 "a guard refuses to start that machine",
	"provisioner/cluster/unmanaged/unmanaged.go":        "the condition takes the steps for members without a file from it",
	"provisioner/safety/preflight/members.go":           "its file has moved, so the operator wants it out of that cluster",
	"provisioner/safety/preflight/outlet.go":            "a guard refuses because of that hold",
	"provisioner/safety/preflight/rules.go":             "a guard refuses because of that hold",
	"provisioner/job/install/datadisks_plan.go":         "it repeats the operator's own order",
	"provisioner/job/install/failure.go":                "a job has stopped at that hold",
	"provisioner/job/install/judge.go":                  "it names both ways out of the operator's interrupted order",
	"provisioner/job/install/outlet_proof.go":           "the job has set those holds itself",
	"provisioner/job/install/powercut.go":               "the job has switched that machine off itself",
	"provisioner/job/remove/checks.go":                  "it is another way to wipe the node that the operator removes",
	"provisioner/job/remove/reset.go":                   "it follows the operator's own removal",
	"provisioner/job/rollout/install.go":                "the node runs, and its own installer cannot upgrade it",
	"provisioner/safety/finding/reasons.go":             "a plan leaves the node out because of that hold",
	"provisioner/web/dashboard/needs_nodes.go":          "it lists every hold",
}

func TestI23OnlyTheDiagnosisAdvisesOnAMemberThatIsDown(t *testing.T) {
	t.Parallel()

	authors := map[string]bool{}

	for _, top := range []string{"cmd/provision", "internal", "provisioner"} {
		err := fs.WalkDir(repository, top, func(file string, _ fs.DirEntry, err error) error {
			isDiagnosis := slices.Contains([]string{"provisioner/status/diagnosis", "provisioner/status/condition"}, path.Dir(file))
			if err != nil || isDiagnosis || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
				return err
			}

			source, err := fs.ReadFile(repository, file)
			authors[file] = recommendation.Match(source)

			if authors[file] && otherAuthors[file] == "" {
				t.Errorf("%s recommends %s: report a fact, and add a cause to the diagnosis", file, recommendation.Find(source))
			}

			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	for file := range otherAuthors {
		if !authors[file] {
			t.Errorf("%s needs no exception any more", file)
		}
	}
}

func TestTheManualHasEveryCauseInItsOrder(t *testing.T) {
	t.Parallel()

	page, err := fs.ReadFile(repository, "docs/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}

	rows := regexp.MustCompile("(?m)^\\| `([a-z-]+)` \\|").FindAllSubmatch(page, -1)

	listed := make([]causes.Cause, 0, len(rows))
	for _, row := range rows {
		listed = append(listed, causes.Cause(row[1]))
	}

	if diff := cmp.Diff(causes.All(), listed); diff != "" {
		t.Errorf("(-code +manual):\n%s", diff)
	}
}
