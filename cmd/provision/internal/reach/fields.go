package reach

import (
	"path/filepath"
	"strings"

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

// fields lists all of them. A test fails for a field of the inventory that is neither here nor known
// to be harmless.
var fields = []field{
	{"bmc.caFile", file, func(n node) []value { return plain(n.BMC.CAFile) }},
	{"bmc.passwordCommand", program, func(n node) []value { return command(n.BMC.PasswordCommand) }},
	{"bmc.passwordEnv", variable, func(n node) []value { return plain(n.BMC.PasswordEnv) }},
	{"bmc.passwordFile", file, func(n node) []value { return plain(n.BMC.PasswordFile) }},
	{"configPatches", file, func(n node) []value { return n.configFiles("configPatches", n.ConfigPatches...) }},
	{"machineConfig", file, func(n node) []value { return n.configFiles("machineConfig", n.MachineConfig) }},
	{"talosconfig", file, func(n node) []value { return n.configFiles("talosconfig", n.Talosconfig) }},
	{"upgrade.checks.program", program, checks(func(_ node, c maintenance.Check) []value { return command(c.Program) })},
	{"upgrade.checks.prometheus.caFile", file, checks(func(n node, c maintenance.Check) []value { return n.policyFile(c.Prometheus.CAFile) })},
	{"upgrade.checks.prometheus.tokenEnv", variable, checks(func(_ node, c maintenance.Check) []value { return plain(c.Prometheus.TokenEnv) })},
	{"upgrade.checks.prometheus.tokenFile", file, checks(func(n node, c maintenance.Check) []value { return n.policyFile(c.Prometheus.TokenFile) })},
	{"upgrade.hooks.after.jobFile", job, hooks(func(n node, h maintenance.Hook) []value { return n.policyFile(h.After.JobFile) })},
	{"upgrade.hooks.after.program", program, hooks(func(_ node, h maintenance.Hook) []value { return command(h.After.Program) })},
	{"upgrade.hooks.before.jobFile", job, hooks(func(n node, h maintenance.Hook) []value { return n.policyFile(h.Before.JobFile) })},
	{"upgrade.hooks.before.program", program, hooks(func(_ node, h maintenance.Hook) []value { return command(h.Before.Program) })},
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
	folder string
}

// value is one thing that a field names.
type value struct {
	written string   // for messages; a program has no arguments here, because they may be secret (I9)
	words   []string // a program with its arguments, or else one name or path
	// relative means that the path begins in the folder of an inventory file, so that it may be a
	// file of the repository.
	relative bool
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

func command(argv []string) []value {
	if len(argv) == 0 {
		return nil
	}
	return []value{{written: argv[0], words: argv}}
}

func (n node) configFiles(field string, paths ...string) (values []value) {
	for _, written := range paths {
		if written != "" {
			path, err := machineconfig.Source{Inventory: n.folder}.Path(*n.Node, field, written)
			values = append(values, value{written: written, words: []string{path}, relative: !filepath.IsAbs(written), err: err})
		}
	}
	return values
}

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
