package machineconfig

import (
	"bytes"
	"errors"
	"fmt"

	"gopkg.in/yaml.v3"
)

// MergeKubeconfig adds the entries of a kubeconfig to another one. Entries with the same names are
// replaced, and the others stay. The current context becomes the added one. Errors contain nothing
// from either file (I9).
func MergeKubeconfig(existing, added []byte) ([]byte, error) {
	if len(bytes.TrimSpace(existing)) == 0 {
		return added, nil
	}
	base, err := parse(existing)
	if err != nil || base == nil {
		return nil, errors.New("it is not a valid kubeconfig: write to another file")
	}
	fresh, err := parse(added)
	if err != nil || fresh == nil {
		return nil, errors.New("the node returned an invalid kubeconfig: check the node's version")
	}
	for _, list := range []string{"clusters", "users", "contexts"} {
		from, into := Find(fresh, list), Find(base, list)
		switch {
		case from == nil || from.Kind != yaml.SequenceNode:
			return nil, fmt.Errorf("the kubeconfig from the node has no %s: check the node's version", list)
		case into == nil || into.Kind != yaml.SequenceNode:
			set(base, list, from)
		default:
			mergeNamed(into, from)
		}
	}
	if current := Find(fresh, "current-context"); current != nil {
		set(base, "current-context", current)
	}
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	const indent = 2
	encoder.SetIndent(indent)
	if err := encoder.Encode(base); err != nil {
		return nil, errors.New("it cannot be written as YAML: write to another file")
	}
	return out.Bytes(), nil
}

// mergeNamed adds the items of a list to another one, and replaces items with the same name.
func mergeNamed(into, from *yaml.Node) {
	for _, item := range from.Content {
		replaced := false
		for i, old := range into.Content {
			if Scalar(old, "name") == Scalar(item, "name") {
				into.Content[i], replaced = item, true
			}
		}
		if !replaced {
			into.Content = append(into.Content, item)
		}
	}
}

func set(mapping *yaml.Node, key string, value *yaml.Node) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			mapping.Content[i+1] = value
			return
		}
	}
	mapping.Content = append(mapping.Content, &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: key}, value)
}
