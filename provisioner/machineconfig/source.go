package machineconfig

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// Source reads the machine configs of nodes.
type Source struct {
	// Inventory is the folder of the inventory. Relative paths begin in the folder of the file that
	// contains them.
	Inventory string

	trace  *trace  // set when many nodes are checked
	inputs *inputs // set when the files are kept for Config.BootedFrom
	base   Config  // set while the patches for this config are read
}

// Render returns the config of a node, ready to be sent. It is the config from Read after the
// node's version of Talos has accepted it. ok is false for a node without machineConfig. Errors
// that Check reports do not matter here. For example, the health of a running cluster does not
// depend on an install disk in its configs.
//
// The error is a *Problem with the place of the error. Each call reads the files again. Compare
// Digest to see whether they have changed.
func (s Source) Render(n inventory.Node) (c Config, ok bool, err error) {
	c, parts, err := s.readKeeping(n)
	if err != nil || len(parts) == 0 {
		return Config{}, false, err
	}
	for _, f := range c.byTalos(n, parts, c.Check(n)) {
		if f.Severity == inventory.Error {
			return Config{}, false, &Problem{Node: n.ID(), Finding: f, cause: errors.New(f.Message)}
		}
	}
	return c, true, nil
}

// Read returns the config of a node without validating it. It reads the file, fills in the template
// if the name ends in .tmpl, and applies the patches.
func (s Source) Read(n inventory.Node) (c Config, ok bool, err error) {
	c, parts, err := s.read(n)
	return c, len(parts) > 0 && err == nil, err
}

// read returns the config with its files. A node without machineConfig has none.
func (s Source) read(n inventory.Node) (c Config, parts []part, err error) {
	if n.MachineConfig == "" {
		return Config{}, nil, nil
	}
	file, err := s.Path(n, "machineConfig", n.MachineConfig)
	if err != nil {
		return Config{}, nil, err
	}
	data, err := s.content(n, "machineConfig", file)
	if err != nil {
		return Config{}, nil, err
	}
	if c, err = Parse(data); err != nil {
		return Config{}, nil, problem(n, "machineConfig", inventory.RuleConfigSyntax, "", "%s: %w", filePlace(file, err), bare(err))
	}
	parts = []part{{"machineConfig", file, data}}
	s.base = c
	patches, err := s.patches(n)
	if err == nil && len(patches) > 0 {
		c, err = c.patch(n, patches)
	}
	if err != nil {
		return Config{}, nil, err
	}
	for _, p := range patches {
		parts = append(parts, p.part)
	}
	return c, parts, nil
}

// Talosconfig returns the path of the talosconfig for the node's cluster. ok is false for a node
// without one. The file is not read.
func (s Source) Talosconfig(n inventory.Node) (path string, ok bool, err error) {
	if n.Talosconfig == "" {
		return "", false, nil
	}
	path, err = s.Path(n, "talosconfig", n.Talosconfig)
	return path, err == nil, err
}

// Path returns the file that a node means by a path in its field machineConfig, configPatches or
// talosconfig. It does not depend on the card that boots, so the file that was checked is the one
// that is read.
func (s Source) Path(n inventory.Node, field, written string) (string, error) {
	name := written
	if strings.Contains(written, "{{") {
		filled, err := fill(field, []byte(written), n.BootedFrom(""), Config{})
		if err != nil {
			return "", problem(n, field, inventory.RuleConfigTemplate, hintOf(err), "the path: %w", bare(err))
		}
		name = string(filled)
	}
	if filepath.IsAbs(name) {
		return filepath.Clean(name), nil
	}
	return filepath.Join(s.Inventory, filepath.Dir(filepath.FromSlash(n.Origin(field).File)), filepath.FromSlash(name)), nil
}

// content returns the content of a file for a node.
func (s Source) content(n inventory.Node, field, file string) ([]byte, error) {
	data, err := s.readPlain(n, field, file)
	if err != nil || filepath.Ext(file) != ".tmpl" {
		return data, err
	}
	filled, err := s.trace.fill(file, data, forTemplate(n, data), s.base)
	if err != nil {
		return nil, problem(n, field, inventory.RuleConfigTemplate, hintOf(err), "%s: %w", filePlace(file, err), bare(err))
	}
	return filled, encryptedFile(n, field, file, filled)
}

// readPlain reads a file that a field names. It must not be encrypted.
func (s Source) readPlain(n inventory.Node, field, file string) ([]byte, error) {
	data, err := s.inputs.readFile(file)
	s.trace.read(file, data, err)
	if err != nil {
		return nil, problem(n, field, inventory.RuleConfigFile, unreadHint(err), "%w", err)
	}
	return data, encryptedFile(n, field, file, data)
}

func encryptedFile(n inventory.Node, field, file string, data []byte) error {
	if err := refuseEncrypted(file, data); err != nil {
		return problem(n, field, inventory.RuleConfigSecret, hintOf(err), "%w", err)
	}
	return nil
}

// readFile reads a regular file. Its errors contain the name.
func readFile(file string) ([]byte, error) {
	info, err := os.Stat(file)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read %s: %w", file, withoutPath(err))
	case !info.Mode().IsRegular(): // opening a named pipe would block
		return nil, hinted{fmt.Errorf("read %s: it is not a regular file", file), "give the path of the file itself"}
	case info.Size() > maxConfig:
		return nil, hinted{fmt.Errorf("read %s: it has %d bytes, and Talos takes %d: this is no machine config", file, info.Size(), maxConfig), "give the path of a smaller file"}
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", file, withoutPath(err))
	}
	return data, nil
}

func withoutPath(err error) error {
	var pathError *fs.PathError
	if errors.As(err, &pathError) {
		return pathError.Err
	}
	return err
}

// unreadHint says what to do about a file that could not be read.
func unreadHint(err error) string {
	switch hint := hintOf(err); {
	case hint != "":
		return hint
	case errors.Is(err, fs.ErrNotExist):
		return "write the file, or correct the path: relative ones begin in the folder of the file that states them"
	}
	return "make it a file that this user may read"
}
