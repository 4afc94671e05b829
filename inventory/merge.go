package inventory

import (
	"maps"
	"path"
	"strings"
)

// values is the result of merging layers: the effective leaf for each field and label.
type values struct {
	slots   []*leaf // by slot; nil if it is not set
	labels  *labels // nil without labels
	damaged bool
	// dataLeaves are the fields data and dataFiles of all files, and data is the former merged.
	dataLeaves []*leaf
	data       Data
}

// labels are those of a file and of the folders above it. A file without labels uses the same value
// as its folder, because there may be many nodes and labels.
type labels struct {
	leaves map[string]*leaf  // by the label's key
	texts  map[string]string // the same as text, for nodes
}

// over merges a file with the values of the folders above it. Maps are merged, lists and scalars
// are replaced, and null removes a value. below does not change.
func (l *layer) over(below *values) *values {
	merged := &values{slots: make([]*leaf, len(fields)), damaged: l.damaged}
	if below != nil {
		copy(merged.slots, below.slots)
		merged.labels = below.labels
		merged.damaged = merged.damaged || below.damaged
	}
	own := false
	for i := range l.leaves {
		leaf := &l.leaves[i]
		switch {
		case fields[leaf.slot].kind == free:
			if !own {
				merged.labels, own = merged.labels.clone(), true
			}
			merged.labels.set(leaf)
		case leaf.null:
			merged.unset(leaf.path)
		default:
			merged.slots[leaf.slot] = leaf
		}
	}
	merged.extendPatches(l, below)
	merged.extendData(l, below)
	merged.replaceSchematicID(below)
	return merged
}

func (l *labels) clone() *labels {
	if l == nil {
		return &labels{map[string]*leaf{}, map[string]string{}}
	}
	return &labels{maps.Clone(l.leaves), maps.Clone(l.texts)}
}

func (l *labels) set(to *leaf) {
	key, single := strings.CutPrefix(to.path, labelsPath+".")
	switch {
	case !single: // "labels: null"
		clear(l.leaves)
		clear(l.texts)
	case to.null:
		delete(l.leaves, key)
		delete(l.texts, key)
	default:
		l.leaves[key], l.texts[key] = to, to.value.text
	}
}

// unset clears a field. For a section, it clears everything in it.
func (v *values) unset(path string) {
	for slot := range v.slots {
		if fields[slot].path == path || strings.HasPrefix(fields[slot].path, path+".") {
			v.slots[slot] = nil
		}
	}
}

// leaf returns the effective value of a field.
func (v *values) leaf(path string) *leaf {
	if v == nil {
		return nil
	}
	if key, isLabel := strings.CutPrefix(path, labelsPath+"."); isLabel {
		if v.labels == nil {
			return nil
		}
		return v.labels.leaves[key]
	}
	if key, isData := strings.CutPrefix(path, dataPath+"."); isData {
		return v.dataLeaf(key)
	}
	slot, known := slotOf[path]
	if !known {
		return nil
	}
	return v.slots[slot]
}

func (v *values) node(file string) Node {
	n := Node{Name: stem(file), Cluster: folder(file), File: file, Arch: "amd64", Data: v.data, values: v}
	for slot, leaf := range v.slots {
		if leaf != nil && fields[slot].set != nil {
			fields[slot].set(&n, leaf.value)
		}
	}
	for _, r := range n.Patches()[len(n.ConfigPatches):] {
		n.ExtraConfigPatches = append(n.ExtraConfigPatches, r.Written)
	}
	for _, r := range n.DataReferences() {
		n.DataFiles = append(n.DataFiles, r.Written)
	}
	if v.labels != nil && len(v.labels.texts) > 0 {
		n.Labels = v.labels.texts
	}
	return n
}

// stem returns the name of a file without its extension.
func stem(file string) string {
	base := path.Base(file)
	return strings.TrimSuffix(base, path.Ext(base))
}

// folder returns the first folder of a path, or "" for a file at the root.
func folder(file string) string {
	first, _, inside := strings.Cut(file, "/")
	if !inside {
		return ""
	}
	return first
}
