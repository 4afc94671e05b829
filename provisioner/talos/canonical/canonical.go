// Package canonical computes the effective settings of a machine config, so that two configs can be compared by
// meaning. Each setting has one place, that of the documents of Talos 1.15, and includes defaults and implied values.
// What has no document stays in a document of the kind Legacy.
//
// The values come from machinery's accessors, which merge both forms as Talos does. A Form contains secrets. No error
// and no String of this package does (I9).
package canonical

import (
	"errors"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
)

// Legacy is the kind of the document with machine and cluster.
const Legacy = "v1alpha1"

// Document has the effective settings of a kind and name. Root is a mapping without apiVersion, kind and name. It may be
// shared with other forms, and must not be changed. A feature that is disabled has no document.
type Document struct {
	Kind, Name string
	Root       *yaml.Node

	// source is set if Root has the keys as they are written, and so may spell a default out.
	source *decoded
}

// Form is the canonical form of a config.
type Form []Document

// Find returns the root of a document, or nil.
func (f Form) Find(kind, name string) *yaml.Node {
	if i := f.index(kind, name); i >= 0 {
		return f[i].Root
	}
	return nil
}

// With returns a copy with another value in a document that the form has. A nil value removes the key, and the mapping
// around it if that is left empty.
func (f Form) With(p Place, value *yaml.Node) Form {
	i := f.index(p.Kind, p.Name)
	if i < 0 {
		return f
	}
	root := with(f[i].Root, p.Path, value)
	if top := lookUp(root, p.Path[0]); isMapping(top) && len(top.Content) == 0 {
		root = without(root, p.Path[0])
	}
	changed := slices.Clone(f)
	changed[i].Root = root
	return changed
}

func (f Form) index(kind, name string) int {
	return slices.IndexFunc(f, func(d Document) bool { return d.Kind == kind && d.Name == name })
}

var errIncomplete = errors.New("it has an incomplete document or an empty list item")

// Of returns the canonical form of a config. Keys and kinds that machinery does not know are kept as they are written.
func Of(config []byte, hw Hardware) (Form, error) {
	return OfDocuments(slices.Collect(input.Documents(config)), hw)
}

// OfDocuments is like Of, for a config that has been parsed.
func OfDocuments(config []input.Document, hw Hardware) (form Form, err error) {
	defer func() {
		if recover() != nil { // the accessors assume a validated config, and the value of their panic may quote it
			form, err = nil, errIncomplete
		}
	}()
	b, err := newBuilder(config, hw)
	if err != nil {
		return nil, err
	}
	for _, build := range sections() {
		build(b)
	}
	b.addRemaining()
	return b.form, nil
}

// sections build the settings that have two forms, or only the legacy one.
func sections() []func(*builder) {
	return []func(*builder){
		(*builder).machine, (*builder).cluster, (*builder).kernel, (*builder).runtime, (*builder).registries, (*builder).encryption,
		(*builder).hostname, (*builder).resolver, (*builder).timeSync, (*builder).kubeSpan, (*builder).discovery,
		(*builder).links, (*builder).install, (*builder).volumes, (*builder).workloadResources,
		(*builder).kubernetes, (*builder).node, (*builder).kubelet, (*builder).controlPlane, (*builder).etcd,
	}
}
