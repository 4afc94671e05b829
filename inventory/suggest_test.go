package inventory_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func TestAWrongKeyLeadsToTheRightOneInAnySection(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]string{
		"nodeLabels: {a: b}":                "KubeNodeConfig",
		"node_taints: {a: b}":               "machine.nodeTaints",
		"role: worker":                      " labels.role?",
		"ipAddress: 10.0.0.1":               " ip?",
		"extensions: [a]":                   " schematic.customization.systemExtensions.officialExtensions",
		"bmc_address: 10.0.0.1":             " bmc.address?",
		"secretBundle: a":                   " secretsBundle?",
		"maxUnavailable: 2":                 " upgrade.maxUnavailable?",
		"maxUnavailabel: 2":                 " upgrade.maxUnavailable?",
		"bmc: {addresses: a}":               " bmc.address or addresses?",
		"upgrade: {talosVersion: v1.14.1}":  " talosVersion?",
		"upgrade: {cron: a}":                " upgrade.windows[].cron?",
		"upgrade: {timeout: 1m}":            " upgrade.checks[].timeout or upgrade.hooks[].timeout",
		"upgrade: {windows: [{corn: a}]}":   " upgrade.windows[].cron?",
		"bootstrap: [{manifest: a}]":        " bootstrap[].manifests?",
		"schematic: {extraKernelArgs: [a]}": " schematic.customization.extraKernelArgs?",
		"bond: {zzz: a}":                    " members, mode",
	} {
		_, found := load(t, tree(t, map[string]string{"c/n1.yaml": content}))
		if len(found) != 1 || found[0].Rule != inventory.RuleUnknownKey || !strings.Contains(found[0].Hint, want) {
			t.Errorf("%s: want %q, got\n%s", content, want, found)
		}
	}
}

func TestAnInvisibleCharacterIsNamedOnceAtItsPlace(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]struct{ place, code string }{
		"serial:\u00a0S1001\narch: amd64\n":                        {"c/n1.yaml:1:8", "U+00A0"},
		"\ufeff# a\u00a0comment\narch\u00a0: amd64\n":              {"c/n1.yaml:2:5", "U+00A0"},
		"labels:\n\u00a0\u00a0role: worker\n\u00a0\u00a0rack: a\n": {"c/n1.yaml:2:1", "U+00A0"},
		"labels: {room: ä\u00a0b}\nip: 10.0.0.1/24\u200b\n":        {"c/n1.yaml:2:16", "U+200B"},
		"arch: amd64\n\ufeffinstall: false\n":                      {"c/n1.yaml:2:1", "U+FEFF"},
		"arch: amd64\ninstall: false\x1b\n":                        {"c/n1.yaml:2:15", "U+001B"},
		"schematic: _image.yaml\n":                                 {"c/_image.yaml:1:15", "U+202F"},
	} {
		_, found := load(t, tree(t, map[string]string{"c/n1.yaml": content, "c/_image.yaml": "customization:\u202f{}\n"}))
		if len(found) != 1 || !strings.HasPrefix(found.String(), want.place+": error") || !strings.Contains(found[0].Message, want.code) {
			t.Errorf("%q: want %v, got\n%s", content, want, found)
		}
	}
}

func TestAnInvisibleCharacterNeitherHidesNorExplainsAnotherError(t *testing.T) {
	t.Parallel()
	for content, want := range map[string][]inventory.Rule{
		"labels: {room: a\u00a0b} # c\u200bd\n":  nil,
		"labels: {room: a\u00a0b}\nserail: S1\n": {inventory.RuleUnknownKey},
		"arch:\u00a0amd64\nserail: S1\n":         {inventory.RuleSyntax, inventory.RuleUnknownKey},
	} {
		_, found := load(t, tree(t, map[string]string{"c/n1.yaml": content}))
		if !slices.EqualFunc(found, want, func(f inventory.Finding, r inventory.Rule) bool { return f.Rule == r }) {
			t.Errorf("%q: want %v, got\n%s", content, want, found)
		}
	}
}
