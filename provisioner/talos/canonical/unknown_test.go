package canonical_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

const (
	knownWorker = "version: v1alpha1\nmachine:\n  type: worker\n"
	bondHeader  = "---\napiVersion: v1alpha1\nkind: BondConfig\nname: bond0\nlinks: [eth0]\n"
	newDocument = "---\napiVersion: v1alpha1\nkind: FutureConfig\nname: one\nvalue: "
)

func TestWhatANewerTalosRunsIsKeptInTheWantedConfig(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		running, wanted string
		kept            []string
	}{
		"nothing unknown": {running: knownWorker + "  sysctls: {a: gone}\n", wanted: knownWorker},
		"a document":      {running: knownWorker + newDocument + "stays\n", wanted: knownWorker, kept: []string{"FutureConfig[one]"}},
		"a key": {
			running: knownWorker + "  sysctls: {a: gone}\n  features: {future: {a: stays}}\n", wanted: knownWorker, kept: []string{"machine.features.future"},
		},
		"an enum value": {
			running: knownWorker + bondHeader + "bondMode: stays\n", wanted: knownWorker + bondHeader + "bondMode: 802.3ad\n", kept: []string{"BondConfig[bond0].bondMode"},
		},
		"a key in a list": {
			running: knownWorker + "  files: [{path: /var/a, future: stays}]\n", wanted: knownWorker + "  files: [{path: /var/a}]\n", kept: []string{"machine.files"},
		},
		"a key in a document that is no longer wanted": {
			running: knownWorker + bondHeader + "future: stays\n", wanted: knownWorker, kept: []string{"BondConfig[bond0]"},
		},
		"an alias": {
			running: knownWorker + "  sysctls: &same {a: stays}\n  sysfs: *same\n  future: *same\n", wanted: knownWorker, kept: []string{"machine.future"},
		},
		"a document that the inventory has too": {running: knownWorker + newDocument + "gone\n", wanted: knownWorker + newDocument + "new\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			merged, kept, err := canonical.KeepUnknown([]byte(c.running), []byte(c.wanted))
			if err != nil || !slices.Equal(kept, c.kept) {
				t.Fatalf("kept %q, want %q: %v", kept, c.kept, err)
			}

			if text := string(merged); strings.Contains(text, "gone") || strings.Contains(text, "stays") != (c.kept != nil) {
				t.Errorf("the merged config is:\n%s", text)
			}

			provider, err := canonical.LoadKnown(merged)
			if err != nil || provider.Machine().Type().String() != "worker" {
				t.Errorf("its known part does not load: %v", err)
			}
		})
	}
}

func FuzzNoUnknownPartIsLost(f *testing.F) {
	f.Add(knownWorker + newDocument + "a\n")
	f.Add(knownWorker + "  future: &a [*a]\n" + bondHeader + "bondMode: future\n")

	f.Fuzz(func(t *testing.T, running string) {
		merged, kept, err := canonical.KeepUnknown([]byte(running), []byte(knownWorker))
		if err == nil && len(canonical.ListUnknown([]byte(running))) > 0 && (len(kept) == 0 || string(merged) == knownWorker) {
			t.Errorf("nothing is kept of %q", running)
		}
	})
}
