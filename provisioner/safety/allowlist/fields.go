package allowlist

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// field is a field of the inventory that can name something of the host.
type field struct {
	path string
	kind kind
	// values returns what a node names in the field. A file has the path that its reader opens.
	values func(node) []value
}

const sopsField = "sops"

// fields lists all of them. A test fails for a field of the inventory that is neither here nor known
// to be harmless.
var fields = []field{
	{"bmc.address", host, bmcHost},
	{"bmc.caFile", file, func(n node) []value { return plain(n.BMC.CAFile) }},
	{"bmc.passwordCommand", program, func(n node) []value { return command(n.BMC.PasswordCommand) }},
	{"bmc.passwordEnv", variable, func(n node) []value { return plain(n.BMC.PasswordEnv) }},
	{passwordField, file, node.hostPassword},
	{"bootstrap.manifests", file, located(false, manifests)},
	{"bootstrap.manifests.exec", program, located(true, manifests)},
	{"bootstrap.program", program, bootstrapPrograms},
	{"configPatches", file, located(false, inventory.Node.Patches)},
	{"configPatches.exec", program, located(true, inventory.Node.Patches)},
	{"installerRegistry", registry, func(n node) []value { return plain(n.InstallerRegistry) }},
	{"dataFiles", file, located(false, inventory.Node.DataReferences)},
	{"machineConfig", file, located(false, machineConfig)},
	{"machineConfig.exec", program, located(true, machineConfig)},
	{"secretsBundle", file, located(false, secretsBundle)},
	{"secretsBundle.exec", program, located(true, secretsBundle)},
	{"talosconfig", file, located(false, talosconfig)},
	{"talosconfig.exec", program, located(true, talosconfig)},
	{"upgrade.checks.program", program, checks(func(_ node, c maintenance.Check) []value { return command(c.Program) })},
	{"upgrade.checks.prometheus.caFile", file, checks(func(n node, c maintenance.Check) []value { return n.policyFile(c.Prometheus.CAFile) })},
	{"upgrade.checks.prometheus.tokenEnv", variable, checks(func(_ node, c maintenance.Check) []value { return plain(c.Prometheus.TokenEnv) })},
	{"upgrade.checks.prometheus.tokenFile", file, checks(func(n node, c maintenance.Check) []value { return n.policyFile(c.Prometheus.TokenFile) })},
	{"upgrade.checks.prometheus.url", server, checks(func(_ node, c maintenance.Check) []value { return plain(string(c.Prometheus.URL)) })},
	{"upgrade.hooks.after.jobFile", job, hooks(func(n node, h maintenance.Hook) []value { return n.policyFile(h.After.JobFile) })},
	{"upgrade.hooks.after.program", program, hooks(func(_ node, h maintenance.Hook) []value { return command(h.After.Program) })},
	{"upgrade.hooks.before.jobFile", job, hooks(func(n node, h maintenance.Hook) []value { return n.policyFile(h.Before.JobFile) })},
	{"upgrade.hooks.before.program", program, hooks(func(_ node, h maintenance.Hook) []value { return command(h.Before.Program) })},
	{sopsField, key, node.encryptedFiles},
}

// origin returns the place of a field. The section upgrade is one value, and has one place.
func (f field) origin(n node) inventory.Origin {
	if strings.HasPrefix(f.path, "upgrade.") {
		return n.Origin("upgrade")
	}
	return n.Origin(f.path)
}

// node is a node with the folder of its inventory.
type node struct {
	*inventory.Node
	folder, repository string
	encrypted          map[string]bool // by path, for all nodes
	// passwordCommitted means that bmc.passwordFile is a file of the repository.
	passwordCommitted bool
}

// value is one thing that a field names.
type value struct {
	written string   // for messages; a program has no arguments here, because they may be secret (I9)
	words   []string // a program with its arguments, or else one name or path
	// relative means that the path begins in the folder of an inventory file, so that it may be a
	// file of the repository.
	relative bool
	// dir is the working directory of a program. Empty means that of this process.
	dir string
	// origin is its place, if that is not the place of its field.
	origin inventory.Origin
	// err says why a path is not known. It is refused, because a template that ran out of time here
	// may be filled in later.
	err error
}

func plain(text string) []value {
	if text == "" {
		return nil
	}
	return []value{{written: text, words: []string{text}}}
}

// bmcHost takes the host from the BMC's key, which has it in its canonical form.
func bmcHost(n node) []value {
	name, _, _ := strings.Cut(n.BMC.Key(), " ")
	return plain(name)
}

func command(argv []string) []value {
	if len(argv) == 0 {
		return nil
	}
	return []value{{written: argv[0], words: argv}}
}

// references returns what a node names in a field.
type references func(inventory.Node) []inventory.Reference

var (
	machineConfig = single("machineConfig", func(n inventory.Node) string { return n.MachineConfig })
	secretsBundle = single("secretsBundle", func(n inventory.Node) string { return n.SecretsBundle })
	talosconfig   = single("talosconfig", func(n inventory.Node) string { return n.Talosconfig })
)

func single(field string, of func(inventory.Node) string) references {
	return func(n inventory.Node) []inventory.Reference {
		if of(n) == "" {
			return nil
		}
		return []inventory.Reference{{Field: field, Written: of(n), Origin: n.Origin(field)}}
	}
}

// located returns the commands among some references, or else the paths.
func located(commands bool, of references) func(node) []value {
	return func(n node) (values []value) {
		for _, r := range of(*n.Node) {
			if secret.IsCommand(r.Written) != commands {
				continue
			}
			l, err := machineconfig.Source{Inventory: n.folder}.Locate(*n.Node, r)
			if errors.Is(err, machineconfig.ErrNoRole) { // nothing reads it until a commit gives the role
				continue
			}
			v := value{written: r.Written, words: []string{l.Path}, relative: !filepath.IsAbs(r.Written), origin: r.Origin, err: err}
			if l.Command != nil {
				v.written, v.words, v.dir = l.Command[0], l.Command, l.Path
			}
			values = append(values, v)
		}
		return values
	}
}

// encryptedFiles returns the repository's own files that sops would decrypt. Files of the host were
// allowed by their paths, and are not read here.
func (n node) encryptedFiles() (values []value) {
	if n.passwordCommitted {
		values = append(values, value{written: n.BMC.PasswordFile, words: []string{anything}, origin: n.Origin(passwordField)})
	}
	source := machineconfig.Source{Inventory: n.folder}
	for _, r := range slices.Concat(n.Patches(), n.DataReferences(), manifests(*n.Node), machineConfig(*n.Node), secretsBundle(*n.Node), talosconfig(*n.Node)) {
		if l, err := source.Locate(*n.Node, r); err != nil || l.Command != nil || !within(n.repository, l.Path) {
			continue
		}
		files, _ := source.Expand(*n.Node, r) // after an error, the check of the config reads none of them
		for _, l := range files {
			if _, known := n.encrypted[l.Path]; !known {
				n.encrypted[l.Path] = isEncrypted(l.Path)
			}
			if n.encrypted[l.Path] {
				values = append(values, value{written: filepath.Base(l.Path), words: []string{anything}, origin: r.Origin})
			}
		}
	}
	return values
}

func isEncrypted(path string) bool { return input.Encrypted(contentOf(path)) }

func (n node) policyFile(written string) []value {
	if written == "" || filepath.IsAbs(written) {
		return plain(written)
	}
	path := filepath.Join(n.folder, filepath.Dir(n.Origin("upgrade").File), written)
	return []value{{written: written, words: []string{path}, relative: true}}
}

func checks(of func(node, maintenance.Check) []value) func(node) []value {
	return each(func(p *maintenance.Policy) []maintenance.Check { return p.Checks }, of)
}

func hooks(of func(node, maintenance.Hook) []value) func(node) []value {
	return each(func(p *maintenance.Policy) []maintenance.Hook { return p.Hooks }, of)
}

func each[T any](list func(*maintenance.Policy) []T, of func(node, T) []value) func(node) []value {
	return func(n node) (values []value) {
		if n.Upgrade == nil {
			return nil
		}
		for _, item := range list(n.Upgrade) {
			values = append(values, of(n, item)...)
		}
		return values
	}
}
