package reference

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestEveryTermNeedsAMeaningAndARemedy(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "a.go")
	source := `package a
const (
	Good Word = "good" // all is well
	Bad  Word = "bad"  // this | or that
	Mute Sign = "mute"
)
var partial = map[Word]string{Bad: "mend it"}
var remedies = map[Word]remedy{Good: {"nothing", ""}, Bad: {"mend it; " + again, Drained}}
var computed = map[Word]string{Bad: "mend it; " + other.Hint()}
const again = "retry"
`
	if err := os.WriteFile(file, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := terms(file, "Word", "remedies")
	want := []term{{"good", "all is well", "nothing"}, {"bad", `this \| or that`, "mend it; retry"}}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("error %v, terms (-want +got):\n%s", err, diff)
	}
	if _, err := terms(file, "Word", "partial"); err == nil || !strings.Contains(err.Error(), "Good") {
		t.Errorf("a term without a remedy: error %v", err)
	}
	if _, err := terms(file, "Word", "computed"); err == nil || !strings.Contains(err.Error(), "Bad") {
		t.Errorf("a remedy that can only be read in part: error %v", err)
	}
	if _, err := terms(file, "Sign", ""); err == nil || !strings.Contains(err.Error(), "Mute") {
		t.Errorf("a term without a meaning: error %v", err)
	}
}
