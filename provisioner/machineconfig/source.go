package machineconfig

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
)

// Source reads the machine configs of nodes.
type Source struct {
	// Inventory is the folder of the inventory. Relative paths begin in the folder of the file that
	// contains them.
	Inventory string
	// Registry is where a generated config has its installer from, unless the node has installerRegistry. "" means the public Image Factory.
	Registry string

	static   bool      // patches that a command prints are left out
	noExec   bool      // no program is run
	installs bool      // the config gets the inventory's version of Kubernetes, whatever its files say
	leftOut  *leftOut  // set when a check does without the secrets that are not available
	trace    *trace    // set when many nodes are checked
	inputs   *inputs   // set when the files are kept for Config.BootedFrom
	base     Config    // set while the patches for this config are read
	Fence    *Fence    // set for an untrusted commit
	data     *nodeData // set while the files of a node are read
	given    *[]Patch  // set if they take the place of the node's patches
	filled   *[]Part   // the templates among those files
}

// Render returns the config of a node, ready to be sent. It is the config from Read with the inventory's version of
// Kubernetes, after the node's version of Talos has accepted it. ok is false for a node without a config. Other errors
// that Check reports do not matter here. For example, the health of a running cluster does not
// depend on an install disk in its configs.
//
// The error is a *Problem with the place of the error. Each call reads the files again. Compare
// Digest to see whether they have changed.
func (s Source) Render(n inventory.Node) (c Config, ok bool, err error) {
	s.installs = true
	c, parts, err := s.readKeeping(n)
	if err != nil || len(parts) == 0 {
		return Config{}, false, err
	}
	own := c.Check(n)
	ofVersions := slices.DeleteFunc(slices.Clone(own), func(f inventory.Finding) bool { return f.Rule != inventory.RuleConfigKube })
	for _, f := range append(c.refusals(n, parts, own), ofVersions...) {
		if f.Severity == inventory.Error {
			return Config{}, false, &Problem{Node: n.ID(), Finding: f, cause: errors.New(f.Message)}
		}
	}
	return c, true, nil
}

// Read returns the config of a node without validating it. It generates the config or reads its
// file, fills in templates, and applies the patches.
func (s Source) Read(n inventory.Node) (c Config, ok bool, err error) {
	c, parts, err := s.readKeeping(n)
	return c, len(parts) > 0 && err == nil, err
}

// IsControlPlane reports whether the config of a node makes it a control plane. A generated one follows the node's role, and so
// is not rendered for that. known is false if the node has no config that can be read.
func (s Source) IsControlPlane(n inventory.Node) (is, known bool) {
	if n.GeneratesConfig() && n.MachineType() != "" {
		return n.MachineType() == "controlplane", true
	}

	config, ok, _ := s.Read(n) // whoever needs the config reports the error

	return ok && config.ControlPlane(), ok
}

// Fingerprint returns a text that changes when an edit of the inventory or its files changes the config of a node. A
// command may print something new each time, so only its line counts. The text must not be logged.
func (s Source) Fingerprint(n inventory.Node) (string, error) {
	if secret.IsCommand(n.MachineConfig) {
		return n.MachineConfig, nil
	}
	s.static = true
	c, _, err := s.ReadParts(n)
	text := c.Digest()
	for _, r := range n.Patches() {
		if secret.IsCommand(r.Written) {
			text += "\n" + r.Written
		}
	}
	return text, err
}

// ReadParts returns the config with its files. A node without a config has none.
func (s Source) ReadParts(n inventory.Node) (c Config, parts []Part, err error) {
	var patches []patch
	var first Part
	if !n.GeneratesConfig() && n.MachineConfig == "" {
		return Config{}, nil, nil
	}
	s.filled = new([]Part)
	defer func() { err = s.withoutSecretData(err) }()
	data, err := s.readData(n)
	switch s.data = &data; {
	case err != nil:
	case n.GeneratesConfig():
		first = Part{field: "secretsBundle", File: InventoryPart}
		c, patches, err = s.generate(n)
	default:
		c, first, err = s.readWhole(n)
	}
	if err != nil {
		return Config{}, nil, err
	}
	s.base = c
	users, err := s.patches(n)
	if patches = slices.Concat(patches, users); err == nil && len(patches) > 0 {
		if c, err = c.patch(n, patches); err != nil {
			err = refuseUnfilled(n, first, err)
		}
	}
	if err == nil && n.GeneratesConfig() {
		c, err = s.withInstaller(n, c)
	}
	if err == nil && s.installs {
		c, err = c.withKubernetes(n.KubernetesVersion)
	}
	if err != nil {
		return Config{}, nil, err
	}
	parts = append(make([]Part, 0, 1+len(patches)), first)
	for _, p := range patches {
		parts = append(parts, p.Part)
	}
	c = c.madeOf(s, parts)
	c.text.inventory, c.text.fence = s.Inventory, s.Fence
	return c, parts, nil
}

// readWhole reads the config that machineConfig names.
func (s Source) readWhole(n inventory.Node) (Config, Part, error) {
	r := referenceOf(n, "machineConfig", n.MachineConfig)
	l, err := s.Locate(n, r)
	if err != nil {
		return Config{}, Part{}, err
	}
	p, err := s.content(n, "machineConfig", l)
	if err != nil {
		return Config{}, p, moveInto(s.fromInventory(r, l), err)
	}
	c, err := Parse(p.Data)
	if err == nil {
		return c, p, nil
	}
	if char := p.invisible(); char != nil {
		err = hinted{atLine{char.Line, char.Message}, char.Hint}
	}
	if err = p.syntaxProblem(n, inventory.RuleConfigSyntax, err); p.Refill == nil { // a rendered template has other lines
		err = moveInto(s.fromInventory(r, l), err)
	}
	return Config{}, p, err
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
// talosconfig. Locate also knows commands.
func (s Source) Path(n inventory.Node, field, written string) (string, error) {
	l, err := s.Locate(n, referenceOf(n, field, written))
	return l.String(), err
}

// content returns the text at a location for a node. A template is filled in.
func (s Source) content(n inventory.Node, field string, l Location) (Part, error) {
	p, err := s.load(n, field, l)
	if err != nil || !l.isTemplate(p.Data) {
		return p, err
	}
	return s.fillTemplate(n, p)
}

func (s Source) fillTemplate(n inventory.Node, p Part) (_ Part, err error) {
	if err := checkTemplate(p, *s.data); err != nil {
		return p, err
	}
	s.inputs.noteTemplate()
	file, text := p.File, p.Data
	p.Refill = func(d nodeData) ([]byte, error) { return s.trace.fill(file, text, forTemplate(n, text), d, s.base) }
	switch p.Data, err = s.data.fill(p.Refill); {
	case errors.Is(err, secret.ErrUnavailable):
		return p, problem(n, p.field, inventory.RuleConfigSecret, "", "%s needs the values of dataFiles: %w", p.File, err)
	case err != nil:
		return p, p.syntaxProblem(n, inventory.RuleConfigTemplate, err)
	case s.filled != nil:
		*s.filled = append(*s.filled, p)
	}
	rendered, err := input.Config.Decode(p.File, p.Data)
	if err != nil {
		return p, inputProblem(n, p.field, err)
	}
	return p, checkText(n, p.field, rendered)
}

// checkText is the first parser of each text, and so checks the limits too.
func checkText(n inventory.Node, field string, text input.Text) error {
	p := Part{field: field, File: text.Name, Data: text.Data}
	if _, err := withinLimits(n, p); err != nil {
		return err
	}
	if err := text.RefuseEncryptedValues(); err != nil {
		return inputProblem(n, field, err)
	}
	if field == "secretsBundle" { // no patch can replace its values, and a worker's config has only some
		return refuseUnfilled(n, p, nil)
	}
	return nil
}

// readFile returns the text of a file that is only looked at. One of sops stays encrypted.
func readFile(file string) ([]byte, error) {
	text, err := input.Config.Read(file)
	return text.Data, err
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
		return "create the file, or fix the path: a relative path is resolved from the file that contains it"
	}
	return "make the file readable by this user"
}
