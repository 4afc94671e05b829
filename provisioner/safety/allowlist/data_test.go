package allowlist

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestWhatDataMakesOfAReferenceIsJudged(t *testing.T) {
	t.Parallel()
	allowed := Allowed{"configPatches.exec": {"cat a"}}
	for text, want := range map[string]int{
		"data: {p: a}\nconfigPatches: ['{{ .data.p }}.yaml', 'exec:cat {{ .data.p }}']":   0,
		"data: {p: L2hvc3Qvc2VjcmV0}\nconfigPatches: ['{{ .data.p | b64dec }}']":          1,
		"data: {p: a /host/secret}\nconfigPatches: ['exec:cat {{ .data.p }}']":            1,
		"dataFiles: ['{{ repeat 20 \"../\" }}host/secret']":                               1,
		"dataFiles: [_plain.yaml]\nconfigPatches: ['{{ .data.p }}']":                      1, // a path cannot use it
		"dataFiles: [_plain.yaml]\nconfigPatches: ['{{ .data.p | default \"a.yaml\" }}']": 0,
		"dataFiles: [_encrypted.yaml]":                                                    1,
	} {
		dir := t.TempDir()
		for name, content := range map[string]string{
			"n1.yaml": "cluster: c\n" + text, "_plain.yaml": "p: /host/secret\n", "_encrypted.yaml": "p: ENC[AES256_GCM,data:x]\nsops: {}\n",
		} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		tree, findings, err := inventory.Load(dir)
		if err != nil || findings.HasErrors() {
			t.Fatalf("%s: %v\n%s", text, err, findings)
		}
		if got := allowed.Refusals(Remedy{}, dir, dir, tree.Nodes); len(got) != want {
			t.Errorf("%s: want %d refusals: %s", text, want, got)
		}
	}
}
