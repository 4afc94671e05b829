package manifest

import (
	"strings"
	"testing"
)

func TestI9AMistakeIsFoundAndNotQuoted(t *testing.T) {
	t.Parallel()
	const sound, job = "apiVersion: v1\nkind: Secret\n", "apiVersion: batch/v1\nkind: Job\n"
	for text, want := range map[string]struct {
		names      string
		unparsable bool
	}{
		"":                                   {},
		"# hunter\n---\n{}\n---\n" + sound:   {},
		sound + "metadata: {labels: null}":   {},
		sound + "metadata: {labels: {a: }}":  {},
		sound + "metadata: {labels: {a: b}}": {},
		"apiVersion: example.net/v1\nkind: A\nspec: {template: {metadata: {labels: [a]}}}": {},

		sound + "---\n" + sound + "a: hunter: b": {"document 2 is not valid YAML near its line 3", true},
		sound + "a: *hunter":                     {"document 1", true},
		sound + "--- hunter\n":                   {"separator", true},
		"hunter":                                 {"kind", true},
		"token: hunter":                          {"kind", true},
		"kind: List\nitems: [hunter]":            {"item", true},

		sound + "metadata: {labels: hunter=2}":                                {"metadata.labels", false},
		sound + "metadata: {labels: [hunter=2]}":                              {"metadata.labels", false},
		sound + "metadata: {labels: {hunter=2}}":                              {"metadata.labels", false},
		sound + "metadata: {annotations: {hunter: true}}":                     {"metadata.annotations", false},
		job + "spec: {template: {metadata: {labels: {hunter: 2}}}}":           {"spec.template.metadata.labels", false},
		"kind: List\nitems: [{kind: Secret, metadata: {labels: [hunter=2]}}]": {"metadata.labels", false},
	} {
		found := Check(text)
		switch {
		case Parses(text) == want.unparsable, len(found) != min(len(want.names), 1):
			t.Errorf("%q has the mistakes %+v, want %+v", text, found, want)
		case len(found) > 0 && (!strings.Contains(found[0].Text, want.names) || strings.Contains(found[0].Text, "hunter")):
			t.Errorf("%q: %s, want %s", text, found[0].Text, want.names)
		}
	}
}
