package bundlefile_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/setup/bundlefile"
	"github.com/talos-provision/provision/provisioner/setup/protection"
	"github.com/talos-provision/provision/provisioner/setup/sops"
)

func TestMain(m *testing.M) { os.Exit(clitest.RunWithOwnStateHome(m)) }

func findOutdated(t *testing.T, top string) []bundlefile.Outdated {
	t.Helper()
	tree, _, err := inventory.Load(filepath.Join(top, "nodes"))
	if err != nil {
		t.Fatal(err)
	}
	return bundlefile.FindOutdated(filepath.Join(top, "nodes"), tree.Nodes)
}

func TestI25EveryStageSurvivesTheLossOfTheWorkingTree(t *testing.T) {
	keys := needs.Sops(t)
	for _, encrypted := range []bool{true, false} {
		path, open := checkout(t, map[string]string{".gitignore": map[bool]string{false: "secrets.yaml\n"}[encrypted]})
		top := filepath.Join(path, "../..")
		if encrypted {
			keys.Encrypt(t, path)
		}
		clitest.CommitFolder(t, top)
		next := begun(must(open()))
		for range len(rotation.Passes) + 1 {
			if err := must(open()).Write(t.Context(), next); err != nil {
				t.Fatal(err)
			}
			written := must(os.ReadFile(path))
			clitest.RunGit(t, top, "clean", "-fdx")
			clitest.RunGit(t, top, "checkout", ".")
			found := findOutdated(t, top)
			if len(found) != 1 || must(os.Stat(found[0].Files[0].Copy)).Mode().Perm() != 0o600 {
				t.Fatalf("want one private copy of the stage %q, got %v", next.Rotation.Stage(), found)
			}
			clitest.RunLines(t, top, found[0].RestoreCommands(t.Context())...)
			if !bytes.Equal(must(os.ReadFile(path)), written) || findOutdated(t, top) != nil {
				t.Fatalf("the stage %q is not restored", next.Rotation.Stage())
			}
			next = next.Next(time.Now())
		}
	}
}

func TestI25NoStageIsStoredWithoutItsRecoveryCopy(t *testing.T) {
	path, open := checkout(t, map[string]string{".gitignore": "secrets.yaml\n"})
	top, before := filepath.Join(path, "../.."), must(os.ReadFile(path))
	clitest.CommitFolder(t, top)
	for _, place := range []string{filepath.Join(top, "home"), "relative", os.DevNull} {
		t.Setenv("XDG_STATE_HOME", place)
		file := must(open())
		if err := file.Write(t.Context(), begun(file)); err == nil || !bytes.Equal(must(os.ReadFile(path)), before) {
			t.Errorf("with the copy in %s: %v", place, err)
		}
	}
}

func TestI25TheRecipientsAreThoseOfTodaysRule(t *testing.T) {
	keys, other := needs.Sops(t), needs.NewKeys(t).Recipient
	own := keys.Recipient
	keys.Recipient += "," + other
	for rule, want := range map[string][]string{
		"{age: " + own + "}":                                {own},
		"{key_groups: [{age: [" + own + "]}]}":              {own},
		"{encrypted_regex: ^data$, age: " + own + "}":       {own},
		"{path_regex: flux, age: '" + keys.Recipient + "'}": {own, other},
		"{path_regex: flux, age: " + own + "} # " + other:   nil,
		"{age: " + other + "}":                              nil, // the operator would lose the keys
	} {
		path, open := checkout(t, map[string]string{".sops.yaml": "creation_rules:\n- " + rule + "\n"})
		keys.Encrypt(t, path)
		file := must(open())
		next := begun(file)
		err := file.Write(t.Context(), next)
		stored := must(os.ReadFile(path))
		slices.Sort(want)
		if (err != nil) != (want == nil) || err == nil && !slices.Equal(sops.Recipients(stored), want) || bytes.Contains(stored, []byte(next.TrustdInfo.Token)) {
			t.Errorf("%s: the recipients are %q: %v", rule, sops.Recipients(stored), err)
		}
	}
}

func TestI25ACommittedPlainBundleGetsNoKeyUntilItLeavesGit(t *testing.T) {
	t.Parallel()
	path, open := checkout(t, nil)
	top := filepath.Join(path, "../..")
	clitest.CommitFolder(t, top)
	file := must(open())
	err := file.Write(t.Context(), begun(file))
	if !errors.Is(err, protection.ErrExposed) {
		t.Fatal(err)
	}
	clitest.RunRemedy(t, top, err.Error(), "git ")
	err = file.Write(t.Context(), begun(file))
	clitest.CommitFolder(t, top)
	if tracked := clitest.RunGit(t, top, "ls-files", "configs"); err != nil || tracked != "configs/.gitignore" {
		t.Errorf("git has %q: %v", tracked, err)
	}
}

func TestAnOutdatedBundleIsKnownByItsKeys(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	path, open := checkout(t, map[string]string{".gitignore": "secrets.yaml\n"})
	top, clone := filepath.Join(path, "../.."), t.TempDir()
	clitest.CommitFolder(t, top)
	clitest.RunGit(t, top, "clone", ".", clone)
	old, file := string(must(os.ReadFile(path)))+"# edited\n", must(open())
	if err := file.Write(t.Context(), begun(file)); err != nil || len(findOutdated(t, clone)) != 1 {
		t.Errorf("a clone without the bundle is not told of the copy: %v", err)
	}
	if err := os.Mkdir(filepath.Join(clone, "configs"), 0o700); err != nil {
		t.Fatal(err)
	}
	clitest.WriteFile(t, filepath.Join(clone, "configs/secrets.yaml"), old)
	if len(findOutdated(t, clone)) != 1 {
		t.Error("an edit hides that the keys are old")
	}
	if err := file.Write(t.Context(), must(file.Bundle.Revert()).Next(time.Now())); err != nil || findOutdated(t, clone) != nil {
		t.Errorf("the old keys count as outdated after a revert: %v", err)
	}
}

func TestI25EncryptingABundleLeavesNoPlainCopyFromBeforeItsRotation(t *testing.T) {
	keys, home := needs.Sops(t), t.TempDir()
	t.Setenv("XDG_STATE_HOME", home)
	t.Setenv("CI", "")

	path, open := checkout(t, map[string]string{"configs/.gitignore": "/secrets.yaml\n"})
	folder := filepath.Join(path, "../../nodes")

	sync := func() {
		tree, _, err := inventory.Load(folder)
		if err == nil {
			_, err = bundlefile.Sync(folder, tree.Nodes)
		}

		if err != nil {
			t.Fatal(err)
		}
	}
	listCopies := func() []string { return must(filepath.Glob(filepath.Join(home, "provision/secrets/prod/*/*.yaml"))) }

	sync()

	if file := must(open()); file.Write(t.Context(), begun(file)) != nil || len(listCopies()) != 2 {
		t.Fatalf("want the copies from before and after a rotation, got %q", listCopies())
	}

	keys.Encrypt(t, path)
	sync()

	if copies := listCopies(); len(copies) != 1 || !bytes.Equal(must(os.ReadFile(copies[0])), must(os.ReadFile(path))) {
		t.Errorf("want only the encrypted bundle, got %q", copies)
	}
}
