package patches

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// extractions returns the values that go to another place than the section around them. Each is optional: if it does not
// move, it shares the fate of that section.
func extractions() []Conflict {
	ipv4, ipv6 := canonical.MaskSizeFlags()
	anonymous := canonical.Flag{Name: "anonymous-auth", Kind: "KubeAuthenticationConfig", Path: []string{"configuration", "anonymous", "enabled"}, Tag: "!!bool"}
	return slices.Concat(
		[]Conflict{{Key: "cluster.network.cni.urls", Kind: "KubeExternalManifestConfig", Moves: move("", downloads())}},
		flagRows("cluster.controllerManager", false, ipv4, ipv6), // a worker validates its pod subnets against the sizes
		flagRows("cluster.apiServer", true, anonymous),
		flagRows("cluster.proxy", true, canonical.ProxyFlags()...),
	)
}

func flagRows(section string, controlPlane bool, flags ...canonical.Flag) []Conflict {
	rows := make([]Conflict, 0, len(flags))
	for _, flag := range flags {
		var how Conversion
		if !flag.IsText() {
			how.rewrite = removeQuotes
		}
		rows = append(rows, Conflict{Key: section + ".extraArgs." + flag.Name, Kind: flag.Kind, ControlPlane: controlPlane, Moves: move("", how, flag.Path...)})
	}
	return rows
}

func removeQuotes(_ *mover, t trail) bool {
	value, _ := t.last().value()
	if value == "" {
		return false
	}
	t.last().setValue(unquoted(value))
	return true
}

// extract drops the obsolete keys of a document and makes its extractions. It reports whether there was either.
func (v *mover) extract(root *entry) (changed bool) {
	for _, key := range v.options.Obsolete {
		path := strings.Split(key, ".")
		owners := findOwners(table(), path)
		if len(owners) == 0 || len(v.peek(root, path...)) == 0 {
			continue
		}
		for _, t := range v.find(root, path...) {
			drop(t.last())
		}
		v.noteMoved(owners[0].Kind)
		changed = true
	}
	for _, c := range extractions() {
		needsSection := c.Moves[0].each && len(findOwners(v.rows, c.Path())) == 0 // a custom CNI must have its URLs
		if needsSection || slices.Contains(v.options.Keep, c.Kind) || len(v.peek(root, c.Path()...)) == 0 {
			continue
		}
		changed = v.section(root, c) || changed
	}
	return changed
}

// copyEndpointToIssuer keeps the issuer of service account tokens at the endpoint, as v1alpha1 does.
func (v *mover) copyEndpointToIssuer(root *entry) {
	c := Conflict{Key: "cluster.controlPlane.endpoint", Kind: "KubeServiceAccountConfig", ControlPlane: true}
	for _, t := range v.peek(root, c.Path()...) {
		if value, _ := t.last().value(); value != "" {
			v.draftOf(c, t).root.put([]string{"issuer", "issuerURL"}, newEntry("issuerURL", value, t.last().scope))
		}
	}
}

// disableAutoHostname adds auto to a HostnameConfig with a hostname, which Talos rejects beside the generated auto: stable.
func (v *mover) disableAutoHostname(root *entry) (changed bool) {
	const kind = "HostnameConfig"
	if v.textBelow(root, "kind") != kind || len(v.find(root, "auto")) > 0 {
		return false
	}
	for _, t := range v.find(root, "hostname") {
		hostname := t.last()
		hostname.body = append(hostname.body, linesOf(`auto: "off"`, hostname.indent, hostname.scope)...)
		v.noteMoved(kind)
		changed = true
	}
	return changed
}
