package canonical

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	yamlv4 "go.yaml.in/yaml/v4"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/memo"
)

// decoded is a document of a config. It is shared, and never changes.
type decoded struct {
	kind, name string
	// typed is nil for an unknown kind.
	typed config.Document
	// unknown has the keys that typed lacks, or is nil.
	unknown *yaml.Node
	// normalized returns the keys of typed as Talos writes them, without the header.
	normalized func() *yaml.Node
}

// decodings has documents by their text, because the nodes of a cluster have most of them in common.
var decodings = memo.Table[*decoded]{Keep: 5 * time.Minute, Size: 512}

func decodeAll(documents []input.Document) (all []*decoded, err error) {
	for _, d := range documents {
		switch {
		case d.Err != nil:
			return nil, fmt.Errorf("line %d: it %s", d.Err.Line, d.Err.Problem)
		case d.Root.Kind != yaml.MappingNode:
			return nil, fmt.Errorf("line %d: it is not a mapping", d.Before+d.Root.Line)
		}
		all = append(all, decodeOnce(d.Text))
	}
	return all, nil
}

func decodeOnce(text []byte) *decoded {
	d, _ := decodings.Get(memo.KeyOf(text), func() (*decoded, error) { return decode(text), nil })
	return d
}

// Normalize returns a document as Talos writes it: without comments and aliases, and with each value in one spelling.
// ok is false if machinery does not know all of it.
func Normalize(document []byte) (text []byte, ok bool) {
	d := decodeOnce(document)
	if d.unknown != nil {
		return nil, false
	}
	text, err := marshal(d.typed)
	return text, err == nil
}

// decode is lenient, because a newer Talos has more keys, and the known ones must still be compared by meaning.
func decode(text []byte) *decoded {
	d := &decoded{kind: Legacy}
	d.normalized = sync.OnceValue(func() *yaml.Node { return withoutHeader(encode(d.typed)) })
	var err error
	if d.typed, err = load(text); err == nil {
		if named, hasName := d.typed.(config.NamedDocument); hasName {
			d.name = named.Name()
		}
		d.kind = d.typed.Kind()
		return d
	}
	root := parse(text) // its own, because a caller may change theirs
	if kind := textAt(root, "kind"); kind != "" {
		d.kind, d.name = kind, textAt(root, "name")
	}
	d.unknown = withoutHeader(root)
	if d.typed = emptyDocument(d.kind, textAt(root, "apiVersion")); d.typed == nil {
		return d
	}
	_, listing, onlyUnknown := strings.Cut(err.Error(), "unknown keys found during decoding:\n")
	if yamlv4.Unmarshal(text, d.typed) == nil && onlyUnknown {
		d.unknown = cmp.Or(parse([]byte(listing)), d.unknown)
	}
	return d
}

// load returns the only document of a text.
func load(text []byte) (config.Document, error) {
	provider, err := configloader.NewFromBytes(text)
	if err != nil {
		return nil, err
	}
	if documents := provider.Documents(); len(documents) == 1 {
		return documents[0], nil
	}
	return nil, errors.New("it is not one document")
}

// emptyDocument returns nil for an unknown kind. Machinery keeps its registry internal.
func emptyDocument(kind, apiVersion string) config.Document {
	if kind == Legacy {
		return &v1alpha1.Config{}
	}
	d, _ := load([]byte("apiVersion: " + strconv.Quote(apiVersion) + "\nkind: " + strconv.Quote(kind) + "\n"))
	return d
}

// encode returns a value of machinery as Talos writes it.
func encode(value any) *yaml.Node {
	data, err := marshal(value)
	if err != nil {
		panic(errIncomplete) // Of returns it
	}
	return parse(data)
}

func marshal(value any) ([]byte, error) {
	return encoder.NewEncoder(value, encoder.WithComments(encoder.CommentsDisabled)).Encode()
}

// parse returns the value of a text, or nil.
func parse(data []byte) *yaml.Node {
	var document yaml.Node
	if yaml.Unmarshal(data, &document) != nil || len(document.Content) == 0 {
		return nil
	}
	return document.Content[0]
}

func withoutHeader(root *yaml.Node) *yaml.Node { return without(root, "apiVersion", "kind", "name") }
