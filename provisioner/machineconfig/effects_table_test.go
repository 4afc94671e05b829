package machineconfig

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	_ "unsafe" // for go:linkname

	"github.com/google/go-cmp/cmp"
	"github.com/siderolabs/talos/pkg/machinery/config/config"

	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// machinery keeps its registry internal, and its JSON schema lacks the deprecated fields.
//
//go:linkname registeredKinds github.com/siderolabs/talos/pkg/machinery/config/internal/registry.Kinds
func registeredKinds() []string

//go:linkname newRegistered github.com/siderolabs/talos/pkg/machinery/config/internal/registry.New
func newRegistered(kind, version string) (config.Document, error)

// machineryFields returns every field of every registered kind, also those in lists and maps.
func machineryFields(t *testing.T) (all []place) {
	t.Helper()
	for _, kind := range registeredKinds() {
		d, err := newRegistered(kind, "v1alpha1")
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, fieldsOf(place{kind: kind}, reflect.TypeOf(d), nil)...)
	}
	return slices.DeleteFunc(all, func(p place) bool { return len(p.path) == 1 && (p.path[0] == "apiVersion" || p.path[0] == "kind") })
}

func fieldsOf(p place, of reflect.Type, parents []reflect.Type) (all []place) {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, of.Kind()) {
		of = of.Elem()
	}
	if of.Kind() != reflect.Struct || slices.Contains(parents, of) {
		return []place{p}
	}
	for field := range of.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		switch below := append(slices.Clone(parents), of); {
		case strings.Contains(options, "inline"):
			all = append(all, fieldsOf(p, field.Type, below)...)
		case name != "" && name != "-":
			all = append(all, fieldsOf(place{p.kind, append(slices.Clone(p.path), name)}, field.Type, below)...)
		}
	}
	if len(all) == 0 { // it has its own encoding
		return []place{p}
	}
	return all
}

// effectsAt lists the rows that can decide about a field. ok is false unless one of them always holds.
func effectsAt(field place) (effects []string, ok bool) {
	for _, r := range rulesOfKind()[field.kind] {
		if r.written && r.contains(field) {
			effects = append(effects, string(r.effect)+"?")
		}
	}
	ok = true
	if at(mainKind, "machine.registries.config").contains(field) { // the keys of a map are not among the fields
		field.path = slices.Insert(slices.Clone(field.path), 3, "*")
	}
	for _, setting := range effective.Settings(effective.Place{Kind: field.kind, Path: field.path}) {
		more, always := effectsOfSetting(place{setting.Kind, setting.Path})
		effects, ok = append(effects, more...), ok && always
	}
	return slices.Compact(effects), ok
}

func effectsOfSetting(p place) (effects []string, ok bool) {
	for _, r := range rulesOfKind()[p.kind] {
		switch {
		case !r.contains(p), r.written:
		case r.breaks != nil:
			effects = append(effects, "breaks:"+r.breaks.name+"?")
		case ok:
		case r.when != nil:
			effects = append(effects, string(r.effect)+"?")
		default:
			effects, ok = append(effects, string(r.effect)), true
		}
	}
	return effects, ok
}

// A row for a whole document would cover a new field too, so the fields are pinned. "?" marks a row with a condition.
func TestEveryFieldOfMachineryHasAReviewedEffect(t *testing.T) {
	t.Parallel()
	const file = "testdata/effects.txt"
	var got strings.Builder
	for _, p := range machineryFields(t) {
		name := strings.TrimPrefix(p.kind+"."+strings.Join(p.path, "."), mainKind+".")
		effects, ok := effectsAt(p)
		if !ok {
			t.Errorf("%s has no row in effectTable", name)
		}
		fmt.Fprintln(&got, name, strings.Join(effects, " "))
	}
	if os.Getenv("UPDATE") != "" && !t.Failed() {
		if err := os.WriteFile(file, []byte(got.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if diff := cmp.Diff(string(want), got.String()); err != nil || diff != "" {
		t.Errorf("find out what reads these fields in Talos, correct effectTable, and run this test with UPDATE=1 (%v):\n%s", err, diff)
	}
}

func TestEveryRowOfEffectsNamesFieldsAndASource(t *testing.T) {
	t.Parallel()
	fields := machineryFields(t)
	for _, r := range effectTable {
		if r.source == "" || (r.effect == "") == (r.breaks == nil) || r.breaks != nil && r.when == nil {
			t.Errorf("the row of %s needs a source, and either an effect or a breakage with a condition", r.keys)
		}
		for key := range strings.FieldsSeq(r.keys) {
			p := placeOf(key)
			if i := slices.IndexFunc(p.path, func(name string) bool { return name == "extraArgs" || name == "extraConfig" || name == "config" }); i >= 0 {
				p.path = p.path[:i+1]
			}
			if !slices.ContainsFunc(fields, func(f place) bool { return p.contains(f) || isPEMPart(p) && f.contains(p) }) {
				t.Errorf("machinery has no field %s", key)
			}
		}
	}
}

func TestEveryRowOfEffectsHasAnObserver(t *testing.T) {
	t.Parallel()
	for _, r := range effectTable {
		known := slices.ContainsFunc(observerChecks, func(o observerCheck) bool { return o.observer == r.observer })
		if known != (r.breaks == nil) {
			t.Errorf("the row of %s has the observer %q: name what a rollout checks for it, or NotVerified", r.keys, r.observer)
		}
		if r.quick && r.effect == EffectReboot {
			t.Errorf("the row of %s is quick, but needs a reboot", r.keys)
		}
	}
}

func TestNoRowOfEffectsIsForAKeyThatHasADocument(t *testing.T) {
	t.Parallel()
	for _, r := range rulesOfKind()[mainKind] {
		isKept := func(p effective.Place) bool { return p.Kind == mainKind }
		if !r.written && !slices.ContainsFunc(effective.Settings(effective.Place{Kind: mainKind, Path: r.path}), isKept) {
			t.Errorf("the row of %v never holds, because the canonical form has that setting in a document", r.path)
		}
	}
}

// isPEMPart is true for the keys of a certificate in v1alpha1, whose type has its own encoding.
func isPEMPart(p place) bool {
	return p.kind == mainKind && slices.Contains([]string{"crt", "key"}, p.path[len(p.path)-1])
}
