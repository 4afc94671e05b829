package inventory

import (
	"maps"
	"path"
	"strings"
)

// values is the result of merging layers: the effective leaf for each field and label.
type values struct {
	slots              []*leaf // by slot; nil if it is not set
	labels, parameters *labels // nil if no file has any
	damaged            bool
	// dataLeaves are the fields data and dataFiles of all files, and data is the former merged.
	dataLeaves []*leaf
	data       Data
}

// labels are the keys of a free field in a file and in the folders above it. A file without any uses the same value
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
		merged.labels, merged.parameters = below.labels, below.parameters
		merged.damaged = merged.damaged || below.damaged
	}
	var own *labels
	for i := range l.leaves {
		leaf := &l.leaves[i]
		switch {
		case fields[leaf.slot].kind == free:
			if keys := merged.free(fields[leaf.slot].path); own == nil || *keys != own {
				own = (*keys).clone()
				*keys = own
			}
			own.set(leaf)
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

// free returns where the keys of a free field are kept.
func (v *values) free(path string) **labels {
	if path == parametersPath {
		return &v.parameters
	}
	return &v.labels
}

// freeField splits the path of a key that users choose.
func freeField(path string) (field, key string, found bool) {
	for _, field := range []string{labelsPath, parametersPath} {
		if key, found := strings.CutPrefix(path, field+"."); found {
			return field, key, true
		}
	}
	return "", "", false
}

// all returns nil if there is no key.
func (l *labels) all() map[string]string {
	if l == nil || len(l.texts) == 0 {
		return nil
	}
	return l.texts
}

func (l *labels) clone() *labels {
	if l == nil {
		return &labels{map[string]*leaf{}, map[string]string{}}
	}
	return &labels{maps.Clone(l.leaves), maps.Clone(l.texts)}
}

func (l *labels) set(to *leaf) {
	_, key, single := freeField(to.path)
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
	if strings.HasPrefix(parametersPath, path+".") {
		v.parameters = nil
	}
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
	if field, key, isFree := freeField(path); isFree {
		if keys := *v.free(field); keys != nil {
			return keys.leaves[key]
		}
		return nil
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
	n.Labels, n.Power.Parameters = v.labels.all(), v.parameters.all()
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
