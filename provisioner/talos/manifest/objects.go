package manifest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"

	yaml3 "gopkg.in/yaml.v3"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kubejson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/talos-provision/provision/internal/input"
)

// Object is an object of a file.
type Object struct {
	*unstructured.Unstructured
	// Line is where its document begins.
	Line int
}

// Objects returns what kubectl would apply from a text of YAML documents or JSON objects, with the items of lists in their
// place. Where kubectl drops an object silently, it returns an error. It adds to total, which may be nil, and stops at
// the limits of the text's kind. The error is an *input.Error.
func Objects(text input.Text, total *input.Extent) ([]Object, error) {
	r := reader{name: text.Name, meter: text.Meter(total)}
	parts := yaml.NewYAMLReader(bufio.NewReader(bytes.NewReader(text.Data)))
	for before := 0; ; {
		part, err := parts.Read()
		if errors.Is(err, io.EOF) {
			return r.objects, nil
		} else if err != nil {
			return nil, r.mistake(badSeparator(text.Data), "has content after ---", "begin the document on the next line")
		}
		if err := r.readPart(part, before); err != nil {
			return nil, err
		}
		before += lines(part) + 1
	}
}

// NoObject is the error about a document that lacks what names an object.
func NoObject(file string, line int) error {
	return &input.Error{File: file, Line: line, Problem: "is not a Kubernetes object", Hint: "set apiVersion, kind and metadata.name", Cause: input.ErrSyntax}
}

type reader struct {
	name    string
	meter   *input.Meter
	objects []Object
}

func lines(text []byte) int { return bytes.Count(text, []byte("\n")) }

func (r *reader) mistake(line int, problem, hint string) error {
	return &input.Error{File: r.name, Line: line, Problem: problem, Hint: hint, Cause: input.ErrSyntax}
}

// badSeparator returns the first line that the library refuses as a separator.
func badSeparator(text []byte) (number int) {
	for line := range bytes.Lines(text) {
		number++
		rest, is := bytes.CutPrefix(line, []byte("---"))
		if rest = bytes.TrimSpace(rest); is && len(rest) > 0 && rest[0] != '#' {
			break
		}
	}
	return number
}

// readPart reads the text between two separators.
func (r *reader) readPart(part []byte, before int) error {
	if bytes.HasPrefix(part, []byte("---")) { // the library keeps a separator that nothing precedes
		_, part, _ = bytes.Cut(part, []byte("\n"))
		before++
	}
	if first, _ := cutJSON(part); first != nil {
		return r.readJSON(part, before)
	}
	root, err := r.meter.YAML(part, before)
	if root == nil {
		return err
	}
	if line := secondObject(root); line > 0 {
		return r.mistake(before+line, "has two objects in one document", "put --- between them")
	}
	return r.decode(part, before+root.Line)
}

// readJSON reads a stream of JSON objects. Comments may end it, because one object is YAML too.
func (r *reader) readJSON(stream []byte, before int) error {
	for {
		rest := bytes.TrimLeft(stream, " \t\n")
		before += lines(stream[:len(stream)-len(rest)])
		var object []byte
		if object, stream = cutJSON(rest); object == nil {
			root, err := r.meter.YAML(rest, before)
			if root != nil || errors.Is(err, input.ErrSyntax) {
				return r.mistake(before+1, "is not a valid JSON object", "fix it, or put --- before a YAML document")
			}
			return err
		}
		if err := r.meter.JSON(object, before); err != nil {
			return err
		}
		if err := r.decode(object, before+1); err != nil {
			return err
		}
		before += lines(object)
	}
}

// cutJSON returns the JSON object with which a text begins, or nil.
func cutJSON(text []byte) (object, rest []byte) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	if !yaml.IsJSONBuffer(text) || decoder.Decode(new(json.RawMessage)) != nil {
		return nil, text
	}
	return text[:decoder.InputOffset()], text[decoder.InputOffset():]
}

// secondObject returns the line of a second metadata key, as `cat *.yaml` leaves it, or 0. The decoder would keep only the last.
func secondObject(root *yaml3.Node) int {
	seen := false
	for i := 0; root.Kind == yaml3.MappingNode && i < len(root.Content); i += 2 {
		if key := root.Content[i]; key.Value == "metadata" && seen {
			return key.Line
		} else if key.Value == "metadata" {
			seen = true
		}
	}
	return 0
}

// decode adds the objects of one measured document, as StreamVisitor of k8s.io/cli-runtime does. The errors of the libraries
// are dropped, because they quote the document (I9).
func (r *reader) decode(document []byte, line int) error {
	var data json.RawMessage
	if yaml.NewYAMLOrJSONDecoder(bytes.NewReader(document), len(document)).Decode(&data) != nil {
		return r.mistake(line, "has a document that cannot be converted to JSON", "use only strings as keys, and no tags")
	}
	object := new(unstructured.Unstructured)
	if kubejson.Unmarshal(data, &object.Object) != nil {
		return NoObject(r.name, line)
	}
	r.add(object, line)
	return nil
}

// add flattens lists. The API returns the items of a typed list without their kind. A custom resource may have a field items.
func (r *reader) add(object *unstructured.Unstructured, line int) {
	kind, isList := strings.CutSuffix(object.GetKind(), "List")
	value, hasItems := object.Object["items"]
	items, isSlice := value.([]any)
	if !isList || !hasItems || !isSlice && value != nil {
		r.objects = append(r.objects, Object{object, line})
		return
	}
	for _, item := range items {
		fields, _ := item.(map[string]any)
		below := &unstructured.Unstructured{Object: fields}
		if below.GetKind() == "" && below.GetAPIVersion() == "" {
			below.SetKind(kind)
			below.SetAPIVersion(object.GetAPIVersion())
		}
		r.add(below, line)
	}
}
