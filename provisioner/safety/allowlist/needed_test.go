package allowlist

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
)

// checkedOut writes a repository with the inventory in nodes.
func checkedOut(t *testing.T, files map[string]string) (repository, folder string, nodes []inventory.Node) {
	t.Helper()
	repository = t.TempDir()
	for name, text := range files {
		file := filepath.Join(repository, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	folder = filepath.Join(repository, "nodes")
	tree, findings, err := inventory.Load(folder)
	if err != nil || findings.HasErrors() {
		t.Fatalf("%v\n%s", err, findings)
	}
	return repository, folder, tree.Nodes
}

func TestWhatIsNeededAllowsTheValueOfEveryFieldAndNoOther(t *testing.T) {
	t.Parallel()
	for _, f := range fields {
		if f.kind == key || f.kind.destination {
			continue
		}
		value := map[bool]string{true: "/host/secret", false: "SECRET"}[f.kind.path]
		repository, folder, nodes := checkedOut(t, map[string]string{"nodes/prod/_defaults.yaml": defaults(f.path, value) + wholeConfig(f.path), "nodes/prod/n1.yaml": "serial: A1"})
		if diff := cmp.Diff(Allowed{f.path: {value}}, Needed(repository, folder, "/", nodes)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", f.path, diff)
		}
	}
}

func TestWhatIsNeededIsAccepted(t *testing.T) {
	t.Parallel()
	files := map[string]string{
		"job.yaml": "kind: Job",
		"nodes/prod/n1.yaml": `bmc: {passwordCommand: [pass, "a b", "it's \"x\""], caFile: ca.pem}
upgrade: {hooks: [{name: a, around: node, before: {jobFile: ../../job.yaml}}]}`,
	}
	repository, folder, nodes := checkedOut(t, files)
	here, _ := os.Getwd()
	needed := Needed(repository, folder, here, nodes)
	repository, folder, nodes = checkedOut(t, files)
	if found := needed.Refusals(Remedy{}, repository, folder, nodes); needed.Check() != nil || len(found) > 0 || len(needed) != 3 {
		t.Errorf("%v in another checkout: %v, %v", needed, needed.Check(), found)
	}
	files["job.yaml"] += "\nspec: other"
	repository, folder, nodes = checkedOut(t, files)
	if found := needed.Refusals(Remedy{}, repository, folder, nodes); len(found) != 1 || found[0].Field != "upgrade.hooks.before.jobFile" {
		t.Errorf("with another Job: %v", found)
	}
}

func TestOnlyAFileWithAPasswordAloneIsTakenFromACommit(t *testing.T) {
	const password = "password: ENC[AES256_GCM,data:]\nsops: {}\n"
	for name, tt := range map[string]struct {
		committed, onHost string
		listed            bool
		needs             string // "" if the entry for the host's file is enough
	}{
		"a password":             {password, "", false, sopsField},
		"a copy on the host":     {password, password, false, sopsField},
		"a listed copy":          {password, password, true, ""},
		"plain text on the host": {password, "a", false, passwordField},
		"plain text":             {"a", "", false, passwordField},
		"a bundle":               {"certs: ENC[AES256_GCM,data:]\nsops: {}\n", "", false, passwordField},
		"a bundle with the key":  {"password: ''\ncerts: ENC[AES256_GCM,data:]\nsops: {}\n", "", false, passwordField},
		"a second document":      {"password: ''\nsops: {}\n---\ncerts: ENC[AES256_GCM,data:]\nsops: {}\n", "", false, passwordField},
	} {
		host, a := t.TempDir(), Allowed{}
		t.Chdir(host)
		if tt.onHost != "" {
			if err := os.WriteFile("bmc", []byte(tt.onHost), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if tt.listed {
			a[passwordField] = []string{host}
		}
		repository, folder, nodes := checkedOut(t, map[string]string{"bmc": tt.committed, "nodes/prod/n1.yaml": "bmc: {passwordFile: bmc}"})
		needs := ""
		for _, f := range a.Refusals(Remedy{}, repository, folder, nodes) {
			needs += f.Field
		}
		if file := a.CommittedPassword(repository, folder, "bmc"); needs != tt.needs || (file != "") != (tt.needs == sopsField) {
			t.Errorf("%s: needs %q, want %q; the commit's file is %q", name, needs, tt.needs, file)
		}
	}
}

func TestNeitherAProgramNorAFolderIsInherited(t *testing.T) {
	t.Parallel()
	got, err := Inheritance(t.TempDir()).Update(nil, func() Allowed {
		return Allowed{"bmc.passwordCommand": {"pass"}, sopsField: {anything}, "bmc.caFile": {t.TempDir(), "/host/ca.pem"}}
	})
	if diff := cmp.Diff(Allowed{"bmc.caFile": {"/host/ca.pem"}}, got); diff != "" || err != nil {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}
