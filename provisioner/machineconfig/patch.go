package machineconfig

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/config/configpatcher"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

// patch is a strategic patch or a JSON patch (RFC 6902), as talosctl accepts them.
type patch struct {
	Part
	steps    []configpatcher.Patch
	measured bool   // the config is checked against the limits after each step
	base     Config // the config before any patch
}

// patches reads the patches of a node in their order.
func (s Source) patches(n inventory.Node) ([]patch, error) {
	if s.given != nil {
		return s.givenPatches(n)
	}
	var patches []patch
	onHost, used := &copies{source: s, node: n}, &allowance{}
	for _, r := range n.Patches() {
		if s.static && secret.IsCommand(r.Written) {
			continue
		}
		more, err := s.patchesOf(n, r, onHost, used)
		if p, isProblem := errors.AsType[*Problem](err); isProblem && !p.located && r.Origin.File != "" { // several files may add to the list
			p.Finding.File, p.Finding.Line, p.Finding.Column = r.Origin.File, r.Origin.Line, r.Origin.Column
		}
		if err != nil {
			return nil, err
		}
		patches = append(patches, more...)
	}
	return patches, nil
}

func (s Source) patchesOf(n inventory.Node, r inventory.Reference, onHost *copies, used *allowance) ([]patch, error) {
	locations, err := s.Expand(n, r)
	if err != nil {
		return nil, err
	}
	patches := make([]patch, 0, len(locations))
	for _, l := range locations {
		p, err := s.listedPatch(n, r, l, onHost)
		switch {
		case s.leftOut.skips(err), err == nil && isEmpty(p.Data):
			continue
		case err != nil:
			return nil, moveInto(s.fromInventory(r, l), err)
		}
		next, err := s.parsePatch(n, r, l, p, used)
		if err != nil {
			return nil, err
		}
		patches = append(patches, next)
	}
	return patches, nil
}

func (s Source) parsePatch(n inventory.Node, r inventory.Reference, l Location, p Part, used *allowance) (patch, error) {
	if err := used.take(n, p); err != nil {
		return patch{}, err
	}
	p.relative = s.fromInventory(r, l)
	p.Protected = p.Protected || filepath.IsAbs(r.Written) // a file of this host is in no repository
	loaded, err := loadPatch(p.Data)
	if err != nil {
		if c := p.invisible(); c != nil {
			o := Origin{p, Entry{Line: c.Line, Node: &yaml.Node{Column: c.Column}}}
			return patch{}, o.problem(n, c.Hint, "%s%s", o.where(), c.Message)
		}
		o, hint := p.unreadable(err)
		return patch{}, refuseUnfilled(n, p, o.problem(n, cmp.Or(hint, patchHint(err)), "%s is not a valid machine config patch: %w", p.name(), Redacted(err, p)))
	}
	next, err := used.steps(n, p, loaded)
	next.base = s.base
	return next, err
}

// patch applies patches to the known kinds of documents. Documents of a newer Talos do not change.
func (c Config) patch(n inventory.Node, patches []patch) (Config, error) {
	inputs := append(make([][]byte, 0, 2+2*len(patches)), []byte(n.ID()), []byte(c.Digest())) // an error is about one node
	for _, p := range patches {
		inputs = append(inputs, []byte(p.relative), p.Data)
	}
	return made.Get(memo.KeyOf(inputs...), func() (Config, error) { return c.applyPatches(n, patches) })
}

func (c Config) applyPatches(n inventory.Node, patches []patch) (Config, error) {
	documents, err := DocumentsOf(c.Data())
	if err != nil {
		return Config{}, err
	}
	var known, foreign []Document
	for _, d := range documents {
		if IsKnown(d.Kind) {
			known = append(known, d)
		} else {
			foreign = append(foreign, d)
		}
	}
	// Each node decodes the config anew, because the library's clone shares values with its original, such as the endpoint.
	patched := configpatcher.WithBytes(join(known))
	for _, p := range patches {
		if patched, err = p.applyKeepingDisk(n, patched); err != nil {
			return Config{}, err
		}
	}
	data, err := patched.Bytes()
	if err != nil {
		return Config{}, patches[len(patches)-1].refuse(n, err)
	}
	if len(foreign) > 0 {
		data = slices.Concat(bytes.TrimRight(data, "\n"), []byte("\n---\n"), join(foreign))
	}
	return Parse(data)
}

// applyKeepingDisk is apply for a patch that may set other fields of an UnattendedInstallConfig than its disk selector.
// Talos replaces the selector even with an empty one, and then rejects the config. With machine.install, the disk stays.
func (p patch) applyKeepingDisk(n inventory.Node, before configpatcher.Input) (configpatcher.Input, error) {
	if !bytes.Contains(p.Data, []byte(UnattendedKind)) {
		return p.apply(n, before)
	}
	selector, _ := readDiskSelector(before)
	after, err := p.apply(n, before)
	if err != nil {
		return nil, err
	}
	if left, installs := readDiskSelector(after); !installs || !left.IsZero() || selector.IsZero() {
		return after, nil
	}
	if _, deletes := p.first(func(e Entry) bool { return e.Kind == UnattendedKind && e.Node.Value == "$patch" }); deletes {
		return after, nil
	}
	document := runtime.NewUnattendedInstallConfigV1Alpha1()
	document.ProvisioningSpec.DiskSelector.Match = selector
	restoring, err := container.New(document)
	if err != nil {
		return nil, err
	}
	return configpatcher.Apply(after, []configpatcher.Patch{configpatcher.NewStrategicMergePatch(restoring)})
}

func readDiskSelector(in configpatcher.Input) (_ cel.Expression, hasDocument bool) {
	provider, err := in.Config()
	if err != nil || provider.UnattendedInstallConfig() == nil {
		return cel.Expression{}, false
	}
	return provider.UnattendedInstallConfig().VolumeSelector(), true
}

// failedDelete matches the library's error about a key that `$patch: delete` does not find. It has keys only.
var failedDelete = regexp.MustCompile(`failed to delete path '(.*)': lookup failed$`)

// refuse explains an error of the library about the patch.
func (p patch) refuse(n inventory.Node, err error) error {
	if m := failedDelete.FindStringSubmatch(err.Error()); m != nil {
		o, found := p.first(func(e Entry) bool { return e.IsKey && strings.Join(e.Path, ".") == m[1] })
		if !found { // it is an item of a list
			o = p.subjectOf(m[1])
			o.Place = Place{}
		}
		return o.problem(n, p.deletionHint(o), "%s deletes %s, which the machine config of %s does not have", p.name(), m[1], n.ID())
	}
	return refuseUnfilled(n, p.Part, p.subjectOf(err.Error()).problem(n, patchHint(err), "%s cannot be applied to the machine config: %w", p.name(), Redacted(err, p.Part)))
}

func join(documents []Document) []byte {
	parts := make([][]byte, 0, len(documents))
	for _, d := range documents {
		parts = append(parts, append(bytes.TrimRight(bytes.Clone(d.Content), "\n"), '\n'))
	}
	return bytes.Join(parts, []byte("---\n"))
}

func isUnknownKind(err error) bool { return strings.Contains(err.Error(), "not registered") }

func patchHint(err error) string {
	if isUnknownKind(err) {
		return "fix the kind; this version of provision supports kinds up to Talos 1." + strconv.Itoa(NewestKnown) + ", so add a newer document to the node with talosctl, or to a machineConfig file: it is kept in both cases"
	}
	return "test it with talosctl machineconfig patch"
}

// Redacted removes the values from an error of the library. It contains an unknown key with
// everything below it. about are the files from which the library may have it.
func Redacted(err error, about ...Part) error {
	message := err.Error()
	if _, listing, unknown := strings.Cut(message, unknownKeys); unknown {
		return fmt.Errorf("unknown keys: %s", strings.Join(keyPaths(listing, about...), ", "))
	}
	if m := wrongType.FindStringSubmatch(message); m != nil {
		return fmt.Errorf("the value in line %s has the wrong type", m[1])
	}
	return errors.New(withoutValues(message))
}

const unknownKeys = "unknown keys found during decoding:\n"

var wrongType = regexp.MustCompile(`line (\d+): cannot (?:unmarshal|construct)`)

// keyPaths returns the dotted paths of the keys in a YAML text, without values, and without the keys that one of the files hides.
func keyPaths(listing string, about ...Part) []string {
	var root yaml.Node
	if err := yaml.Unmarshal([]byte(listing), &root); err != nil || len(root.Content) == 0 {
		return []string{"…"}
	}
	var paths []string
	var walk func(node *yaml.Node, path string)
	walk = func(node *yaml.Node, path string) {
		switch {
		case node.Kind == yaml.MappingNode && len(node.Content) > 0:
			for i := 0; i+1 < len(node.Content); i += 2 {
				key := node.Content[i].Value
				if slices.ContainsFunc(about, func(p Part) bool { return p.hidesKey(key) }) {
					key = HiddenName
				}
				walk(node.Content[i+1], strings.TrimPrefix(path+"."+key, "."))
			}
		case node.Kind == yaml.SequenceNode && len(node.Content) > 0:
			for _, item := range node.Content {
				walk(item, path+"[]")
			}
		default:
			paths = append(paths, path)
		}
	}
	walk(root.Content[0], "")
	return paths
}
