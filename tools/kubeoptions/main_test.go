package main

import (
	"fmt"
	"slices"
	"testing"
	"testing/fstest"
)

func TestAGateHasItsPublicNameAndTheValuesOfItsNewestStage(t *testing.T) {
	const open, locked = "  - default: false\n    lockToDefault: false\n    preRelease: Beta\n", "  - default: true\n    lockToDefault: true\n"
	got, err := gates(fstest.MapFS{
		"test/a/b/versioned_feature_list.yaml": {Data: []byte("- name: A\n  versionedSpecs:\n" + open + "- name: B\n  versionedSpecs:\n" + open + locked)},
		"pkg/features/kube_features.go":        {Data: []byte("\tB featuregate.Feature = \"Public\"\n")},
	})
	if want := []string{"A", "A=false", "A=true", "Public", "Public=true"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

func TestTheTableHasTheFirstVersionWithoutAnOption(t *testing.T) {
	got := table(30, []options{
		{"gate A": true, "gate A=true": true, "gate A=false": true, "kubelet old": true},
		{"gate A": true, "gate A=true": true},
		{"gate B": true, "kubelet new": true},
	})
	if want := fmt.Sprintf(header, 30, 32) + "gate A 32\ngate A=false 31\ngate B\nkubelet old 31\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
