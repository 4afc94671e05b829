package backup

import (
	"errors"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/inventory"
)

const blue, green = "b10eb10eb10eb10e", "0123456789abcdef"

// as returns the repository of another cluster, name or state, with the same storage and key.
func (r keyed) as(name string, o Owner) keyed {
	other := *r.Repository
	other.name, other.storage, other.identify = name, r.root.storageOf(name), func() (Owner, error) { return o, nil }
	return keyed{&other, r.t, r.key}
}

func (r keyed) defaultsTo(want string) {
	r.t.Helper()
	if got, err := r.read(""); got != want {
		r.t.Errorf("the default is %q (%v), want %q", got, err, want)
	}
}

func (r keyed) schedulesFrom(want time.Time) {
	r.t.Helper()
	if got := must(r.NewestScheduled(r.t.Context())); !got.Equal(want) {
		r.t.Errorf("the schedule counts from %v, want %v", got, want)
	}
}

func (r keyed) saveQuietly(raftIndex uint64, text string) Saved {
	r.t.Helper()
	saved := r.save(raftIndex, text)
	if len(saved.Warnings) > 0 || saved.Generation != 1 {
		r.t.Errorf("%s has the warnings %q", saved.Name, saved.Warnings)
	}
	return saved
}

// ownershipCases each get an empty storage with keep: 2.
var ownershipCases = map[string]func(*testing.T, keyed){
	"a restore drill neither replaces the default nor prunes": func(t *testing.T, r keyed) {
		t.Helper()
		on := func(first, second string) keyed {
			return r.as("prod", Owner{ID: blue, Machines: tagMachines([]inventory.Node{{Serial: first}, {Serial: second}})})
		}
		prod, drill := on("A", "B"), on("X", "Y")
		last := prod.save(10, "prod 1")
		for i, text := range []string{"drill 1", "drill 2", "drill 3"} {
			drill.saveQuietly(uint64(100+i), text)
		}
		prod.defaultsTo("prod 1")
		prod.schedulesFrom(last.Taken)

		repaired := on("C", "B")
		repaired.saveQuietly(11, "prod 2")
		repaired.saveQuietly(12, "prod 3")
		repaired.holds("prod 3", "prod 2", "drill 3", "drill 2")
	},
	"after a swap each cluster has its own": func(t *testing.T, r keyed) {
		t.Helper()
		prod := r.as("prod", Owner{ID: blue})
		prod.save(1, "blue 1")
		last := prod.save(2, "blue 2")
		old, prod := r.as("old", Owner{ID: blue, FormerNames: []string{"prod"}, Others: []string{green}}), r.as("prod", Owner{ID: green, FormerNames: []string{"green"}, Others: []string{blue}})
		old.schedulesFrom(last.Taken)
		prod.schedulesFrom(time.Time{})
		if _, err := prod.read(""); !errors.Is(err, ErrNotFound) {
			t.Errorf("the default is another cluster's: %v", err)
		}
		for i, text := range []string{"green 1", "green 2", "green 3"} {
			prod.saveQuietly(uint64(100+i), text)
		}
		prod.holds("green 3", "green 2")
		old.holds("blue 2", "blue 1")
		if s := must(prod.Find(t.Context(), last.Name)); s.Ownership != Foreign || must(prod.read(last.Location)) != "blue 2" {
			t.Errorf("by its name, the other cluster's is %+v", s)
		}
	},
	"retention and generations continue after a rename": func(t *testing.T, r keyed) {
		t.Helper()
		prod, renamed := r.as("prod", Owner{ID: blue}), r.as("east", Owner{ID: blue, FormerNames: []string{"prod"}})
		prod.save(900, "data")
		prod.save(1, "one")
		prod.save(2, "two")
		renamed.defaultsTo("two")
		if saved := renamed.save(3, "three"); saved.Generation != 2 || len(saved.Warnings) > 0 || path.Dir(saved.Location) != path.Clean(renamed.Location()) {
			t.Errorf("saved %+v", saved)
		}
		renamed.holds("three", "two", "data")
	},
	"a rename that no state has recorded hides nothing": func(t *testing.T, r keyed) {
		t.Helper()
		prod, renamed := r.as("prod", Owner{ID: blue}), r.as("east", Owner{ID: blue})
		prod.save(900, "data")
		prod.save(1, "one")
		r.as("lab", Owner{ID: green}).save(1, "lab")
		renamed.defaultsTo("one")
		renamed.save(2, "two") // it begins at generation 1
		renamed.holds("two", "one", "data")
	},
	"two sites share a folder": func(t *testing.T, r keyed) {
		t.Helper()
		a, b := r.as("prod", Owner{ID: blue}), r.as("prod", Owner{ID: green})
		var last Saved
		for i, n := range []string{"1", "2", "3"} {
			last = a.saveQuietly(uint64(1+i), "a"+n)
			b.saveQuietly(uint64(900+i), "b"+n)
		}
		a.holds("b3", "a3", "b2", "a2")
		a.defaultsTo("a3")
		b.defaultsTo("b3")
		a.schedulesFrom(last.Taken)
		if newer := must(a.NewerUnknown(t.Context(), last.Taken)); len(newer) != 1 || must(a.read(newer[0].Name)) != "b3" {
			t.Errorf("newer are %+v, want b3", newer)
		}
	},
	"names without an ID are listed and never pruned": func(t *testing.T, r keyed) {
		t.Helper()
		prod, renamed := r.as("prod", Owner{ID: blue}), r.as("east", Owner{ID: blue, FormerNames: []string{"prod"}})
		must(prod.put(t.Context(), "etcd-20000101T000000.000Z-g1-i900.snapshot.age", writing("old 1")))
		must(prod.put(t.Context(), "etcd-20000102T000000.000Z-g2-i5.snapshot.age", writing("old 2")))
		renamed.defaultsTo("old 2")
		prod.schedulesFrom(time.Time{})
		for i, text := range []string{"one", "two", "three"} {
			prod.saveQuietly(uint64(1+i), text)
		}
		renamed.holds("three", "two", "old 2", "old 1")
		listed := must(renamed.List(t.Context()))
		got := make([]Ownership, 0, len(listed))
		for _, s := range listed {
			got = append(got, s.Ownership)
		}
		if want := []Ownership{Own, Own, Unknown, Unknown}; !slices.Equal(got, want) {
			t.Errorf("the ownerships are %q, want %q", got, want)
		}
	},
	"a lost state restores the newest of any ID, and prunes none": func(t *testing.T, r keyed) {
		t.Helper()
		r.as("prod", Owner{}).save(900, "without an ID")
		r.as("prod", Owner{ID: blue}).save(5, "lost")
		fresh := r.as("prod", Owner{ID: green})
		fresh.defaultsTo("lost")
		for i, text := range []string{"one", "two", "three"} {
			fresh.saveQuietly(uint64(6+i), text)
		}
		fresh.holds("three", "two", "lost", "without an ID")
	},
}

// ownershipContract calls isolate for a storage of each case's own.
func ownershipContract(t *testing.T, isolate func(name string) Config) {
	t.Helper()
	for name, test := range ownershipCases {
		t.Run(name, func(t *testing.T) {
			c := isolate(strings.ReplaceAll(name, ",", ""))
			c.Keep = 2
			test(t, newKeyed(t, c, Plain{}, "unused"))
		})
	}
}

func TestI22SnapshotsBelongToTheID(t *testing.T) {
	t.Parallel()
	ownershipContract(t, func(string) Config { return Config{Folder: t.TempDir()} })
}

func TestI22PlainSnapshotsBelongToTheIDToo(t *testing.T) {
	t.Parallel()
	plain := Plain{Folder: t.TempDir(), Keep: 1}
	r := keyed{must(New(Config{}, plain, "prod", nil)), t, ""}
	r.as("prod", Owner{}).save(1, "without an ID")
	r.as("prod", Owner{ID: blue}).save(1, "blue")
	prod := r.as("prod", Owner{ID: green, Others: []string{blue}})
	prod.save(1, "green 1")
	prod.save(2, "green 2")
	prod.holds("green 2", "without an ID")
	newKeyed(t, Config{Folder: t.TempDir(), Keep: 1}, plain, "old").as("old", Owner{ID: blue, FormerNames: []string{"prod"}, Others: []string{green}}).holds("blue", "without an ID")
}

func TestAnUnreadableFormerFolderStopsNoBackupAndIsNotTakenForEmpty(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 2}, Plain{}, "prod").as("prod", Owner{ID: blue})
	must(0, os.WriteFile(r.Location(), nil, 0o600)) // unlike a mode, this also stops root
	renamed := r.as("east", Owner{ID: blue, FormerNames: []string{"prod"}})
	_, listErr := renamed.List(t.Context())
	if _, err := renamed.Find(t.Context(), ""); listErr == nil || err == nil || errors.Is(err, ErrNotFound) {
		t.Errorf("the list gives %v, and the default %v", listErr, err)
	}
	renamed.schedulesFrom(time.Time{})
	if saved := renamed.save(2, "two"); len(saved.Warnings) != 1 || !strings.Contains(saved.Warnings[0], r.Location()) {
		t.Errorf("the warnings are %q", saved.Warnings)
	}
	renamed.holds("two")
}

func TestAFolderThatIsLinkedUnderTwoNamesCountsOnce(t *testing.T) {
	t.Parallel()
	r := newKeyed(t, Config{Folder: t.TempDir(), Keep: 3}, Plain{}, "prod").as("prod", Owner{ID: blue})
	r.save(1, "one")
	r.save(2, "two")
	renamed := r.as("east", Owner{ID: blue, FormerNames: []string{"prod"}})
	must(0, os.Symlink(r.Location(), renamed.Location()))
	renamed.save(3, "three")
	renamed.holds("three", "two", "one")
}
