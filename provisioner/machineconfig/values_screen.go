package machineconfig

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/memo"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Screen decides which values of two configs may be shown. What is not known to be public is secret (I9).
type Screen struct {
	// Secrets are the confidential sources of the wanted config, and what Talos redacts in either config.
	Secrets []*Index
	// plain are its public sources, as they are written and as Talos spells them.
	plain []*Index
}

// reading is a document as the library understands it. Root is nil if it does not, and then it cannot tell what is secret.
type reading struct {
	Root     *yaml.Node
	all      *Index
	redacted *Index
}

var readings = memo.Table[reading]{Keep: 5 * time.Minute, Size: 256}

// Reading returns the document as Talos' library understands it. The result is cached, and must not be changed.
func (d Document) Reading() reading {
	r, _ := readings.Get(memo.KeyOf(d.Content), func() (reading, error) { return readDocument(d), nil })
	return r
}

func readDocument(d Document) reading {
	normal, known := d.Normalized()
	redactor, err := effective.NewRedactor(d.Content)
	if !known || err != nil {
		return reading{}
	}
	text, err := redactor.Redacted()
	if err != nil {
		return reading{}
	}
	r, left := reading{normal.Root, newIndex(), newIndex()}, indexOf(text)
	r.all.addDocument(normal)
	for l := range r.all.leaves {
		if !left.leaves[l] && !strings.HasSuffix(l.at, "\n") {
			r.redacted.Keys[l.at] = true
			r.redacted.addValue(splitPlace(l.at), l.value)
		}
	}
	return r
}

// NewScreen collects the secrets in the documents and in the sources of the wanted config, so that output can hide them.
func NewScreen(wanted Config, documents Tree) Screen {
	var s Screen
	for _, d := range documents {
		if r := d.Reading(); r.Root != nil && len(r.redacted.Keys) > 0 {
			s.Secrets = append(s.Secrets, r.redacted)
		}
	}
	for _, in := range wanted.Ingredients() {
		switch in.Secrecy {
		case Confidential, Enclosed:
			s.Secrets = append(s.Secrets, in.Index())
		case Public:
			s.plain = append(s.plain, in.Index())
			written, _ := DocumentsOf(in.Data) // a JSON patch has none
			for _, d := range written {
				if r := d.Reading(); r.Root != nil {
					s.plain = append(s.plain, r.all)
				}
			}
		case doubtful:
		}
	}
	return s
}

func (s Screen) anySecret(holds func(*Index) bool) bool { return slices.ContainsFunc(s.Secrets, holds) }
func (s Screen) anyPlain(holds func(*Index) bool) bool  { return slices.ContainsFunc(s.plain, holds) }

// IsSecret reports whether a whole value is one of a confidential source, or one that Talos redacts.
func (s Screen) IsSecret(p Place, value string) bool {
	l := leaf{p.Joined(), value}
	return !slices.Contains(Grammar, p.Last()) && s.anySecret(func(x *Index) bool { return x.partial || x.leaves[l] || x.texts[strings.TrimSpace(value)] })
}

// RepeatsSecret reports whether text quotes a known secret, or has a URL with a login.
func (s Screen) RepeatsSecret(text string) bool {
	return effective.LoginInURL.MatchString(text) || s.anySecret(func(x *Index) bool { return x.QuotedIn(text) })
}

// ShowsValue reports whether a value of one line may be shown.
func (s Screen) ShowsValue(p Place, value *yaml.Node) bool {
	l := leaf{p.Joined(), value.Value}
	if s.IsSecret(p, value.Value) || s.RepeatsSecret(value.Value) {
		return false
	}
	return s.anyPlain(func(x *Index) bool { return x.leaves[l] }) || (isHarmless(p, value) || s.isPublicURL(p, value.Value)) && !s.mayBeSecret(p, value.Value)
}

// ShowsLine reports whether a line of a text may be shown.
func (s Screen) ShowsLine(p Place, line string) bool {
	l := leaf{p.Joined() + "\n", line}
	return s.anyPlain(func(x *Index) bool { return x.leaves[l] }) && !s.RepeatsSecret(line)
}

// ShowsKey reports whether the last key of a place may be shown.
func (s Screen) ShowsKey(p Place) bool {
	return IsField(p) || !s.RepeatsSecret(p.Last()) && s.anyPlain(func(x *Index) bool { return x.Keys[p.Joined()] })
}

// mayBeSecret reports whether a value that no public source has may be an earlier one of a confidential source.
func (s Screen) mayBeSecret(p Place, value string) bool {
	return s.anySecret(func(x *Index) bool { return x.covers(p) || x.includes(value) }) || s.anyPlain(func(x *Index) bool { return Within(x.copies, p) })
}

// Tunables are the places whose short texts are shown even if their origin is unknown. It may be a patch of sops that was deleted.
var Tunables = slices.Concat(
	MainKeys("machine.type", "machine.sysctls", "machine.sysfs", "machine.nodeLabels", "machine.nodeTaints", "machine.install.disk", "machine.kernel.modules.name",
		"machine.network.interfaces.interface", "machine.network.interfaces.bond", "cluster.network.cni.name", "cluster.proxy.mode"),
	WholeKinds("SysctlConfig", "SysfsConfig"),
	[]Place{At("KubeNodeConfig", "labels"), At("KubeNodeConfig", "taints"), At("BondConfig", "links"), At("BondConfig", "bondMode"), At("NetworkRuleConfig", "portSelector")},
)

// payloads are kinds and keys below which anything may be a secret, even a number.
var payloads = []string{
	"files", "inlineManifests", "extraManifestHeaders", "manifest", "pods", "pod", "env", "environment", "headers", "auth",
	"EnvironmentConfig", "EtcFileConfig", "ExtensionServiceConfig", "ContainerConfig", "RegistryAuthConfig", "InlineDataVolumeConfig",
	"VirtualMachineConfig", "configFiles", "kubeconfig",
}

var (
	// Quantity matches a boolean, a small number, a duration or a size.
	Quantity  = regexp.MustCompile(`^(true|false|(\d{1,5}(\.\d{1,2})?(ms|[smh%]|[kKMGT]i?B?)){1,3}|-?\d{1,5})$`)
	shortText = regexp.MustCompile(`^[\w .:,/+-]{0,63}$`)
)

// IsPayload reports whether p is in content that Talos only passes on, such as a file or the environment.
func IsPayload(p Place) bool {
	return slices.ContainsFunc(payloads, func(name string) bool { return name == p.Kind || slices.Contains(p.Path, name) })
}

// isHarmless reports whether a value cannot be a credential, whichever source it had.
func isHarmless(p Place, value *yaml.Node) bool {
	switch text := value.Value; {
	case IsPayload(p), Suspect.MatchString(`"` + strings.Join(p.Path, `""`) + `"` + text), strings.Contains(text, "://"):
		return false
	case value.ShortTag() == "!!int", Quantity.MatchString(text), isInternalAddress(text), isEnum(p):
		return true
	default:
		return Within(Tunables, p) && shortText.MatchString(text)
	}
}

// isInternalAddress is false for a public address, which some operators keep secret.
func isInternalAddress(text string) bool {
	host, _, _ := strings.Cut(text, "/")
	if _, err := netip.ParsePrefix(text); err != nil {
		host = text
	}
	a, err := netip.ParseAddr(host)
	return err == nil && a.Zone() == "" && (a.IsPrivate() || !a.IsGlobalUnicast())
}

// Suspect finds a secret by the name of its key, by a word in a text, or as the login or query of a URL.
var Suspect = regexp.MustCompile(`(?i)secret|token|passw|passphrase|credential|bearer|wireguard|keys?("|=)|"env"|-----BEGIN|://[^"\s]*[@?]`)

// Passes reports whether any of the keys is on the path of p.
func (p Place) Passes(keys []string) bool {
	return slices.ContainsFunc(p.Path, func(key string) bool { return slices.Contains(keys, key) })
}

const (
	// HiddenValue takes the place of a value that may be secret.
	HiddenValue = "(hidden)"
	// Elision takes the place of lines that are the same.
	Elision = "…"
	// ContextLines is how many equal lines stand before and after a difference.
	ContextLines = 2
	// Indentation is one level of the YAML that is written or shown.
	Indentation = "  "
)
