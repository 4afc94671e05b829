package discovery

import (
	"slices"
	"testing"
)

func TestOnlyANewClusterThatInheritsNoTalosVersionGetsItsOwn(t *testing.T) {
	t.Parallel()

	const (
		root     = "_defaults.yaml"
		image    = "schematicID: 376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba\n"
		version  = "talosVersion: v1.13.9\n"
		nodeFile = "prod/node-01.yaml"
	)

	for name, tt := range map[string]struct {
		files map[string]string
		want  []string
	}{
		"a second cluster": {
			map[string]string{root: image, "stage/_defaults.yaml": version, "stage/a.yaml": ""}, []string{nodeFile, "prod/_defaults.yaml"},
		},
		"defaults with another suffix": {
			map[string]string{root: image, "prod/_defaults.yml": "mtu: 9000\n"}, []string{nodeFile, "prod/_defaults.yml"},
		},
		"a version for all clusters": {map[string]string{root: image + version}, []string{nodeFile}},
		"a version of its own":       {map[string]string{root: image, "prod/_defaults.yaml": version}, []string{nodeFile}},
		"nodes that may be running":  {map[string]string{root: image, "prod/old.yaml": ""}, []string{nodeFile}},
		"before init":                {nil, []string{nodeFile}},
	} {
		dir := t.TempDir()
		for file, text := range tt.files {
			put(t, dir, file, text)
		}

		seen := Sighting{Job: Job{Target: Target{Address: "10.99.0.2"}}, Status: Answered}
		seen.Identity.Facts.Serial = "QK7001"

		report, err := Propose([]Sighting{seen}, load(t, dir), Options{Inventory: dir, Cluster: "prod", NameFormat: "node-%02d"})
		if err != nil {
			t.Fatal(err)
		}

		written, err := Write(dir, report.Changes)
		if err != nil || !slices.Equal(written, tt.want) {
			t.Errorf("%s: wrote %q, want %q: %v", name, written, tt.want, err)
		}
	}
}
