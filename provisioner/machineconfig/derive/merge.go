package derive

import (
	"bytes"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// addition returns what a patch must add to a value to get a larger one, or nil. It is a guess, which mergesFrom checks.
func addition(before, after *yaml.Node) *yaml.Node {
	switch {
	case machineconfig.Canonical(before) == machineconfig.Canonical(after):
		return nil
	case before == nil || before.Kind != after.Kind || after.Kind == yaml.ScalarNode:
		return after
	}
	more := &yaml.Node{Kind: after.Kind}
	if after.Kind == yaml.MappingNode {
		for i := 0; i+1 < len(after.Content); i += 2 {
			key, value := after.Content[i].Value, after.Content[i+1]
			if !slices.Contains(machineconfig.ItemKeys, key) {
				value = addition(machineconfig.Find(before, key), value)
			}
			machineconfig.SetValue(more, []string{key}, value)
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
func mergesFrom(e machineconfig.Edit, parts ...*yaml.Node) bool {
	whole := merged(e, e.Value)
	return whole != nil && bytes.Equal(whole, merged(e, parts...))
}

// merged returns a config with only these values at the place of an edit, or nil.
func merged(e machineconfig.Edit, values ...*yaml.Node) []byte {
	config := configpatcher.WithBytes([]byte("machine: {}\ncluster: {}\n"))
	for _, value := range values {
		if value == nil {
			continue
		}
		text, _ := machineconfig.Tree(nil).With(e, value).Encode("") // without a text, there is no patch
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
