package bootstrap

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
)

const object = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"

// inventoryWith returns an inventory whose second step is in line 3, and the findings of reading it. Files are beside it.
func inventoryWith(t *testing.T, step string, files map[string]string) (string, []inventory.Node, inventory.Findings) {
	t.Helper()
	folder := t.TempDir()
	write := func(name, text string) {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil { //nolint:gosec // some are scripts
			t.Fatal(err)
		}
	}
	write("nodes/prod/_defaults.yaml", "bootstrap:\n- {name: first, program: [sh]}\n- "+step+"\n")
	write("nodes/prod/n1.yaml", "serial: A1")
	write("nodes/prod/n2.yaml", "serial: A2")
	for name, text := range files {
		write(name, text)
	}
	folder = filepath.Join(folder, "nodes")
	tree, findings, err := inventory.Load(folder)
	if err != nil {
		t.Fatal(err)
	}
	return folder, tree.Nodes, findings
}

func loaded(t *testing.T, step string, files map[string]string) *Step {
	t.Helper()
	folder, nodes, findings := inventoryWith(t, step, files)
	if findings.HasErrors() {
		t.Fatal(findings)
	}
	s := Of(folder, nodes[0])[1]
	if err := s.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestI12AMistakeInAStepIsFoundAtItsLineWithoutACluster(t *testing.T) {
	t.Parallel()
	const file = "{name: a, manifests: ../../a.yaml}"
	for name, tt := range map[string]struct{ step, text, want string }{
		"no name":           {"{program: [sh]}", "", "no name"},
		"a comma in a name": {"{name: 'a,b', program: [sh]}", "", "invalid name"},
		"nothing":           {"", "", "valid step"},
		"both":              {"{name: a, program: [sh], manifests: a}", "", "either"},
		"a bad namespace":   {"{name: a, manifests: a, namespace: A}", "", "invalid namespace"},
		"a bad manager":     {"{name: a, manifests: a, fieldManager: a b}", "", "invalid fieldManager"},
		"a bad timeout":     {"{name: a, program: [sh], timeout: 5}", "", "duration"},
		"no file":           {"{name: a, manifests: b.yaml}", "", "b.yaml"},
		"no folder":         {"{name: a, manifests: b/}", "", "prod/b"},
		"no program":        {"{name: a, program: [./missing]}", "", "./missing"},
		"a failing command": {"{name: a, manifests: 'exec:sh -c \"echo hunter2 >&2; exit 3\"'}", "", "status 3"},
		"no object":         {file, "# nothing\n---\n", "no Kubernetes object"},
		"invalid YAML":      {file, object + "---\na: b\nc: d: hunter2\n", "a.yaml:6:"},
		"no kind":           {file, object + "---\npassword: hunter2\n", "a.yaml:5:"},
		"text":              {file, "hunter2", "a.yaml:1:"},
		"a kustomization":   {file, "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization", "kustomize build"},
	} {
		folder, nodes, found := inventoryWith(t, tt.step, map[string]string{"a.yaml": tt.text})
		found = append(found, Check(t.Context(), folder, nodes, false)...)
		if len(found) != 1 || !found.HasErrors() || found[0].File != "prod/_defaults.yaml" || found[0].Line != 3 ||
			!strings.Contains(found[0].Message, tt.want) || strings.Contains(found[0].String(), "hunter2") {
			t.Errorf("%s: found %v, want one error in line 3 with %q", name, found, tt.want)
		}
	}
}

// A pipeline validates a clone without Helm.
func TestAProgramThatIsNotInstalledStopsARunAndNoCheck(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"{name: a, manifests: 'exec:no-such-program hunter2'}", "{name: a, program: [no-such-program, hunter2]}"} {
		folder, nodes, _ := inventoryWith(t, step, nil)
		found := Check(t.Context(), folder, nodes, false)
		if len(found) != 1 || found[0].Rule != inventory.RuleBootstrapUnread || found.HasErrors() || strings.Contains(found[0].String(), "hunter2") {
			t.Errorf("%s: found %v, want one warning without the arguments", step, found)
		}
		if err := Of(folder, nodes[0])[1].Load(t.Context()); !errors.Is(err, exec.ErrNotFound) {
			t.Errorf("%s: loading it gives %v", step, err)
		}
	}
}

func TestTheNodesOfAClusterHaveTheSameSteps(t *testing.T) {
	t.Parallel()
	_, _, found := inventoryWith(t, "{name: a, program: [sh]}", map[string]string{"nodes/prod/n2.yaml": "serial: A2\nbootstrap: []"})
	if len(found) != 1 || found[0].Rule != inventory.RuleBootstrapStep || found[0].File != "prod/n2.yaml" {
		t.Errorf("found %v", found)
	}
}

func TestACheckWithNoExecRunsNothingAndSaysSo(t *testing.T) {
	t.Parallel()
	folder, nodes, _ := inventoryWith(t, "{name: a, manifests: 'exec:touch ../../ran'}", nil)
	found := Check(t.Context(), folder, nodes, true)
	if _, err := os.Stat(filepath.Join(folder, "../ran")); err == nil || len(found) != 1 || found[0].Rule != inventory.RuleBootstrapUnread || found.HasErrors() {
		t.Errorf("found %v; the command's file: %v", found, err)
	}
}

func names(s *Step) (all []string) {
	for _, m := range s.manifests {
		all = append(all, m.Object.GetName())
	}
	return all
}

func TestManifestsAreReadLikeKubectlAndHelmInstallDo(t *testing.T) {
	t.Parallel()
	hook := func(name, events string) string {
		return "---\n{apiVersion: batch/v1, kind: Job, metadata: {name: " + name + ", annotations: {helm.sh/hook: '" + events + "'}}}\n"
	}
	s := loaded(t, "{name: a, manifests: ../../all}", map[string]string{
		"all/1.yaml":    "---\n# Source: empty\n--- # next\n" + object + hook("uninstall", "pre-delete") + hook("test", "test") + hook("b", "post-upgrade,post-install"),
		"all/2.json":    `{"apiVersion": "v1", "kind": "List", "items": [{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "c"}}]}`,
		"all/README.md": "text",
	})
	if diff := cmp.Diff([]string{"a", "b", "c"}, names(s)); diff != "" {
		t.Errorf("objects (-want +got):\n%s", diff)
	}
	s = loaded(t, "{name: a, manifests: 'exec:cat ../../a.yaml'}", map[string]string{"a.yaml": object})
	if len(s.manifests) != 1 || !s.manifests[0].Confidential {
		t.Errorf("the command gives %+v", s.manifests)
	}
}

func TestManifestsOfSopsAreDecryptedAndNeedNoKeyForACheck(t *testing.T) {
	keys := needs.Sops(t)
	folder, nodes, _ := inventoryWith(t, "{name: a, manifests: ../../a.yaml}", map[string]string{"a.yaml": object, "b.yaml": object})
	keys.Encrypt(t, filepath.Join(folder, "../a.yaml"), filepath.Join(folder, "../b.yaml"))
	s := Of(folder, nodes[0])[1]
	if err := s.Load(t.Context()); err != nil || len(s.manifests) != 1 || names(s)[0] != "a" || !s.manifests[0].Confidential {
		t.Errorf("%v: %+v", err, s.manifests)
	}
	t.Setenv("SOPS_AGE_KEY_FILE", needs.NewKeys(t).KeyFile)
	nodes[0].Bootstrap[1].Manifests = "../../b.yaml" // the first file is still in memory
	if found := Check(t.Context(), folder, nodes, false); len(found) != 1 || found.HasErrors() {
		t.Errorf("without the key: %v", found)
	}
}

func TestI9AProgramHasItsKubeconfigOnlyWhileItRuns(t *testing.T) {
	temporary := t.TempDir()
	s := loaded(t, "{name: a, program: [../../run.sh]}", map[string]string{
		"run.sh": "#!/bin/sh\n{ echo $PROVISION_CLUSTER; ls -l $KUBECONFIG | cut -c-10; cat $KUBECONFIG; } | tee ../../seen; cat $KUBECONFIG >&2; exit 4",
	})
	t.Setenv("TMPDIR", temporary)
	if err := os.Mkdir(filepath.Join(temporary, "provision-kubeconfig-prod-1-killed"), 0o700); err != nil {
		t.Fatal(err)
	}
	err := s.Run(t.Context(), Target{Name: "prod", ID: "1", Kubeconfig: []byte("hunter2")}, nil, nil)
	if err == nil || !strings.Contains(err.Error(), "status 4") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("the step ends with %v", err)
	}
	if seen, _ := os.ReadFile(filepath.Join(s.inventory, "../seen")); string(seen) != "prod\n-rw-------\nhunter2" {
		t.Errorf("the program has seen %q", seen)
	}
	if left, err := os.ReadDir(temporary); err != nil || len(left) > 0 {
		t.Errorf("%v is left: %v", left, err)
	}
}

func TestAProgramEndsAtItsTimeout(t *testing.T) {
	t.Parallel()
	s := loaded(t, "{name: a, program: [sleep, '3600'], timeout: 10ms}", nil)
	if err := s.Run(t.Context(), Target{Name: "prod", ID: "timeout"}, nil, nil); err == nil || !strings.Contains(err.Error(), "10ms") {
		t.Errorf("the step ends with %v", err)
	}
}
