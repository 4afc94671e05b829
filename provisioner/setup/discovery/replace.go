package discovery

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/talos-provision/provision/internal/input"
)

// SetFields returns the change that gives fields to a file of the inventory in dir. It replaces the
// values that the file has for them, and leaves every other byte as it is. The file need not exist.
func SetFields(dir, file string, fields []Field) (Change, error) {
	path := filepath.Join(dir, filepath.FromSlash(file))
	before, err := input.Inventory.ReadBytes(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Change{}, err
	}
	after, err := setFields(input.Editable(before), fields)
	if err != nil {
		return Change{}, fmt.Errorf("change %s: %w; set %s manually", path, err, describe(fields))
	}
	return Change{File: file, Before: before, After: after}, nil
}

// With returns the change with more fields in its file, as SetFields gives them.
func (c Change) With(fields []Field) (Change, error) {
	after, err := setFields(c.After, fields)
	if err != nil {
		return c, fmt.Errorf("change %s: %w; set %s manually", c.File, err, describe(fields))
	}
	if c.After = after; c.IsNew() && slices.ContainsFunc(fields, func(f Field) bool { return f.Name == "ip" }) {
		c.After = bytes.Replace(after, []byte(waitsForIP), []byte(waitsForMark), 1)
	}
	return c, nil
}

func setFields(before []byte, fields []Field) ([]byte, error) {
	content := bytes.TrimPrefix(before, []byte("\ufeff")) // the parser's columns do not count this mark
	mark := before[:len(before)-len(content)]
	var missing []Field
	for _, f := range fields {
		replaced, found, err := replaceField(content, f)
		switch {
		case err != nil:
			return nil, err
		case found:
			content = replaced
		default:
			missing = append(missing, f)
		}
	}
	content, err := addFields(content, missing)
	return slices.Concat(mark, content), err
}

// replaceField replaces the value of a key that the file has. The parser does not say where a value
// ends, so this tries each end on the value's last line, until the file reads as it should.
func replaceField(content []byte, f Field) (replaced []byte, found bool, err error) {
	root, err := readMapping(content)
	if err != nil {
		return nil, false, err
	}
	title, name, within := strings.Cut(f.Name, ".")
	key, value := find(root, title)
	if within {
		key, value = find(value, name)
	}
	if key == nil {
		return nil, false, nil
	}
	e := editor{content: content}
	start := e.line(key.Line)
	for range key.Column - 1 {
		_, size := utf8.DecodeRune(content[start:])
		start += size
	}
	start += bytes.IndexByte(content[start:], ':') + 1
	for end := max(start, e.line(lastLine(value))); end <= e.line(lastLine(value)+1); end++ {
		replaced = slices.Concat(content[:start], []byte(" "+flow(f)), content[end:])
		if verify(content, replaced, []Field{f}) == nil {
			return replaced, true, nil
		}
	}
	return nil, true, fmt.Errorf("its value of %s uses YAML syntax that cannot be edited automatically", f.Name)
}
