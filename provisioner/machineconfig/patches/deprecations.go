package patches

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Table returns every key of the v1alpha1 document that has a document.
func Table() []Conflict { return slices.Clone(table()) }

var table = sync.OnceValue(func() []Conflict { return slices.Concat(Conflicts(), Deprecations()) })

// Files is the only key of which some items may move while others stay.
const Files = "machine.files"

// Deprecations returns the keys that Talos still accepts beside their documents.
func Deprecations() []Conflict {
	var as Conversion
	decoded := Conversion{How: "decoded", rewrite: decodeBase64}
	pods := each(move("", Conversion{rewrite: nestItem}, "pod")...)
	pods.name = podName
	etc := each(all(move("permissions", as, "mode"), move("content", as, "contents"), move("path", as), move("op", as))...)
	etc.name = etcFileName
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
		{Key: Files, Kind: "CRICustomizationConfig", Moves: move("", cri), Note: "for the customization of containerd"},
		{Key: Files, Kind: "EtcFileConfig", Moves: move("", etc), Note: "for an overwritten file in /etc that Talos does not manage; other files stay"},
		{Key: "machine.seccompProfiles", Kind: "SeccompProfileConfig", Moves: move("", each(all(same("name"), move("value", as, "profile"))...))},
		{Key: "machine.pods", Kind: "KubeStaticPodConfig", Moves: move("", pods)},
		{Key: "machine.network.extraHostEntries", Kind: "StaticHostConfig", Moves: move("", each(all(move("ip", as, "name"), move("aliases", as, "hostnames"))...))},
		{Key: "machine.registries.mirrors", Kind: "RegistryMirrorConfig", Moves: move("", each(all(
			move("endpoints", Conversion{rewrite: wrapItems("url", "overridePath")}, "endpoints"), move("overridePath", as), same("skipFallback"))...))},
		{Key: "machine.registries.config", Kind: "RegistryAuthConfig", Moves: move("", each(auth...))},
		{Key: "machine.registries.config", Kind: "RegistryTLSConfig", Moves: move("", each(all(
			move("tls.insecureSkipVerify", as, "insecureSkipVerify"), move("tls.ca", decoded, "ca"),
			move("tls.clientIdentity.crt", decoded, "clientIdentity", "cert"), move("tls.clientIdentity.key", decoded, "clientIdentity", "key"))...))},
		{Key: "cluster.inlineManifests", Kind: "KubeInlineManifestConfig", Moves: move("", each(all(same("name"), move("contents", as, "manifest"))...))},
		{Key: "cluster.extraManifests", Kind: "KubeExternalManifestConfig", Moves: move("", downloads())},
		{Key: "cluster.extraManifestHeaders", Kind: "KubeExternalManifestConfig", Note: "add them to each document as headers"},
	}
}

func staticHostname() Conversion {
	return Conversion{with: [2]string{"auto", `"off"`}, rewrite: func(*mover, trail) bool { return true }}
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
