// Package allowlist has the rule for what a commit that is not verified may name: a program, a Job, a
// variable or a file outside of the repository only if provision.yaml allows it. Otherwise everybody
// who may push could use the secrets of the controller's host. provision.yaml may also limit the servers that get them.
package allowlist

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// Allowed lists by field what commits may name in it. It is by field, because a file that may be read
// as a machine config must not be sent to a server as a token.
type Allowed map[string][]string

// anything allows every value of a field.
const anything = "*"

// kind is what the values of a field name.
type kind struct {
	name, example string
	// path means that values are files. harmlessInside means that the repository's own need no permission.
	path, harmlessInside bool
	// destination means that values get a secret. Without entries all are allowed. Entries limit verified commits too,
	// because a typo is signed like everything else.
	destination bool
}

var (
	program  = kind{name: "the program", example: "the whole command line"}
	variable = kind{name: "the host's variable", example: "NAME"}
	file     = kind{name: "the host's file", example: "its absolute path", path: true, harmlessInside: true}
	// A file of sops says itself which server has its key, and this host's keys open the files of others too.
	key = kind{name: "the host's keys for", example: `"*"`}
	// A Job can read every Secret of its cluster, so it matters who wrote its manifest.
	job = kind{name: "the Job", example: "its absolute path", path: true}
	// An installer runs as root on the node, and an upgrade trusts its name for the version and the schematic.
	registry = kind{name: "the registry", example: "HOST"}

	host   = kind{name: "the host", example: "a network or a host", destination: true}
	server = kind{name: "the server", example: "its URL", destination: true}
)

// Check returns an error for an entry that can allow nothing. It begins with the entry's field.
func (a Allowed) Check() error {
	for _, path := range slices.Sorted(maps.Keys(a)) {
		i := slices.IndexFunc(fields, func(f field) bool { return f.path == path })
		if i < 0 {
			paths := make([]string, 0, len(fields))
			for _, f := range fields {
				paths = append(paths, f.path)
			}
			return input.KeyErrorf(path, " is not a field that needs to be allowed: use one of %s", strings.Join(paths, ", "))
		}
		for n, entry := range a[path] {
			if fields[i].kind.path && entry != anything && !filepath.IsAbs(entry) && !fields[i].kind.takesDigest(entry) {
				return input.KeyErrorf(path, " has %q: use the absolute path of a file or a directory", entry)
			}
			if fields[i].kind == host && !isHostOrNetwork(entry) {
				return input.KeyErrorf(path, " has %q: use a network such as 10.0.9.0/24, an IP address or a host name", entry)
			}
			if fields[i].kind == server && entry != anything && new(maintenance.Address).UnmarshalText([]byte(entry)) != nil {
				// The entry is not quoted, because it may have a password (I9).
				return input.KeyErrorf(path, " has an invalid entry %d: use the check's URL without credentials, such as https://prometheus.example.com", n+1)
			}
		}
	}
	return nil
}

// Refusals returns an error for everything that the nodes name and that is not allowed. It reads no
// file of the host. The inventory is in folder, which is in the checkout repository. A checkout has no symbolic
// link that leads out of it, so paths can be compared as text.
func (a Allowed) Refusals(remedy Remedy, repository, folder string, nodes []inventory.Node) inventory.Findings {
	return a.refusals(remedy, fields, repository, folder, nodes)
}

// misdirected is Refusals for a verified commit. It only judges where secrets are sent.
func (a Allowed) misdirected(remedy Remedy, nodes []inventory.Node) inventory.Findings {
	return a.refusals(remedy, slices.DeleteFunc(slices.Clone(fields), func(f field) bool { return !f.kind.destination }), "", "", nodes)
}

func (a Allowed) refusals(remedy Remedy, fields []field, repository, folder string, nodes []inventory.Node) inventory.Findings {
	var findings inventory.Findings
	reported := map[inventory.Finding]bool{} // many nodes share one default
	a.eachRefused(fields, repository, folder, nodes, func(f field, n node, v value) {
		if refusal := f.refusal(remedy, n, v); !reported[refusal] {
			reported[refusal], findings = true, append(findings, refusal)
		}
	})
	return findings
}

func (a Allowed) eachRefused(fields []field, repository, folder string, nodes []inventory.Node, visit func(field, node, value)) {
	encrypted, passwords := map[string]bool{}, map[string]bool{}
	for i := range nodes {
		n := node{Node: &nodes[i], folder: folder, repository: repository, encrypted: encrypted}
		file := n.BMC.PasswordFile
		if _, known := passwords[file]; !known {
			passwords[file] = a.CommittedPassword(repository, folder, file) != ""
		}
		n.passwordCommitted = passwords[file]
		for _, f := range fields {
			for _, v := range f.values(n) {
				if !f.kind.permits(v, repository, a[f.path]) {
					visit(f, n, v)
				}
			}
		}
	}
}

// permits is the rule. entries are what provision.yaml allows in the value's field.
func (k kind) permits(v value, repository string, entries []string) bool {
	switch {
	case v.err != nil:
		return false
	case slices.Contains(entries, anything), k.harmlessInside && v.relative && within(repository, v.words[0]), k.destination && len(entries) == 0:
		return true
	case k == program && code(v.words, v.dir, repository) != "":
		return false
	case k == host:
		return slices.ContainsFunc(entries, func(entry string) bool { return covers(entry, v.words[0]) })
	case k.path:
		return slices.ContainsFunc(entries, func(entry string) bool {
			return within(entry, v.words[0]) || k.takesDigest(entry) && entry == k.entry(v, repository, "")
		})
	}
	return slices.ContainsFunc(entries, func(line string) bool {
		unquoted, _ := secret.Words(line)
		return slices.Equal(strings.Fields(line), v.words) || slices.Equal(unquoted, v.words)
	})
}

// takesDigest reports whether an entry allows a file of the repository by its content.
func (k kind) takesDigest(entry string) bool {
	return k.path && !k.harmlessInside && digestEntry.MatchString(entry)
}

// isHostOrNetwork is false for a URL, and for a host with a port.
func isHostOrNetwork(entry string) bool {
	_, errNetwork := netip.ParsePrefix(entry)
	_, errAddress := netip.ParseAddr(entry)
	return errNetwork == nil || errAddress == nil || !strings.ContainsAny(entry, "/:")
}

// covers reports whether an entry is a host, or a network that has it. A name is not resolved, so it is in no network.
func covers(entry, host string) bool {
	address, err := netip.ParseAddr(host)
	if err != nil {
		return strings.EqualFold(entry, host)
	}
	network, _ := netip.ParsePrefix(entry) // an invalid one contains nothing
	single, _ := netip.ParseAddr(entry)
	return single == address || network.Contains(address)
}

// within reports whether a path is that of a file or folder, or is below the folder. After a symbolic
// link, ".." leads elsewhere than the text says, so only leading ones are followed.
func within(folder, path string) bool {
	if path != filepath.Clean(path) && slices.Contains(strings.Split(path, "/"), "..") {
		return false
	}
	path, err := filepath.Abs(path)
	if err != nil {
		return false
	}
	below, err := filepath.Rel(folder, path)
	return err == nil && filepath.IsLocal(below)
}

func (f field) refusal(remedy Remedy, n node, v value) inventory.Finding {
	if problem, ok := errors.AsType[*machineconfig.Problem](v.err); ok {
		return problem.Finding
	}
	o := cmp.Or(v.origin, f.origin(n))
	refusal := inventory.Finding{
		Severity: inventory.Error, Rule: inventory.RuleNotAllowed, File: o.File, Line: o.Line, Column: o.Column, Field: f.path,
		Message: fmt.Sprintf("%s names %s %q, and the commit is not verified", f.path, f.kind.name, f.shown(v)),
		Hint:    remedy.advise(f, f.kind.example),
	}
	switch entry := f.kind.entry(v, n.repository, ""); {
	case f.kind.takesDigest(entry):
		refusal.Hint = remedy.advise(f, entry)
	case f.kind.path && v.relative && !within(n.repository, v.words[0]):
		refusal.Hint = "move it into the repository, or name it by its absolute path and add that to `" + f.path + "` under serve.git.allow in " + remedy.file()
	case f.kind.path, f.kind == key:
	case entry == f.shown(v):
		refusal.Hint = remedy.advise(f, strconv.Quote(entry))
	}
	if f.kind == program && code(v.words, v.dir, n.repository) != "" {
		refusal.Message = fmt.Sprintf("%s names the program %q, which would run a file from the commit, and the commit is not verified", f.path, v.written)
		refusal.Hint = "set serve.git.verifyKeys in " + remedy.file() + ", or install the script on this host and allow it by its absolute path"
	}
	if f.kind.destination {
		refusal.Message = fmt.Sprintf("%s names %s %q, which serve.git.allow does not list", f.path, f.kind.name, v.written)
		refusal.Hint = "fix it, or add " + remedy.place(f, f.kind.example)
	}
	return refusal
}
