package compare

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

	"github.com/talos-provision/provision/provisioner/machineconfig"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// machinery keeps its registry internal, and its JSON schema lacks the deprecated fields.
//
//go:linkname registeredKinds github.com/siderolabs/talos/pkg/machinery/config/internal/registry.Kinds
func registeredKinds() []string

//go:linkname newRegistered github.com/siderolabs/talos/pkg/machinery/config/internal/registry.New
func newRegistered(kind, version string) (config.Document, error)

// machineryFields returns every field of every registered kind, also those in lists and maps.
func machineryFields(t *testing.T) (all []machineconfig.Place) {
	t.Helper()
	for _, kind := range registeredKinds() {
		d, err := newRegistered(kind, "v1alpha1")
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, fieldsOf(machineconfig.Place{Kind: kind}, reflect.TypeOf(d), nil)...)
	}
	return slices.DeleteFunc(all, func(p machineconfig.Place) bool {
		return len(p.Path) == 1 && (p.Path[0] == "apiVersion" || p.Path[0] == "kind")
	})
}

func fieldsOf(p machineconfig.Place, of reflect.Type, parents []reflect.Type) (all []machineconfig.Place) {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, of.Kind()) {
		of = of.Elem()
	}
	if of.Kind() != reflect.Struct || slices.Contains(parents, of) {
		return []machineconfig.Place{p}
	}
	for field := range of.Fields() {
		name, options, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		switch below := append(slices.Clone(parents), of); {
		case strings.Contains(options, "inline"):
			all = append(all, fieldsOf(p, field.Type, below)...)
		case name != "" && name != "-":
			all = append(all, fieldsOf(machineconfig.Place{Kind: p.Kind, Path: append(slices.Clone(p.Path), name)}, field.Type, below)...)
		}
	}
	if len(all) == 0 { // it has its own encoding
		return []machineconfig.Place{p}
	}
	return all
}

// effectsAt lists the rows that can decide about a field. ok is false unless one of them always holds.
func effectsAt(field machineconfig.Place) (effects []string, ok bool) {
	for _, r := range rulesOfKind()[field.Kind] {
		if r.written && r.Contains(field) {
			effects = append(effects, string(r.effect)+"?")
		}
	}
	ok = true
	if machineconfig.At(machineconfig.MainKind, "machine.registries.config").Contains(field) { // the keys of a map are not among the fields
		field.Path = slices.Insert(slices.Clone(field.Path), 3, "*")
	}
	for _, setting := range effective.Settings(effective.Place{Kind: field.Kind, Path: field.Path}) {
		more, always := effectsOfSetting(machineconfig.Place{Kind: setting.Kind, Path: setting.Path})
		effects, ok = append(effects, more...), ok && always
	}
	return slices.Compact(effects), ok
}

func effectsOfSetting(p machineconfig.Place) (effects []string, ok bool) {
	for _, r := range rulesOfKind()[p.Kind] {
		switch {
		case !r.Contains(p), r.written:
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
		name := strings.TrimPrefix(p.Kind+"."+strings.Join(p.Path, "."), machineconfig.MainKind+".")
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
			p := machineconfig.PlaceOf(key)
			if i := slices.IndexFunc(p.Path, func(name string) bool { return name == "extraArgs" || name == "extraConfig" || name == "config" }); i >= 0 {
				p.Path = p.Path[:i+1]
			}
			if !slices.ContainsFunc(fields, func(f machineconfig.Place) bool { return p.Contains(f) || isPEMPart(p) && f.Contains(p) }) {
				t.Errorf("machinery has no field %s", key)
			}
		}
	}
}

func TestEveryRowOfEffectsHasAnObserver(t *testing.T) {
	t.Parallel()
	for _, r := range effectTable {
		known := slices.ContainsFunc(observerChecks, func(o ObserverCheck) bool { return o.Observer == r.observer })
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
	for _, r := range rulesOfKind()[machineconfig.MainKind] {
		isKept := func(p effective.Place) bool { return p.Kind == machineconfig.MainKind }
		if !r.written && !slices.ContainsFunc(effective.Settings(effective.Place{Kind: machineconfig.MainKind, Path: r.Path}), isKept) {
			t.Errorf("the row of %v never holds, because the canonical form has that setting in a document", r.Path)
		}
	}
}

// isPEMPart is true for the keys of a certificate in v1alpha1, whose type has its own encoding.
func isPEMPart(p machineconfig.Place) bool {
	return p.Kind == machineconfig.MainKind && slices.Contains([]string{"crt", "key"}, p.Path[len(p.Path)-1])
}
