package settings

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/talos-provision/provision/internal/input/yamlhint"
)

// keyPaths returns all keys below a part of the configuration, such as dhcp.subnets[].cidr.
func keyPaths(t reflect.Type, above string) (paths []string) {
	switch {
	case parsesText(t):
	case t.Kind() == reflect.Slice:
		return keyPaths(t.Elem(), above+"[]")
	case t.Kind() == reflect.Struct:
		for i, name := range keysOf(t) {
			key := strings.TrimPrefix(above+"."+name, ".")
			paths = append(append(paths, key), keyPaths(t.Field(i).Type, key)...)
		}
	}
	return paths
}

// invisibleIn returns an error if an invisible character makes the configuration invalid.
func invisibleIn(file string, text []byte) error {
	c := yamlhint.Invisible(text, func(variant []byte) []string {
		if _, err := new(File).decode(file, variant); err != nil {
			return strings.Split(err.Error(), "\n")
		}
		return nil
	})
	if c == nil {
		return nil
	}
	return fmt.Errorf("%s:%d:%d: %s; %s", file, c.Line, c.Column, c.Message, c.Hint)
}
