package machineconfig

import (
	"bytes"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"gopkg.in/yaml.v3"
)

// itemKeys are the keys by which Talos merges the entries of machine.network.interfaces and of their VLANs. It appends to
// other lists.
var itemKeys = []string{"interface", "deviceSelector", "vlanId"}

// addition returns what a patch must add to a value to get a larger one, or nil. It is a guess, which mergesFrom checks.
func addition(before, after *yaml.Node) *yaml.Node {
	switch {
	case canonical(before) == canonical(after):
		return nil
	case before == nil || before.Kind != after.Kind || after.Kind == yaml.ScalarNode:
		return after
	}
	more := &yaml.Node{Kind: after.Kind}
	if after.Kind == yaml.MappingNode {
		for i := 0; i+1 < len(after.Content); i += 2 {
			key, value := after.Content[i].Value, after.Content[i+1]
			if !slices.Contains(itemKeys, key) {
				value = addition(find(before, key), value)
			}
			setValue(more, []string{key}, value)
		}
		return more
	}
	for i, item := range after.Content {
		if i < len(before.Content) {
			item = addition(before.Content[i], item)
		}
		if item != nil {
			more.Content = append(more.Content, item)
		}
	}
	return more
}

// mergesFrom reports whether Talos makes the value of an edit out of some patches at its place.
func (e edit) mergesFrom(parts ...*yaml.Node) bool {
	whole := e.merged(e.value)
	return whole != nil && bytes.Equal(whole, e.merged(parts...))
}

// merged returns a config with only these values at the place of an edit, or nil.
func (e edit) merged(values ...*yaml.Node) []byte {
	config := configpatcher.WithBytes([]byte("machine: {}\ncluster: {}\n"))
	for _, value := range values {
		if value == nil {
			continue
		}
		text, _ := tree(nil).with(e, value).encode("") // without a text, there is no patch
		patch, err := configpatcher.LoadPatch(text)
		if err != nil {
			return nil
		}
		if config, err = configpatcher.Apply(config, []configpatcher.Patch{patch}); err != nil {
			return nil
		}
	}
	data, _ := config.Bytes() // nil says it
	return data
}
