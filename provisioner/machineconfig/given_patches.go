package machineconfig

import (
	"slices"

	"github.com/talos-provision/provision/inventory"
)

// Patch is a patch as a node reads it, for a program that edits patches.
type Patch struct {
	Reference inventory.Reference
	Location  Location
	// Text is decrypted, and Filled is the same with a template filled in. Both are SECRET.
	Text, Filled []byte
	Template     bool
	// Protected means that it was decrypted, that a command has printed it, or that git ignores it.
	Protected bool
}

// Patches returns the patches of a node whose config is generated, in their order.
func (s Source) Patches(n inventory.Node) (all []Patch, err error) {
	s.filled = new([]Part)
	defer func() { err = s.withoutSecretData(err) }()
	data, err := s.readData(n)
	if s.data = &data; err == nil {
		s.base, _, err = s.generate(n)
	}
	if err != nil {
		return nil, err
	}
	onHost := &copies{source: s, node: n}
	for _, r := range n.Patches() {
		locations, err := s.Expand(n, r)
		if err != nil {
			return nil, err
		}
		for _, l := range locations {
			filled, err := s.listedPatch(n, r, l, onHost)
			written := filled
			if err == nil && filled.isTemplate() {
				written, err = s.load(n, r.Field, l)
			}
			if err != nil {
				return nil, err
			}
			all = append(all, Patch{r, l, written.Data, filled.Data, filled.isTemplate(), filled.Protected})
		}
	}
	return all, nil
}

// PreviewPatches is Preview for a node that had these patches instead of its own. Their Filled is not read.
func (s Source) PreviewPatches(n inventory.Node, patches []Patch) (Config, inventory.Findings, error) {
	s.given = new(slices.Clone(patches))
	c, parts, err := s.ReadParts(n)
	if err != nil || len(parts) == 0 {
		return Config{}, nil, err
	}
	return c, c.previewed(n, parts), nil
}

func (s Source) givenPatches(n inventory.Node) (patches []patch, err error) {
	used := &allowance{}
	for _, given := range *s.given {
		p := Part{field: given.Reference.Field, File: given.Location.String(), Data: given.Text, Protected: given.Protected}
		if given.Template {
			if p, err = s.fillTemplate(n, p); err != nil {
				return nil, err
			}
		}
		if isEmpty(p.Data) {
			continue
		}
		next, err := s.parsePatch(n, given.Reference, given.Location, p, used)
		if err != nil {
			return nil, err
		}
		patches = append(patches, next)
	}
	return patches, nil
}
