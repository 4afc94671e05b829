package machineconfig

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/validation"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/inventory"
)

// Metal tells Talos to validate a config for a machine, which may never be installed.
type Metal struct{ installs bool }

// String returns the name of the mode in Talos.
func (Metal) String() string { return "metal" }

// RequiresInstall means that the config must name a disk.
func (m Metal) RequiresInstall() bool { return m.installs }

// InContainer is true for clusters in Docker.
func (Metal) InContainer() bool { return false }

// WithoutVersions keeps the library from comparing the images of Kubernetes with its own version of Talos, which need not
// be the node's (compatibility/kubernetes_image.go). checker.imageVersions checks them instead.
var WithoutVersions = validation.WithLocal()

// Part is one of the files of a config, after its template was filled in.
type Part struct {
	field, File string
	relative    string // the path of a patch from the inventory, if it is a file of the repository
	Data        []byte
	Protected   bool // it was decrypted, a command has printed it, or git ignores it
	untrusted   bool // an unmerged commit has added or changed it
	// Refill fills in a template again with other data. It is nil for other files.
	Refill func(nodeData) ([]byte, error)
}

// verdict reports why a config must not be sent, and what to warn of. An unfilled reference comes
// alone, because Talos' words about its text would lead elsewhere.
func (c Config) verdict(n inventory.Node, parts []Part, told inventory.Findings) inventory.Findings {
	return c.verdictWith(n, parts, func() (inventory.Findings, []string) { return c.byTalos(n, parts, told) })
}

// refusals has the errors of verdict, and may lack its warnings. It does not ask Talos about a config that it has just accepted.
func (c Config) refusals(n inventory.Node, parts []Part, told inventory.Findings) inventory.Findings {
	return c.verdictWith(n, parts, func() (inventory.Findings, []string) {
		isAccepted, _ := acceptances.Get(c.validationOf(n), func() (bool, error) {
			_, errs, _ := c.askTalos(n)
			return len(errs) == 0, nil
		})
		if isAccepted {
			return nil, nil
		}
		return c.byTalos(n, parts, told)
	})
}

// acceptances spares a plan the second validation of each config, after that of the Reviewer.
var acceptances = memo.Table[bool]{Keep: 5 * time.Minute, Size: memo.PerNode}

// validationOf identifies all that askTalos depends on.
func (c Config) validationOf(n inventory.Node) memo.Key {
	return memo.KeyOf(c.Digest(), n.TalosVersion, strconv.FormatBool(Installable(n)))
}

func (c Config) verdictWith(n inventory.Node, parts []Part, byTalos func() (inventory.Findings, []string)) (findings inventory.Findings) {
	defer func() { findings = c.Of().Recipe.hideSecretData(findings...) }()
	unfilled := c.unfilled(n, parts)
	if unfilled.HasErrors() {
		return unfilled
	}
	found, rewritten := byTalos()
	if len(rewritten) > 0 { // the other findings about such a patch end with its replacement
		return slices.Concat(unfilled, found)
	}
	return slices.Concat(unfilled, c.tooNew(n, parts), found, c.ignoredDeletions(n, parts))
}

// byTalos reports what the node's version of Talos would refuse or warn of. Without this check, the
// node would only report it after its disk was wiped. The library validates like its own version.
// knownTo and remarks describe where the node's version differs. Errors that our own rules have
// reported are not repeated.
func (c Config) byTalos(n inventory.Node, parts []Part, told inventory.Findings) (_ inventory.Findings, rewritten []string) {
	provider, errs, warnings := c.askTalos(n)
	_, _ = acceptances.Get(c.validationOf(n), func() (bool, error) { return len(errs) == 0, nil })
	if len(errs)+len(warnings) == 0 {
		return nil, nil
	}
	j := judge{checker: checker{Config: c, node: n}, provider: provider, parts: parts, told: told, secret: valuesIn(c.Data())}
	j.version, j.versionKnown = ParseVersion(n.TalosVersion)
	var explained []string
	if len(errs) > 0 {
		explained = j.tellConflicts()
	}
	for _, err := range errs {
		if !slices.Contains(explained, err.Error()) {
			j.tell(inventory.Error, err.Error())
		}
	}
	for _, warning := range warnings {
		j.tell(inventory.Warning, warning)
	}
	return j.findings, j.rewritten
}

// askTalos validates a config with the library. The provider is nil if the config cannot be loaded.
func (c Config) askTalos(n inventory.Node) (provider config.Provider, errs []error, warnings []string) {
	data, errs := c.knownTo(n)
	if len(errs) > 0 || len(data) == 0 {
		return nil, errs, nil
	}
	provider, err := configloader.NewFromBytes(data)
	if err != nil {
		return nil, []error{Redacted(err, cmp.Or(c.Of().Recipe, &recipe{}).Parts...)}, nil
	}
	warnings, err = provider.ValidateAsClient(Metal{installs: Installable(n)}, WithoutVersions)
	return provider, eachOf(err), warnings
}

// judge converts the errors of Talos into findings.
type judge struct {
	checker
	provider config.Provider // nil if the config cannot be loaded
	parts    []Part
	told     inventory.Findings
	secret   values
	// rewritten are the patches whose replacement was shown. Their other errors follow from the conflict.
	rewritten []string
	stages    [][]string // of replay
}

var (
	pathInMessage = regexp.MustCompile(`\b(?:machine|cluster)(?:\.\w+)+`)
	lineInMessage = regexp.MustCompile(`(?: \(| in )line (\d+)\)?`)
)

func (j *judge) tell(severity inventory.Severity, message string) {
	r := remarkOn(message)
	isTold := func(f inventory.Finding) bool { return f.Rule == r.rule && f.Severity == inventory.Error }
	if !j.says(r) || slices.ContainsFunc(j.told, isTold) {
		return
	}
	o, place := j.place(cmp.Or(r.path, pathInMessage.FindString(message)), message, severity)
	if severity == inventory.Error && slices.Contains(j.rewritten, o.File) {
		return
	}
	if line := lineInMessage.FindStringSubmatch(message); line != nil {
		message = lineInMessage.ReplaceAllString(message, "")
		if len(j.parts) == 1 { // otherwise the line belongs to the patched config
			place = j.parts[0].File + ":" + line[1] + ": "
		}
	}
	verb := "is rejected by Talos"
	if severity == inventory.Warning {
		verb = "is accepted by Talos with a warning"
	}
	text := fmt.Sprintf("the machine config of %s %s: %s%s", j.node.ID(), verb, place, j.hidden(message))
	j.findings = append(j.findings, o.locate(findingAt(j.node, o.field, severity, inventory.RuleConfigTalos, text, r.hint)))
}

// hidden removes the config's values from a message, except for the node's version of Talos.
func (j *judge) hidden(message string) string {
	version := " Talos " + j.node.TalosVersion + " "
	if before, after, found := strings.Cut(message, version); found && !strings.Contains(before, `"`) {
		return j.secret.hiddenIn(before) + version + j.secret.hiddenIn(after)
	}
	return j.secret.hiddenIn(message)
}

// says reports whether the node's version of Talos has this error too. If the version is not known,
// the answer is yes.
func (j *judge) says(r remark) bool {
	return !j.versionKnown || j.atLeast(r.since)
}

// place returns where the subject of a message was written, and the words for that. Without a path, the message may
// quote a key or a value. That is hidden later, so the words name its key. A valid config is not replayed for a warning.
func (j *judge) place(path, message string, severity inventory.Severity) (o Origin, where string) {
	parts := j.parts
	if severity == inventory.Error {
		if p, found := j.culprit(message); found {
			parts, o = []Part{p}, p.subjectOf(j.documentOf(message)+message)
		}
	} else if document, found := j.findWarnedDocument(message); found {
		return document, document.where()
	}
	text, _ := strconv.Unquote(inQuotes.FindString(message))
	if named, found := originOf(parts, At(MainKind, path).isKeyOf); found {
		return named, named.where()
	} else if quoted, found := originOf(parts, func(e Entry) bool { return e.Node.Value == text }); found && text != "" && o.File == "" {
		o = quoted
	}
	switch {
	case o.File == "":
		return Origin{Part: parts[0]}, parts[0].File + ": "
	case len(o.Path) == 0 || slices.Contains(Header, o.Path[0]) || o.Protected && !IsField(o.Place):
		return o, o.where()
	}
	return o, fmt.Sprintf("%s%s: ", o.where(), o.Place)
}

// eachOf splits a combined error. Documents and whole configs combine their errors differently.
func eachOf(err error) []error {
	if err == nil {
		return nil
	}
	var several []error
	var group interface{ WrappedErrors() []error }
	var joined interface{ Unwrap() []error }
	switch {
	case errors.As(err, &group):
		several = group.WrappedErrors()
	case errors.As(err, &joined):
		several = joined.Unwrap()
	default:
		return []error{err}
	}
	var single []error
	for _, e := range several {
		single = append(single, eachOf(e)...)
	}
	return single
}

// knownTo returns the documents that the library can validate for the node, each at its own line.
// It also returns errors about the others.
func (c Config) knownTo(n inventory.Node) (data []byte, errs []error) {
	v, versioned := ParseVersion(n.TalosVersion)
	newer := !versioned || !v.Less(Version{1, NewestKnown + 1, 0})
	plain := true
	for _, kind := range c.Kinds() {
		known := IsKnown(kind)
		plain = plain && known
		if versioned && (!known && !newer || v.Less(Version{1, kindSince[kind], 0})) {
			errs = append(errs, fmt.Errorf("it has a document of the kind %s, which Talos %s does not support", strings.Trim(strconv.Quote(kind), `"`), n.TalosVersion))
		}
	}
	if len(errs) > 0 || plain && !newer {
		return c.Data(), errs
	}
	documents, err := DocumentsOf(c.Data())
	if err != nil {
		return nil, []error{err}
	}
	var out bytes.Buffer
	for _, d := range documents {
		if !IsKnown(d.Kind) || newer && d.Kind != MainKind && !loads(d.Content) {
			continue // a newer Talos may have more keys in a known kind
		}
		out.WriteString(strings.Repeat("\n", max(0, d.before-1-bytes.Count(out.Bytes(), []byte("\n")))))
		if d.before > 0 {
			out.WriteString("---\n")
		}
		out.Write(d.Content)
	}
	return out.Bytes(), nil
}

func loads(document []byte) bool {
	_, err := configloader.NewFromBytes(document)
	return err == nil
}

// IsKnown asks the library for a kind, because there is no list of them.
func IsKnown(kind string) bool {
	if kind == MainKind {
		return true
	}
	if _, known := knownKinds.Load(kind); known {
		return true
	}
	if _, err := configloader.NewFromBytes([]byte("apiVersion: v1alpha1\nkind: " + strconv.Quote(kind) + "\n")); err != nil && isUnknownKind(err) {
		return false
	}
	knownKinds.Store(kind, true)
	return true
}

// knownKinds has the kinds that the library was asked for and knows.
var knownKinds sync.Map
