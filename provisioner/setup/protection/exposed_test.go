package protection_test

import (
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/provisioner/setup/checkout"
	"github.com/talos-provision/provision/provisioner/setup/protection"
)

func TestI25OnlyWhatGitWouldHaveInPlainTextIsExposed(t *testing.T) {
	t.Parallel()

	dir := checkout.Resolved(t.TempDir())
	write := func(names ...string) (files []string) {
		for _, name := range names {
			files = append(files, filepath.Join(dir, name))
			clitest.WriteFile(t, filepath.Join(dir, name), "key: "+name+"\n")
		}

		return files
	}

	clitest.RunGit(t, dir, "init")
	clitest.RunGit(t, dir, "config", "filter.crypt.clean", "tr a-z n-za-m")
	clitest.WriteFile(t, filepath.Join(dir, ".gitattributes"), "*.crypt filter=crypt\n*.locked filter=locked\n")
	clitest.WriteFile(t, filepath.Join(dir, ".gitignore"), "/ignored\n")

	protected, committed := write("a.crypt", "b.crypt", "ignored"), write("committed")
	clitest.CommitFolder(t, dir)

	added := write("a.locked", "new file")

	tracked, untracked := protection.Exposed(t.Context(), dir, slices.Concat(protected, committed, added))
	if !slices.Equal(tracked, committed) || !slices.Equal(untracked, added) {
		t.Errorf("git tracks %q, and would add %q", tracked, untracked)
	}

	clitest.WriteFile(t, committed[0], "key: edited\n")

	uncommitted, isKnown := protection.ListUncommitted(t.Context(), dir)
	if got, want := slices.Sorted(maps.Keys(uncommitted)), []string{added[0], committed[0], added[1]}; !isKnown || !slices.Equal(got, want) {
		t.Errorf("the uncommitted files are %q, want %q", got, want)
	}
}
