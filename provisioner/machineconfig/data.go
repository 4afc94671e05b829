package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

// dataSource is a source of a node's data that has been read. The part is empty for the inventory's own values.
type dataSource struct {
	Part
	values inventory.Data
	own    bool // the node's file has or names it
	// locked says why a check does without a file of sops. Its values are then still encrypted.
	locked error
}

// nodeData are the sources of a node's data, in the order in which they are merged.
type nodeData []dataSource

// plainData returns the values that stand in the inventory itself. Paths and commands get no others, so what they name is
// known before any file is read, and no secret reaches a message or the arguments of a program.
func plainData(n inventory.Node) (d nodeData) {
	for _, source := range n.DataSources() {
		d = append(d, dataSource{values: source.Values, own: source.Origin.File == n.File})
	}
	return d
}

// readData returns a node's data with that of its files.
func (s Source) readData(n inventory.Node) (nodeData, error) {
	d := plainData(n)
	for i, source := range n.DataSources() {
		if source.Written == "" {
			continue
		}
		err := s.readDataFile(n, source.Reference, &d[i])
		if p, isProblem := errors.AsType[*Problem](err); isProblem && source.Origin.File != "" { // several files may add to the list
			p.Finding.File, p.Finding.Line, p.Finding.Column = source.Origin.File, source.Origin.Line, source.Origin.Column
		}
		if err != nil && (d[i].locked == nil || !s.leftOut.skips(err)) {
			return nil, err
		}
	}
	return d, nil
}

var parsedData = memo.Table[inventory.Data]{Keep: 5 * time.Minute, Size: 256}

func (s Source) readDataFile(n inventory.Node, r inventory.Reference, into *dataSource) error {
	l, err := s.Locate(n, r)
	if err != nil {
		return err
	}
	into.Part, err = s.load(n, r.Field, l)
	if err == nil {
		err = requireContent(n, r, into.Part)
	}
	if errors.Is(err, secret.ErrUnavailable) { // sops leaves the keys readable
		encrypted, _ := readFile(l.Path)
		into.values, _ = inventory.ParseData(l.Path, encrypted)
		into.locked = errors.Unwrap(err)
	}
	if err != nil {
		return err
	}
	into.Protected = into.Protected || filepath.IsAbs(r.Written) // a file of this host is in no repository
	into.values, err = parsedData.Get(memo.KeyOf([]byte(l.Path), into.Data), func() (inventory.Data, error) {
		values, findings := inventory.ParseData(l.Path, into.Data)
		if len(findings) > 0 && into.Protected { // YAML may take the beginning of a value for a tag or an alias
			findings[0].Message = "it is not a valid data file"
		}
		if len(findings) > 0 {
			return nil, hinted{fmt.Errorf("%s:%d: %s", l.Path, findings[0].Line, findings[0].Message), findings[0].Hint}
		}
		return values, nil
	})
	if err != nil {
		return problem(n, r.Field, inventory.RuleConfigSyntax, hintOf(err), "%w", err)
	}
	return nil
}

// merged returns the values of some of the sources.
func (d nodeData) merged(takes func(dataSource) bool) inventory.Data {
	values := inventory.Data{}
	for _, source := range d {
		if takes(source) {
			values = inventory.MergeData(values, source.values)
		}
	}
	return values
}

// fill calls a template with the data. Without the key of a file, it fills the template with and without the encrypted
// values. If that makes a difference, the template needs the file.
func (d nodeData) fill(template func(nodeData) ([]byte, error)) ([]byte, error) {
	isLocked := func(source dataSource) bool { return source.locked != nil }
	text, err := template(d)
	if i := slices.IndexFunc(d, isLocked); i >= 0 {
		other, errOther := template(slices.DeleteFunc(slices.Clone(d), isLocked))
		if !bytes.Equal(text, other) || fmt.Sprint(err) != fmt.Sprint(errOther) {
			return nil, d[i].locked
		}
	}
	return text, err
}

// standIns replace the secret values of each type. The two sets have nothing in common, so that a function hardly gives the
// same for both. The texts are valid base64.
var standIns = [...]struct {
	text   string
	number int
	flag   bool
}{{"c3RhbmQtaW4x", 1, true}, {"T1RIRVIgU1RBTkRJTg==", 7654, false}}

// standingIn returns the data with one set of standIns in place of the values of some sources.
func (d nodeData) standingIn(set int, isSecret []bool) nodeData {
	var replace func(any) any
	replace = func(v any) any {
		switch v := v.(type) {
		case inventory.Data:
			other := maps.Clone(v)
			for key := range other {
				other[key] = replace(v[key])
			}
			return other
		case []any:
			other := make([]any, 0, len(v))
			for _, item := range v {
				other = append(other, replace(item))
			}
			return other
		case nil:
			return nil
		case bool:
			return standIns[set].flag
		case int:
			return standIns[set].number
		case float64:
			return float64(standIns[set].number)
		}
		return standIns[set].text
	}
	other := slices.Clone(d)
	for i := range other {
		if isSecret[i] {
			other[i].values, _ = replace(other[i].values).(inventory.Data)
		}
	}
	return other
}
