package store_test

import (
	"path/filepath"
	"reflect"
	"testing"

	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestEachReadOfTheSuspensionsReturnsWhatIsStoredNow(t *testing.T) {
	t.Parallel()
	s, err := store.Open(filepath.Join(t.TempDir(), "state.db"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	of := func(id, digest string) store.Suspension {
		return store.Suspension{ID: id, Cluster: "prod", Machines: map[string]store.StoppedTarget{"m": {Digest: digest}}}
	}
	first, rewritten, other := of("b", "1"), of("b", "2"), of("a", "3")
	for _, step := range []struct {
		name        string
		old         *store.Suspension
		write, want []store.Suspension
	}{
		{"a new one", nil, []store.Suspension{first}, []store.Suspension{first}},
		{"a rewrite", &first, []store.Suspension{rewritten}, []store.Suspension{rewritten}},
		{"one before it", nil, []store.Suspension{other}, []store.Suspension{other, rewritten}},
		{"the end of one", &other, nil, []store.Suspension{rewritten}},
		{"the end of the last", &rewritten, nil, nil},
	} {
		if replaced, err := s.ReplaceSuspension(step.old, step.write...); err != nil || !replaced {
			t.Fatalf("%s: replaced: %t, %v", step.name, replaced, err)
		}
		for range 3 {
			got, err := s.Suspensions()
			if err != nil || !reflect.DeepEqual(got, step.want) {
				t.Fatalf("after %s: got %+v, %v; want %+v", step.name, got, err, step.want)
			}
			for _, one := range got {
				clear(one.Machines) // a caller owns its result
			}
		}
	}
}
