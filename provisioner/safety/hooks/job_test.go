package hooks

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAJobFileWithASecondObjectIsRefusedAtItsLine(t *testing.T) {
	t.Parallel()
	const job = "apiVersion: batch/v1\nkind: Job\nmetadata: {name: a}\nspec: {template: {spec: {containers: []}}}\n"
	for text, want := range map[string]string{
		"# a hook\n---\n" + job + "---\n":                                        "",
		job + "---\napiVersion: v1\nkind: ServiceAccount\nmetadata: {name: a}\n": "job.yaml:6",
	} {
		path := filepath.Join(t.TempDir(), "job.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := jobFile(path).read(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestI9AJobFileThatGitIgnoresIsNotPublic(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, text := range map[string]string{".gitignore": "secret.yaml\n", "secret.yaml": "a", "job.yaml": "a"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]bool{"secret.yaml": false, "job.yaml": true} {
		if got := jobFile(filepath.Join(dir, name)).isPublic(); got != want {
			t.Errorf("%s is public: %t", name, got)
		}
	}
}
