package gitignore

import (
	"os"
	"path/filepath"
	"testing"
)

func TestALineIsAddedOnceAndOtherLinesStay(t *testing.T) {
	t.Parallel()
	for before, want := range map[string]string{
		"":              "/key\\[1]\n",
		"*.log":         "*.log\n/key\\[1]\n",
		"/key\\[1]\r\n": "/key\\[1]\r\n",
		"!/key\\[1]\n":  "!/key\\[1]\n",
	} {
		file := filepath.Join(t.TempDir(), ".gitignore")
		if err := os.WriteFile(file, []byte(before), 0o600); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := Add(filepath.Dir(file), "key[1]"); err != nil {
				t.Fatal(err)
			}
		}
		if got, _ := os.ReadFile(file); string(got) != want {
			t.Errorf("%q became %q, want %q", before, got, want)
		}
	}
}
