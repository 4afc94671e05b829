package wording_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/internal/wording"
)

// The parser is another library than the encoder, and reads YAML 1.1, in which On is a boolean.
func FuzzYAMLKeepsItsValuesAndIsSafeToShow(f *testing.F) {
	for _, seed := range []string{
		clitest.HostileText, "##[section]", `\##[a]`, "Wartungs\u00adfenster", "a\u200cb", "\U000e0041\U0001f600", "a\u0085b\u2028c\x7f",
		"\ufeffa\ufffd", " two\n\tlines \n\n", "::error::a", "On", "no", "1e3", "0123", "12:30", "2027-01-08", "null", "<<", "",
		strings.Repeat("a long line ::error::a ", 20),
	} {
		f.Add(seed)
	}

	type document struct {
		Text   string            `json:"text"`
		Labels map[string]string `json:"labels"`
		List   []string          `json:"list"`
		Bytes  int64             `json:"bytes"`
		Ready  bool              `json:"ready"`
	}

	f.Fuzz(func(t *testing.T, text string) {
		if !utf8.ValidString(text) {
			t.Skip("JSON has no such strings")
		}

		want := document{text, map[string]string{text: text, "a": "b"}, []string{text}, 1<<53 + 1, true}

		encoded, err := wording.EscapeYAML(want)
		if err != nil {
			t.Fatal(err)
		}
		clitest.CheckEscaped(t, string(encoded))

		var got document
		if err := yaml.Unmarshal(encoded, &got); err != nil {
			t.Fatalf("%v in\n%s", err, encoded)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("(-want +got):\n%s\nin\n%s", diff, encoded)
		}
	})
}
