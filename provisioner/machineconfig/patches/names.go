package patches

import (
	"cmp"
	"path"
	"regexp"
	"strconv"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/types/runtime"
	"github.com/siderolabs/talos/pkg/machinery/constants"
)

// The functions of this file name the document for an item of a list. They return "" for an item that has no document.

// textBelow returns a scalar below an entry, or "" unless there is exactly one.
func (v *mover) textBelow(e *entry, keys ...string) string {
	found := v.peek(e, keys...)
	if len(found) != 1 {
		return ""
	}
	value, _ := found[0].last().value()
	return unquoted(value)
}

func customizationName(v *mover, file *entry) string {
	if v.textBelow(file, "path") != path.Join("/etc", constants.CRICustomizationConfigPart) {
		return ""
	}
	return "custom" // Talos reserves "customization"
}

func etcFileName(v *mover, file *entry) string {
	name, inEtc := strings.CutPrefix(v.textBelow(file, "path"), "/etc/")
	_, err := runtime.NewEtcFileConfigV1Alpha1(name).Validate(nil)
	if !inEtc || err != nil || v.textBelow(file, "op") != "overwrite" {
		return ""
	}
	return name
}

// podName returns the name that Talos gives a pod of machine.pods.
func podName(v *mover, pod *entry) string {
	return cmp.Or(v.textBelow(pod, "metadata", "namespace"), "default") + "-" + cmp.Or(v.textBelow(pod, "metadata", "name"), "default")
}

func downloads() Conversion {
	c := each(move("", Conversion{}, "url")...)
	c.name = manifestName
	return c
}

// manifestName takes a name that no other manifest has, because Talos keeps only one manifest of a name.
func manifestName(v *mover, item *entry) string {
	url := item.parse()
	if url == nil {
		return ""
	}
	base := cmp.Or(nameAfterURL(url.Value), "manifest")
	source := v.restore(url.Value, 0)
	name := base
	for number := 2; v.options.Manifests[name] != "" && v.options.Manifests[name] != source; number++ {
		name = base + "-" + strconv.Itoa(number)
	}
	v.options.Manifests[name] = source
	return name
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// nameAfterURL leaves out the query, which may be a secret.
func nameAfterURL(url string) string {
	address, _, _ := strings.Cut(placeholder.ReplaceAllString(url, ""), "?")
	_, address, _ = strings.Cut(address, "://")
	segments := strings.Split(strings.TrimSuffix(address, path.Ext(address)), "/")
	if len(segments) > 4 { // as in github.com/OWNER/REPOSITORY/…, without the version
		segments = []string{"", segments[1], segments[2], segments[len(segments)-1]}
	}
	return strings.Trim(notInName.ReplaceAllString(strings.ToLower(strings.Join(segments[1:], "-")), "-"), "-")
}
