package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/inventory"
)

// placeholder is a form of text that another tool replaces. Talos would use the text itself.
type placeholder struct {
	what, hint string
	pattern    *regexp.Regexp
	// carried finds it in a file or manifest that the config carries. Scripts and charts have
	// variables and templates of their own, so only what looks like a secret counts there.
	carried *regexp.Regexp
}

var (
	onePassword = regexp.MustCompile(`\bop://[^/\n]+/`)
	vals        = regexp.MustCompile(`\b(secret)?ref\+\w+://`)

	anyTemplate = placeholder{
		what: "an unrendered template", hint: "give the file the extension .tmpl, or use an exec: command that prints the result",
		pattern: input.Template,
	}
	placeholders = []placeholder{
		{"an unresolved 1Password reference", "use a command that resolves it, like exec:op inject -i FILE", onePassword, onePassword},
		{"an unresolved vals reference", "use a command that resolves it, like exec:vals eval -f FILE", vals, vals},
		{
			"an unresolved envsubst variable", "write the value and encrypt the file with sops, or use an exec: command that prints the result",
			regexp.MustCompile(`\$\{[A-Za-z_]\w*(:?[-=?+][^}]*)?\}|(^|^\w+=)\$[A-Z][A-Z0-9]*(_[A-Z0-9]+)+$|^\$[A-Z]+$`),
			regexp.MustCompile(`\$\{\w*(PASSWORD|PASSPHRASE|SECRET|TOKEN|AUTHKEY)\w*\}`),
		},
		{what: "escaped for envsubst", hint: "write $patch with one $", pattern: regexp.MustCompile(`^\$\$patch$`)},
		anyTemplate,
	}

	// ownVariables are those that Talos fills in, in the URL of talos.config= among the kernel arguments.
	ownVariables = regexp.MustCompile(`(?i)\$\{(uuid|serial|mac|hostname|code)\}`)
)

// carriedPlaces hold files, manifests and commands that other programs read.
var carriedPlaces = []Place{
	At(MainKind, "machine.files.content"), At("EtcFileConfig", "contents"), At("CRICustomizationConfig", "content"),
	At(MainKind, "cluster.inlineManifests.contents"), At("KubeInlineManifestConfig", "manifest"),
	At(MainKind, "machine.pods"), At("KubeStaticPodConfig", "pod"),
	At(MainKind, "machine.udev.rules"), At("UdevRulesConfig", "rules"),
	At(MainKind, "machine.nodeAnnotations"), At("KubeNodeConfig", "annotations"),
	At("ExtensionServiceConfig", "configFiles.content"), At("ContainerConfig", "entrypoint"), At("ContainerConfig", "args"),
}

var kernelArgsPlace = At(MainKind, "machine.install.extraKernelArgs")

// unfilled is a placeholder in a config or one of its files.
type unfilled struct {
	Entry
	placeholder
	severity inventory.Severity
}

// unfilledIn returns the placeholders of a text.
func unfilledIn(data []byte) []unfilled {
	if !slices.ContainsFunc([]string{"$", "{{", "op://", "ref+"}, func(mark string) bool { return bytes.Contains(data, []byte(mark)) }) {
		return nil // most texts need not be parsed again
	}
	var found []unfilled
	for e := range entriesOf(data) {
		if u, is := unfilledAt(e); is {
			found = append(found, u)
		}
	}
	return found
}

func unfilledAt(e Entry) (unfilled, bool) {
	if e.IsKey && e.Node.Kind == yaml.MappingNode { // YAML reads {{ x }} without quotes as a mapping in a key
		e.Path = e.Path[:len(e.Path)-1]
		return unfilled{e, anyTemplate, inventory.Error}, true
	}
	text := e.Node.Value
	if kernelArgsPlace.Contains(e.Place) {
		text = ownVariables.ReplaceAllString(text, "")
	}
	carried := slices.ContainsFunc(carriedPlaces, func(p Place) bool { return p.Contains(e.Place) })
	for _, p := range placeholders {
		switch {
		case (!carried || e.IsKey) && p.pattern.MatchString(text):
			return unfilled{e, p, inventory.Error}, true
		case carried && p.carried != nil && p.carried.MatchString(text):
			return unfilled{e, p, inventory.Warning}, true
		}
	}
	return unfilled{}, false
}

// finding names the key, and never the value, of which the rest may be secret (I9).
func (u unfilled) finding(n inventory.Node, field, where string) inventory.Finding {
	verb := "is"
	if u.severity == inventory.Warning {
		verb = "seems to contain"
	}
	return findingAt(n, field, u.severity, inventory.RuleConfigUnfilled, fmt.Sprintf("%s%s %s %s, which Talos would use literally", where, u.Place, verb, u.what), u.hint)
}

// unfilled reports the placeholders that are left in a config. A patch may have replaced others.
func (c Config) unfilled(n inventory.Node, parts []Part) inventory.Findings {
	var findings inventory.Findings
	for _, u := range unfilledIn(c.Data()) {
		sameText := func(e Entry) bool { return e.Node.Kind == u.Node.Kind && e.Node.Value == u.Node.Value }
		o, found := originOf(parts, func(e Entry) bool { return sameText(e) && u.Contains(e.Place) })
		if !found { // a JSON patch has it at another place
			o, found = originOf(parts, sameText)
		}
		if found {
			findings = append(findings, u.finding(n, o.field, o.prefix()))
		} else {
			findings = append(findings, u.finding(n, parts[0].field, parts[0].File+": "))
		}
	}
	return findings
}

// refuseUnfilled returns an error for the first placeholder of a file, or else the error that is given.
// The library fails on a placeholder for a number or a certificate with words that lead elsewhere.
func refuseUnfilled(n inventory.Node, p Part, otherwise error) error {
	for _, u := range unfilledIn(p.Data) {
		if u.severity == inventory.Error {
			f := u.finding(n, p.field, Origin{p, u.Entry}.prefix())
			return &Problem{Node: n.ID(), Finding: f, cause: errors.New(f.Message)}
		}
	}
	return otherwise
}
