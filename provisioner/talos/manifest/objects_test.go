package manifest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/e2e/support/inputtest"
	"github.com/talos-provision/provision/internal/input"
)

func configMap(name string) string {
	return "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: " + name + "\ndata:\n  text: |\n    café\n    ---\n"
}

func inJSON(name string) string {
	return `{"apiVersion": "v1", "kind": "ConfigMap",` + "\n\t" + `"metadata": {"name": "` + name + `"}, "data": {"url": "a\/b"}}` + "\n"
}

// files each have the objects a, b and c.
var files = map[string]string{
	"documents":         "---\n# a chart\n" + configMap("a") + "--- # b\n" + configMap("b") + "---\n---\nnull\n---\n" + configMap("c") + "---",
	"a stream of JSON":  inJSON("a") + inJSON("b") + "\n" + inJSON("c"),
	"JSON on one line":  strings.ReplaceAll(inJSON("a")+inJSON("b")+inJSON("c"), "\n", ""),
	"JSON, then YAML":   inJSON("a") + "---\n" + configMap("b") + "---\n" + configMap("c"),
	"flow style":        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}\n---\n" + configMap("b") + "---\n" + configMap("c"),
	"a List":            `{"apiVersion": "v1", "kind": "List", "items": [` + inJSON("a") + "," + inJSON("b") + "," + inJSON("c") + "]}",
	"a list of the API": "apiVersion: v1\nkind: ConfigMapList\nitems:\n- metadata: {name: a}\n- metadata: {name: b}\n---\napiVersion: v1\nkind: List\nitems: []\n---\n" + configMap("c"),
	"YAML 1.1":          configMap("a") + "immutable: yes\n---\napiVersion: v1\nkind: Pod\nmetadata: {name: b}\nspec: {priority: 0644, containers: [&c {name: x}, {<<: *c, name: z}]}\n---\n" + configMap("c"),
}

func objectsOf(stored string) ([]Object, error) {
	text, err := input.Manifests.Decode("f", []byte(stored))
	if err != nil {
		return nil, err
	}
	return Objects(text, nil)
}

func contents(t *testing.T, stored string) (all []map[string]any) {
	t.Helper()
	objects, err := objectsOf(stored)
	if err != nil {
		t.Errorf("%.40q: %v", stored, err)
	}
	for _, o := range objects {
		all = append(all, o.Object)
	}
	return all
}

func TestEveryObjectIsReadInEveryFormAndEncoding(t *testing.T) {
	t.Parallel()
	for name, clean := range files {
		objects, err := objectsOf(clean)
		var names string
		for _, o := range objects {
			names += o.GetName()
		}
		if names != "abc" || err != nil {
			t.Errorf("%s has the objects %q: %v", name, names, err)
		}
		for variant, stored := range inputtest.Variants(clean) {
			if diff := cmp.Diff(contents(t, clean), contents(t, stored)); diff != "" {
				t.Errorf("%s with %s (-clean +variant):\n%s", name, variant, diff)
			}
		}
	}
}

func TestTheObjectsAreThoseOfKubectl(t *testing.T) {
	t.Parallel()
	cache, _ := os.UserCacheDir()
	kubectl := needs.Program(t, filepath.Join(cache, "talos-provision/kubectl/kubectl")) // one in the PATH may be a wrapper that asks a server
	for name, clean := range files {
		for _, stored := range []string{clean, inputtest.Variants(clean)["PowerShell 5"]} {
			path := filepath.Join(t.TempDir(), "f.yaml")
			if err := os.WriteFile(path, []byte(stored), 0o600); err != nil {
				t.Fatal(err)
			}
			// This reads like `apply`, changes nothing, and asks no server.
			command := exec.CommandContext(t.Context(), kubectl, "patch", "--local", "--type=merge", "--patch={}", "--output=json", "--filename", path)
			command.Env = []string{"KUBECONFIG=" + os.DevNull, "HOME=" + t.TempDir()}
			printed, err := command.CombinedOutput()
			if err != nil {
				t.Fatalf("%s: kubectl: %v\n%s", name, err, printed)
			}
			var theirs []map[string]any
			for decoder := json.NewDecoder(bytes.NewReader(printed)); decoder.More(); {
				theirs = append(theirs, nil)
				if err := decoder.Decode(&theirs[len(theirs)-1]); err != nil {
					t.Fatal(err)
				}
			}
			want, _ := json.Marshal(theirs)
			if got, _ := json.Marshal(contents(t, stored)); len(theirs) != 3 || !bytes.Equal(got, want) {
				t.Errorf("%s:\nours    %s\nkubectl %s", name, got, want)
			}
		}
	}
}

func TestI9WhatWouldDropAnObjectIsRefusedAtItsLine(t *testing.T) {
	t.Parallel()
	first := configMap("a") + "---\n" // nine lines
	for name, c := range map[string]struct {
		text string
		line int
	}{
		"files joined without ---": {first + configMap("b") + configMap("c"), 20},
		"a document after ...":     {first + configMap("b") + "...\n" + configMap("c"), 19},
		"content on a separator":   {first + configMap("b") + "--- " + inJSON("c"), 18},
		"text after JSON":          {inJSON("a") + inJSON("b") + "hunter2\n", 5},
		"truncated JSON":           {inJSON("a") + `{"hunter2": `, 3},
		"an array":                 {first + `[{"kind": "hunter2"}]`, 10},
		"an alias without anchor":  {first + "a: b\nc: *hunter2\n", 11},
		"a list as a key":          {first + "? [hunter2]\n: b\n", 10},
	} {
		objects, err := objectsOf(c.text)
		if e, ok := errors.AsType[*input.Error](err); !ok || e.Line != c.line || objects != nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %d objects, %v; want an error in line %d", name, len(objects), err, c.line)
		}
	}
}

func TestManifestsBeyondTheLimitsAreRefusedBeforeTheyAreExpanded(t *testing.T) {
	t.Parallel()
	texts := inputtest.Bombs()
	texts["a long list"] = "a:\n" + strings.Repeat("- x\n", 1_000_000)
	texts["long JSON"] = `{"a": [` + strings.Repeat("1,", 1_000_000) + "1]}"
	texts["many documents"] = strings.Repeat("#\n---\n", 30_000)
	texts["many JSON objects"] = strings.Repeat("{}", 30_000)
	texts["deep JSON"] = strings.Repeat(`{"a":`, 1000) + "1" + strings.Repeat("}", 1000)
	for name, text := range texts {
		if _, err := objectsOf(configMap("a") + "---\n" + text); !errors.Is(err, input.ErrLimit) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// FuzzObjects checks that an accepted text keeps its objects when another is appended, so that none hides the rest.
func FuzzObjects(f *testing.F) {
	for _, text := range files {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, stored string) {
		text, err := input.Manifests.Decode("f", []byte(stored))
		if err != nil {
			return
		}
		objects, err := Objects(text, nil)
		if err != nil {
			return
		}
		more, err := objectsOf(fmt.Sprintf("%s\n---\n%s", text.Data, configMap("last")))
		if err != nil || len(more) != len(objects)+1 || more[len(objects)].GetName() != "last" {
			t.Fatalf("%d objects became %d: %v", len(objects), len(more), err)
		}
	})
}
