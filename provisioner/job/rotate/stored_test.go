package rotate

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/record"
)

func TestI29ARotationIsUnfinishedUntilItsBundleIsRewritten(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	writeBundle := func(content string) {
		if err := os.WriteFile(filepath.Join(folder, "secrets.yaml"), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	writeBundle("in the last pass")
	verified := record.Cluster{Rotated: "0a0b0c0d-drop", RotatedBundle: readVersion(folder, "secrets.yaml")}

	want := record.Rotation{Stage: verified.Rotated, Pass: string(rotation.Drop), Done: true}
	if got := FindUnfinished(verified, folder); got == nil || !reflect.DeepEqual(*got, want) {
		t.Errorf("before the bundle is rewritten: got %+v, want %+v", got, want)
	}
	if got := FindUnfinished(verified, t.TempDir()); got != nil {
		t.Errorf("in a folder without the bundle: got %+v", got)
	}
	writeBundle("finished")
	if got := FindUnfinished(verified, folder); got != nil {
		t.Errorf("after the bundle is rewritten: got %+v", got)
	}
}

func TestI24AStoredRotationNamesItsFlagsInEveryLaterPass(t *testing.T) {
	t.Parallel()

	for stored, want := range map[string]string{
		`{"rotation": {"stage": "0a0b0c0d-accept", "pass": "accept", "done": true}}`:               "provision cluster rotate prod",
		`{"rotation": {"stage": "0a0b0c0d-accept", "pass": "accept", "flags": ["--single-node"]}}`: "provision cluster rotate prod --single-node",
	} {
		var c record.Cluster
		if err := json.Unmarshal([]byte(stored), &c); err != nil {
			t.Fatal(err)
		}

		next := Pass{Bundle: &rotation.Bundle{Rotation: &rotation.State{Pass: rotation.Use}}}
		progress := next.progressIn(c)

		if got := progress.ContinueCommand("prod").String(); got != want {
			t.Errorf("%s: got %s, want %s", stored, got, want)
		}
	}
}
