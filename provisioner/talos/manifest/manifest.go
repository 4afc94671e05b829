// Package manifest reads Kubernetes manifests: files as kubectl does, and inline manifests as Talos does, with the mistakes
// that keep their objects from being created. A manifest may have secrets, so no mistake quotes it (I9).
package manifest

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// Mistake is what is wrong with one YAML document of a manifest.
type Mistake struct {
	// Text names the document by its number.
	Text string
	// Unparsable means that Talos creates no object of the whole manifest. Otherwise Kubernetes rejects this one.
	Unparsable bool
	// Sum is the hash of the document. It recognizes the mistake after other documents have changed.
	Sum [sha256.Size]byte
}

// Parses reports whether Talos can read a manifest.
func Parses(text string) bool {
	return !slices.ContainsFunc(Check(text), func(m Mistake) bool { return m.Unparsable })
}

// Check returns at most one mistake for each document.
func Check(text string) (mistakes []Mistake) {
	reader := yaml.NewYAMLReader(bufio.NewReader(strings.NewReader(text)))
	for number := 1; ; number++ {
		document, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return mistakes
		} else if err != nil {
			return append(mistakes, Mistake{fmt.Sprintf("document %d ends with an invalid separator", number), true, sha256.Sum256([]byte(text))})
		}
		document = bytes.TrimSpace(document)
		objects, err := parse(document)
		unparsable := err != nil
		for i := 0; i < len(objects) && err == nil; i++ {
			err = checkMetadata(objects[i])
		}
		if err != nil {
			mistakes = append(mistakes, Mistake{fmt.Sprintf("document %d %v", number, err), unparsable, sha256.Sum256(document)})
		}
	}
}

var lineInError = regexp.MustCompile(`^yaml: (line \d+):`)

// parse follows SetYAML in Talos' adapters/k8s/manifest.go. It drops the errors of the libraries, which quote the document.
func parse(document []byte) (objects []*unstructured.Unstructured, _ error) {
	data, err := yaml.ToJSON(document)
	if err != nil {
		if line := lineInError.FindStringSubmatch(err.Error()); line != nil {
			return nil, errors.New("is not valid YAML near its " + line[1])
		}
		return nil, errors.New("is not valid YAML")
	}
	if slices.Contains([]string{"", "null", "{}"}, string(data)) {
		return nil, nil
	}
	object := new(unstructured.Unstructured)
	if bytes.HasPrefix(document, []byte("{")) && !json.Valid(document) {
		return nil, errors.New(`begins with "{", so Talos reads it as JSON, which it is not`)
	}
	if object.UnmarshalJSON(data) != nil {
		return nil, errors.New("is not a Kubernetes object with a kind")
	}
	if !object.IsList() {
		return append(objects, object), nil
	}
	if object.EachListItem(func(item runtime.Object) error {
		objects = append(objects, item.(*unstructured.Unstructured)) //nolint:forcetypeassert // it makes no other type
		return nil
	}) != nil {
		return nil, errors.New("is a list with an item that is not an object")
	}
	return objects, nil
}

// templates has the metadata of pod templates by API group. A custom resource may mean something else by these keys.
var templates = map[string][]string{
	"apps":  {"spec.template.metadata"},
	"batch": {"spec.template.metadata", "spec.jobTemplate.metadata", "spec.jobTemplate.spec.template.metadata"},
}

func checkMetadata(object *unstructured.Unstructured) error {
	for _, metadata := range append([]string{"metadata"}, templates[object.GroupVersionKind().Group]...) {
		for _, path := range []string{metadata + ".labels", metadata + ".annotations"} {
			value, _, _ := unstructured.NestedFieldNoCopy(object.Object, strings.Split(path, ".")...) // nil if it is missing
			if !isStringMap(value) {
				return fmt.Errorf("has %s that are not a map of strings", path)
			}
		}
	}
	return nil
}

// isStringMap accepts null as Kubernetes does. YAML reads {key=value} as a key without a value.
func isStringMap(value any) bool {
	entries, isMap := value.(map[string]any)
	for key, entry := range entries {
		if _, isString := entry.(string); !isString && entry != nil || strings.Contains(key, "=") {
			return false
		}
	}
	return isMap || value == nil
}
