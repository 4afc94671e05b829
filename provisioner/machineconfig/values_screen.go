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

// screen decides which values of two configs may be shown. What is not known to be public is secret (I9).
type screen struct {
	// secrets are the confidential sources of the wanted config, and what Talos redacts in either config.
	secrets []*index
	// plain are its public sources, as they are written and as Talos spells them.
	plain []*index
}

// reading is a document as the library understands it. root is nil if it does not, and then it cannot tell what is secret.
type reading struct {
	root     *yaml.Node
	all      *index
	redacted *index
}

var readings = memo.Table[reading]{Keep: 5 * time.Minute, Size: 256}

func (d document) reading() reading {
	r, _ := readings.Get(memo.KeyOf(d.content), func() (reading, error) { return readDocument(d), nil })
	return r
}

func readDocument(d document) reading {
	normal, known := d.normalized()
	redactor, err := effective.NewRedactor(d.content)
	if !known || err != nil {
		return reading{}
	}
	text, err := redactor.Redacted()
	if err != nil {
		return reading{}
	}
	r, left := reading{normal.root, newIndex(), newIndex()}, indexOf(text)
	r.all.addDocument(normal)
	for l := range r.all.leaves {
		if !left.leaves[l] && !strings.HasSuffix(l.at, "\n") {
			r.redacted.keys[l.at] = true
			r.redacted.addValue(splitPlace(l.at), l.value)
		}
	}
	return r
}

func newScreen(wanted Config, documents tree) screen {
	var s screen
	for _, d := range documents {
		if r := d.reading(); r.root != nil && len(r.redacted.keys) > 0 {
			s.secrets = append(s.secrets, r.redacted)
		}
	}
	for _, in := range wanted.ingredients() {
		switch in.secrecy {
		case confidential, enclosed:
			s.secrets = append(s.secrets, in.index())
		case public:
			s.plain = append(s.plain, in.index())
			written, _ := documentsOf(in.data) // a JSON patch has none
			for _, d := range written {
				if r := d.reading(); r.root != nil {
					s.plain = append(s.plain, r.all)
				}
			}
		case doubtful:
		}
	}
	return s
}

func (s screen) anySecret(holds func(*index) bool) bool { return slices.ContainsFunc(s.secrets, holds) }
func (s screen) anyPlain(holds func(*index) bool) bool  { return slices.ContainsFunc(s.plain, holds) }

// isSecret reports whether a whole value is one of a confidential source, or one that Talos redacts.
func (s screen) isSecret(p place, value string) bool {
	l := leaf{p.joined(), value}
	return !slices.Contains(grammar, p.last()) && s.anySecret(func(x *index) bool { return x.partial || x.leaves[l] || x.texts[strings.TrimSpace(value)] })
}

func (s screen) repeatsSecret(text string) bool {
	return effective.LoginInURL.MatchString(text) || s.anySecret(func(x *index) bool { return x.quotedIn(text) })
}

// showsValue reports whether a value of one line may be shown.
func (s screen) showsValue(p place, value *yaml.Node) bool {
	l := leaf{p.joined(), value.Value}
	if s.isSecret(p, value.Value) || s.repeatsSecret(value.Value) {
		return false
	}
	return s.anyPlain(func(x *index) bool { return x.leaves[l] }) || (isHarmless(p, value) || s.isPublicURL(p, value.Value)) && !s.mayBeSecret(p, value.Value)
}

// showsLine reports whether a line of a text may be shown.
func (s screen) showsLine(p place, line string) bool {
	l := leaf{p.joined() + "\n", line}
	return s.anyPlain(func(x *index) bool { return x.leaves[l] }) && !s.repeatsSecret(line)
}

// showsKey reports whether the last key of a place may be shown.
func (s screen) showsKey(p place) bool {
	return isField(p) || !s.repeatsSecret(p.last()) && s.anyPlain(func(x *index) bool { return x.keys[p.joined()] })
}

// mayBeSecret reports whether a value that no public source has may be an earlier one of a confidential source.
func (s screen) mayBeSecret(p place, value string) bool {
	return s.anySecret(func(x *index) bool { return x.covers(p) || x.includes(value) }) || s.anyPlain(func(x *index) bool { return within(x.copies, p) })
}

// tunables are the places whose short texts are shown even if their origin is unknown. It may be a patch of sops that was deleted.
var tunables = slices.Concat(
	mainKeys("machine.type", "machine.sysctls", "machine.sysfs", "machine.nodeLabels", "machine.nodeTaints", "machine.install.disk", "machine.kernel.modules.name",
		"machine.network.interfaces.interface", "machine.network.interfaces.bond", "cluster.network.cni.name", "cluster.proxy.mode"),
	wholeKinds("SysctlConfig", "SysfsConfig"),
	[]place{at("KubeNodeConfig", "labels"), at("KubeNodeConfig", "taints"), at("BondConfig", "links"), at("BondConfig", "bondMode"), at("NetworkRuleConfig", "portSelector")},
)

// payloads are kinds and keys below which anything may be a secret, even a number.
var payloads = []string{
	"files", "inlineManifests", "extraManifestHeaders", "manifest", "pods", "pod", "env", "environment", "headers", "auth",
	"EnvironmentConfig", "EtcFileConfig", "ExtensionServiceConfig", "ContainerConfig", "RegistryAuthConfig", "InlineDataVolumeConfig",
	"VirtualMachineConfig", "configFiles", "kubeconfig",
}

var (
	quantity  = regexp.MustCompile(`^(true|false|(\d{1,5}(\.\d{1,2})?(ms|[smh%]|[kKMGT]i?B?)){1,3}|-?\d{1,5})$`)
	shortText = regexp.MustCompile(`^[\w .:,/+-]{0,63}$`)
)

func isPayload(p place) bool {
	return slices.ContainsFunc(payloads, func(name string) bool { return name == p.kind || slices.Contains(p.path, name) })
}

// isHarmless reports whether a value cannot be a credential, whichever source it had.
func isHarmless(p place, value *yaml.Node) bool {
	switch text := value.Value; {
	case isPayload(p), suspect.MatchString(`"` + strings.Join(p.path, `""`) + `"` + text), strings.Contains(text, "://"):
		return false
	case value.ShortTag() == "!!int", quantity.MatchString(text), isInternalAddress(text), isEnum(p):
		return true
	default:
		return within(tunables, p) && shortText.MatchString(text)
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
