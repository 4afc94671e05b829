package canonical

import (
	"errors"
	"strings"

	coreconfig "github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// builder collects the documents of a form. Nothing that it reads may be changed.
type builder struct {
	cfg coreconfig.Provider
	// legacy is the v1alpha1 document. Neither it nor its sections machine and cluster are nil.
	legacy    *v1alpha1.Config
	hw        Hardware
	documents []*decoded
	// converted has the kinds that a section has replaced with their effective settings.
	converted map[string]bool
	form      Form
}

var errConflict = errors.New("two of its documents configure the same thing")

func newBuilder(parsed []input.Document, hw Hardware) (*builder, error) {
	documents, err := decodeAll(parsed)
	if err != nil {
		return nil, err
	}
	b := &builder{legacy: &v1alpha1.Config{}, hw: hw, documents: documents, converted: map[string]bool{Legacy: true}}
	typed, seen := []config.Document{b.legacy}, false
	for _, d := range documents {
		legacy, isLegacy := d.typed.(*v1alpha1.Config)
		switch {
		case isLegacy && seen:
			return nil, errConflict
		case isLegacy:
			*b.legacy, seen = *legacy, true
		case d.typed != nil:
			typed = append(typed, d.typed)
		}
	}
	if b.legacy.MachineConfig == nil {
		b.legacy.MachineConfig = &v1alpha1.MachineConfig{}
	}
	if b.legacy.ClusterConfig == nil {
		b.legacy.ClusterConfig = &v1alpha1.ClusterConfig{}
	}
	if b.cfg, err = container.New(typed...); err != nil {
		return nil, errConflict // machinery's error has the names
	}
	return b, nil
}

// convert declares that a section adds the effective settings of some kinds, so that their documents are left out.
func (b *builder) convert(kinds ...string) {
	for _, kind := range kinds {
		b.converted[kind] = true
	}
}

// add adds a document with some keys, as object takes them. A document that exists gets them merged in.
func (b *builder) add(kind, name string, keys ...any) { b.merge(kind, name, object(keys...)) }

// addSet is add for keys that are off or zero by default. It leaves those out, and adds no document without another.
func (b *builder) addSet(kind, name string, keys ...any) {
	if root := sparse(keys...); len(root.Content) > 0 {
		b.merge(kind, name, root)
	}
}

func (b *builder) merge(kind, name string, root *yaml.Node) {
	if i := b.form.index(kind, name); i >= 0 {
		b.form[i] = Document{Kind: kind, Name: name, Root: merged(b.form[i].Root, root)}
	} else {
		b.form = append(b.form, Document{Kind: kind, Name: name, Root: root})
	}
}

// keep adds a setting that has no document, at its dotted path in the legacy one.
func (b *builder) keep(path string, value any) {
	keys := strings.Split(path, ".")
	root := object(keys[len(keys)-1], value)
	for i := len(keys) - 2; i >= 0; i-- {
		root = object(keys[i], root)
	}
	b.merge(Legacy, "", root)
}

// addRemaining adds the documents that have only one form, and all that machinery does not know.
func (b *builder) addRemaining() {
	for _, d := range b.documents {
		switch {
		case d.typed == nil, b.converted[d.kind]:
		case b.form.index(d.kind, d.name) < 0:
			b.form = append(b.form, Document{d.kind, d.name, d.normalized(), d})
		default:
			b.merge(d.kind, d.name, d.normalized())
		}
		if d.unknown != nil {
			b.merge(d.kind, d.name, d.unknown)
		}
	}
}
