package generated

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func written(t *testing.T, text []byte) File {
	t.Helper()
	path := filepath.Join(t.TempDir(), "daemon.yaml")
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	f, isGenerated, err := Read(path)
	if err != nil || !isGenerated {
		t.Fatalf("%s is not read as generated: %v", text, err)
	}
	return f
}

func TestOnlyAChangeOfTheRepositoryMakesAFileOutdated(t *testing.T) {
	t.Parallel()
	const source = "inventory: nodes\npower: {parallel: 3}\nadmin: {tokenFile: token}\n"
	const daemon = "inventory: /clone/nodes\npower: {parallel: 3}\nadmin: {tokenFile: /clone/token}\nserve: {autoUpgrade: true}\nbackup: {keep: 5}\n"
	keys, err := DigestsOf([]byte(source))
	if err != nil {
		t.Fatal(err)
	}
	text, err := Format(Origin{Keys: keys, Uncommitted: []string{"site"}}, []byte(daemon))
	if err != nil {
		t.Fatal(err)
	}
	current, released := written(t, text), written(t, []byte(releasedHeader+daemon))
	for committed, want := range map[string][]string{
		source: nil,
		"# reformatted\nadmin:\n  tokenFile: 'token'\npower:\n  parallel: 3\ninventory: nodes\n": nil,
		source + "backup: {keep: 5}\nclient: {server: a}\nhunter2: 1\n":                          nil,
		source + "backup: {keep: 6, recipients: [a]}\n":                                          {"backup.keep", "backup.recipients"},
		strings.Replace(source, "3", "4", 1):                                                     {"power.parallel"},
	} {
		for name, f := range map[string]File{"with an origin": current, "of a release": released} {
			if got, err := f.Outdated([]byte(committed)); err != nil || !slices.Equal(slices.Sorted(slices.Values(got)), want) {
				t.Errorf("%s, after\n%s: %v, want %v: %v", name, committed, got, want, err)
			}
		}
	}
	if got, err := current.Outdated([]byte("inventory: nodes\nsite: a\nadmin: {tokenFile: other}\n")); err != nil || !slices.Equal(got, []string{"power.parallel", "admin.tokenFile"}) {
		t.Errorf("after a removed key and another path: %v, %v", got, err)
	}
}
