package install_test

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func listWorkflows(t *testing.T) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(repository(t), ".github/workflows/*.yml"))
	must(t, err)
	return files
}

// findTargets returns the make targets that the jobs of pipelines run, sorted.
func findTargets(t *testing.T, files ...string) []string {
	t.Helper()
	call := regexp.MustCompile(`(?m)(?:run: make|script: make|target:) ([a-z0-9 -]+)$`)
	var targets []string
	for _, file := range files {
		for _, match := range call.FindAllStringSubmatch(read(t, repository(t), file), -1) {
			targets = append(targets, strings.Fields(match[1])...)
		}
	}
	slices.Sort(targets)
	return targets
}

func TestGitHubAndGitLabRunTheSameExistingTargets(t *testing.T) {
	t.Parallel()
	github := findTargets(t, ".github/workflows/check.yml", ".github/workflows/labs.yml")
	if diff := cmp.Diff(github, findTargets(t, ".gitlab-ci.yml")); diff != "" {
		t.Errorf("targets (-GitHub +GitLab):\n%s", diff)
	}
	for _, tier := range []string{"test", "e2e", "race", "e2e-cluster", "e2e-vm"} {
		if !slices.Contains(github, tier) {
			t.Errorf("no job runs make %s", tier)
		}
	}
	makefile := read(t, repository(t), "Makefile")
	for _, target := range github {
		if !strings.Contains(makefile, "\n"+target+":") {
			t.Errorf("a job runs make %s, which the Makefile does not have", target)
		}
	}
}

func TestTheImageOfAForkHasALowerCaseName(t *testing.T) {
	t.Parallel()
	text := read(t, repository(t), workflow)
	step := regexp.MustCompile(`id: image\n +run: (.*)`).FindStringSubmatch(text)
	if step == nil || strings.Count(text, "ghcr.io/") != 1 {
		t.Fatal("one step must name the image for all others")
	}
	folder := t.TempDir()
	output(t, folder, "env", "GITHUB_REPOSITORY=Ada/Provision", "GITHUB_OUTPUT=outputs", "bash", "-ec", step[1])
	if got := read(t, folder, "outputs"); got != "name=ghcr.io/ada/provision\n" {
		t.Errorf("the step's output is %q", got)
	}
}
