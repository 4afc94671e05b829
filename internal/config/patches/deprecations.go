package patches

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/config/canonical"
)

// Table returns every key of the v1alpha1 document that has a document.
func Table() []Conflict { return slices.Clone(table()) }

var table = sync.OnceValue(func() []Conflict { return slices.Concat(Conflicts(), Deprecations()) })

// Deprecations returns the keys that Talos still accepts beside their documents.
func Deprecations() []Conflict {
	var as Conversion
	decoded := Conversion{How: "decoded", rewrite: decodeBase64}
	pods, manifests := each(move("", Conversion{rewrite: nestItem}, "pod")...), each(move("", as, "url")...)
	pods.name, manifests.name = podName, manifestName
	cri := each(all(same("content"), move("path", as), move("op", as), move("permissions", as))...)
	cri.name = customizationName
	auth := make([]Move, 0, 4)
	for _, key := range []string{"username", "password", "auth", "identityToken"} {
		auth = append(auth, move("auth."+key, as, key)...)
	}
	return []Conflict{
		{Key: "machine.sysctls", Kind: "SysctlConfig", Moves: move("", as, "params")},
		{Key: "machine.sysfs", Kind: "SysfsConfig", Moves: move("", as, "params")},
		{Key: "machine.env", Kind: "EnvironmentConfig", Moves: move("", as, "variables")},
		{Key: "machine.udev", Kind: "UdevRulesConfig", Moves: same("rules")},
		{Key: "machine.kernel.modules", Kind: "KernelModuleConfig", Moves: move("", each())},
		{Key: "machine.files", Kind: "CRICustomizationConfig", Moves: move("", cri), Note: "only the customization of containerd moves"},
		{Key: "machine.pods", Kind: "KubeStaticPodConfig", Moves: move("", pods)},
		{Key: "machine.network.extraHostEntries", Kind: "StaticHostConfig", Moves: move("", each(all(move("ip", as, "name"), move("aliases", as, "hostnames"))...))},
		{Key: "machine.registries.mirrors", Kind: "RegistryMirrorConfig", Moves: move("", each(all(
			move("endpoints", Conversion{rewrite: wrapItems("url", "overridePath")}, "endpoints"), move("overridePath", as), same("skipFallback"))...))},
		{Key: "machine.registries.config", Kind: "RegistryAuthConfig", Moves: move("", each(auth...))},
		{Key: "machine.registries.config", Kind: "RegistryTLSConfig", Moves: move("", each(all(
			move("tls.insecureSkipVerify", as, "insecureSkipVerify"), move("tls.ca", decoded, "ca"),
			move("tls.clientIdentity.crt", decoded, "clientIdentity", "cert"), move("tls.clientIdentity.key", decoded, "clientIdentity", "key"))...))},
		{Key: "cluster.inlineManifests", Kind: "KubeInlineManifestConfig", Moves: move("", each(all(same("name"), move("contents", as, "manifest"))...))},
		{Key: "cluster.extraManifests", Kind: "KubeExternalManifestConfig", Moves: move("", manifests)},
		{Key: "cluster.extraManifestHeaders", Kind: "KubeExternalManifestConfig", Note: "add them to each document as headers"},
	}
}

func staticHostname() Conversion {
	return Conversion{with: [2]string{"auto", `"off"`}, rewrite: func(*mover, trail) bool { return true }}
}

func installMoves() []Move {
	var as Conversion
	match := []string{"provisioning", "diskSelector", "match"}
	return all(move("image", as, "installer", "image"), move("disk", Conversion{rewrite: matchDisk}, match...),
		move("diskSelector", Conversion{rewrite: matchSelector}, match...), move("wipe", as, "provisioning", "wipe"), move("grubUseUKICmdline", literal("true", "")))
}

func quoted(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

func matchDisk(v *mover, t trail) bool {
	value, _ := t.last().value()
	if value == "" || slices.ContainsFunc(v.find(t[len(t)-2], "diskSelector"), func(s trail) bool { return !v.isDeletion(s.last()) }) {
		drop(t.last()) // the selector has priority
		return false
	}
	t.last().setValue(quoted(canonical.DiskAt(unquoted(value))))
	return true
}

// matchSelector writes the expression into which Talos turns a selector.
func matchSelector(_ *mover, t trail) bool {
	selector := t.last().parse()
	if selector == nil {
		return false
	}
	root := mapping()
	put(root, []string{"machine", "install", "diskSelector"}, clone(selector))
	config, err := configloader.NewFromBytes([]byte(encode(root)))
	if err != nil {
		return false
	}
	match, err := config.Machine().Install().DiskMatchExpression()
	if err != nil || match == nil {
		return false
	}
	for _, l := range t.last().body {
		if _, comment := (&entry{rest: l.text}).value(); comment != "" {
			t.last().above = append(t.last().above, line{text: strings.Repeat(" ", t.last().indent) + strings.TrimSpace(comment)})
		}
	}
	t.last().setValue(quoted(match.String()))
	return true
}

func negateText(v *mover, t trail) bool {
	value, _ := t.last().value()
	switch pipeline, printed := v.pipeline(value); {
	case printed:
		t.last().setValue(v.hide(fmt.Sprintf(`{{ ne (print (%s)) "true" }}`, pipeline)))
	case isValue(plain(value), "true"), isValue(plain(value), "false"):
		t.last().setValue(strconv.FormatBool(isValue(plain(value), "false")))
	default:
		return false
	}
	return true
}

// wrapItems makes each item of a list the value of a key. Each also gets the named keys that stand beside the list.
func wrapItems(key string, beside ...string) func(*mover, trail) bool {
	return func(v *mover, t trail) bool {
		items := v.open(t.last())
		if !t.last().opened || slices.ContainsFunc(items, func(e *entry) bool { return !e.isItem() || len(e.body) > 0 && !e.body[0].isTrivia() }) {
			return false
		}
		for _, item := range items {
			item.rest = " " + key + ":" + item.rest
			for _, other := range beside {
				for _, found := range v.find(t[len(t)-2], other) {
					value, _ := found.last().value()
					item.body = append(item.body, linesOf(other+": "+value, item.indent+indentStep, item.scope)...)
				}
			}
		}
		return true
	}
}

// nestItem makes the keys of a list item the value of a key.
func nestItem(v *mover, t trail) bool { return len(v.open(t.last())) > 0 }

func decodeBase64(v *mover, t trail) bool {
	e := t.last()
	value, _ := e.value()
	if pipeline, printed := v.pipeline(unquoted(value)); printed {
		e.setValue(v.hide(fmt.Sprintf("{{ %s | b64dec | toJson }}", pipeline)))
		return true
	}
	text, err := base64.StdEncoding.DecodeString(unquoted(value))
	if err != nil || !strings.HasPrefix(string(text), "-----BEGIN") {
		return false
	}
	if e.setValue("|-"); strings.HasSuffix(string(text), "\n") {
		e.setValue("|")
	}
	e.body = linesOf(string(text), e.indent+indentStep, e.scope)
	return true
}

// customizationName returns "" for any file but the one that Talos reads as a CRICustomizationConfig.
func customizationName(file *yaml.Node) string {
	if textAt(file, "path") != path.Join("/etc", constants.CRICustomizationConfigPart) {
		return ""
	}
	return "custom" // Talos reserves "customization"
}

// podName returns the name that Talos gives a pod of machine.pods.
func podName(pod *yaml.Node) string {
	metadata := lookUp(pod, "metadata")
	return cmp.Or(textAt(metadata, "namespace"), "default") + "-" + cmp.Or(textAt(metadata, "name"), "default")
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// manifestName names a manifest after the end of its URL. The query may be a secret.
func manifestName(url *yaml.Node) string {
	address, _, _ := strings.Cut(placeholder.ReplaceAllString(url.Value, ""), "?")
	_, address, _ = strings.Cut(address, "://")
	segments := strings.Split(strings.TrimSuffix(address, path.Ext(address)), "/")
	if len(segments) > 4 { // as in github.com/OWNER/REPOSITORY/…, without the version
		segments = []string{"", segments[1], segments[2], segments[len(segments)-1]}
	}
	return strings.Trim(notInName.ReplaceAllString(strings.ToLower(strings.Join(segments[1:], "-")), "-"), "-")
}
