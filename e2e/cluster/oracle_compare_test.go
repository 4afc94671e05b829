package cluster_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/aymanbagabas/go-udiff/lcs"
	"go.yaml.in/yaml/v4"
)

// difference is a line that a subject has lost or gained, such as "+.args: --v=2".
type difference struct{ subject, line string }

// namedByForm has the types whose IDs depend on the form of the config, and mean nothing to Kubernetes.
var namedByForm = []string{"Manifests.kubernetes", "StaticPods.kubernetes", "CustomizationConfigs.cri"}

func compareObservations(t *testing.T, before, after observation) (differences []difference) {
	t.Helper()
	after = undoRenames(before, after)
	both := maps.Clone(before)
	maps.Copy(both, after)
	for _, subject := range slices.Sorted(maps.Keys(both)) {
		old := before.listLines(t, subject)
		current := after.listLines(t, subject)
		for _, line := range compareLines(old, current) {
			differences = append(differences, difference{subject, line})
		}
	}
	return differences
}

// undoRenames gives a new resource the ID of a lost one with the same type and content.
func undoRenames(before, after observation) observation {
	after = maps.Clone(after)
	for lost, content := range before {
		kind, _, _ := strings.Cut(lost, " ")
		if after[lost] != "" || !slices.Contains(namedByForm, kind) {
			continue
		}
		for added := range after {
			if before[added] == "" && after[added] == content && strings.HasPrefix(added, kind+" ") {
				delete(after, added)
				after[lost] = content
				break
			}
		}
	}
	return after
}

// compareLines minds the order, which matters for authorizers and encryption keys.
func compareLines(before, after []string) (lines []string) {
	for _, op := range lcs.DiffLines(before, after) {
		for _, line := range before[op.Start:op.End] {
			lines = append(lines, "-"+line)
		}
		for _, line := range after[op.ReplStart:op.ReplEnd] {
			lines = append(lines, "+"+line)
		}
	}
	return lines
}

func (o observation) listLines(t *testing.T, subject string) []string {
	t.Helper()
	text, exists := o[subject]
	if !exists {
		return nil
	}
	var value any
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%s: %v", subject, err)
	}
	return flattenValue("", value)
}

// flattenValue puts the path before each line of each scalar. It omits indexes, so that a new item leaves the others alone.
func flattenValue(path string, value any) (lines []string) {
	switch value := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			lines = append(lines, flattenValue(path+"."+key, value[key])...)
		}
	case []any:
		for _, item := range value {
			lines = append(lines, flattenValue(path, item)...)
		}
	case string:
		for line := range strings.Lines(describeCredentials(value)) {
			lines = append(lines, path+": "+strings.TrimSuffix(line, "\n"))
		}
	}
	if len(lines) == 0 {
		return []string{fmt.Sprintf("%s: %v", path, value)}
	}
	return lines
}
