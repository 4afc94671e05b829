package machineconfig

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/template"

	sprig "github.com/go-task/slim-sprig/v3"

	"github.com/talos-provision/provision/inventory"
)

// valuesOf returns the values for a template. The keys are those of the inventory (.talosVersion,
// .labels.role) and the Go names (.TalosVersion). Unset values are missing, so that their use is an
// error. Otherwise Talos would accept a config with a gap. The account of the BMC is left out.
func valuesOf(n inventory.Node, d nodeData) map[string]any {
	values := map[string]any{"labels": Labels(n), "Labels": Labels(n), "id": n.ID(), "ID": n.ID()}
	node := reflect.ValueOf(n)
	for i := range node.NumField() {
		field := node.Type().Field(i)
		if !field.IsExported() || node.Field(i).IsZero() && field.Type.Kind() != reflect.Bool {
			continue
		}
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch field.Type.Kind() {
		case reflect.String, reflect.Bool, reflect.Slice:
			values[name], values[field.Name] = node.Field(i).Interface(), node.Field(i).Interface()
		default: // labels are added elsewhere, and a machine config needs neither bmc nor schematic
		}
	}
	values["data"] = d.merged(func(dataSource) bool { return true })
	addDerivedValues(values, n)
	addTopfValues(values, n, d)
	return values
}

// addDerivedValues adds values that a machine config needs in another form.
func addDerivedValues(values map[string]any, n inventory.Node) {
	if bits, ok := inventory.MaskBits(n.Netmask); ok && n.IP != "" {
		values["cidr"] = fmt.Sprintf("%s/%d", n.IP, bits)
	}
	if gateway, err := netip.ParseAddr(n.Gateway); err == nil {
		values["defaultRoute"] = defaultRoute(gateway)
	}
	if w, err := networkOf(n); err == nil && n.IP != "" {
		values["link"] = w.Link()
	}
	if w, err := n.Network(); err == nil && w.Bond != nil {
		values["bond"] = map[string]any{"mode": w.Bond.Mode, "members": w.Cards()}
	} else if err == nil && n.Interface != "" {
		values["nic"] = w.Card.Name()
	}
}

// Labels returns the labels of a node, and never nil.
func Labels(n inventory.Node) map[string]string {
	if n.Labels == nil {
		return map[string]string{}
	}
	return n.Labels
}

// fill executes a template with a node's values. The error is an atLine, and only contains names
// from the template.
func fill(name string, text []byte, n inventory.Node) ([]byte, error) {
	return fillWithin(newBudget(maxFilling), name, text, n, plainData(n), Config{})
}

// fillWithin is fill with a budget and data. For a patch, base is the config that it applies to.
func fillWithin(b *budget, name string, text []byte, n inventory.Node, d nodeData, base Config) ([]byte, error) {
	values := valuesOf(n, d)
	functions := b.functions(text)
	// With one argument, has reports whether the inventory sets a value.
	functions["has"] = func(item any, list ...any) (any, error) {
		if key, isKey := item.(string); isKey && len(list) == 0 {
			return values[key] != nil, nil
		}
		return b.limited(library()["has"])(append([]any{item}, list...)...)
	}
	b.addSproutCalls(functions, name)
	var patchErr error
	functions["nodePatch"] = func(version string) (patch string, _ error) {
		patch, patchErr = generatePatch(n, base, version)
		return patch, patchErr
	}
	t, err := template.New(name).Option("missingkey=error").Funcs(functions).Parse(string(text))
	if err == nil {
		err = b.watch(t)
	}
	if err != nil {
		return nil, misreadTemplate(name, err)
	}
	var out bytes.Buffer
	err = t.Execute(b.writer(&out), values)
	switch {
	case b.spent != nil:
		return nil, b.spent
	case patchErr != nil:
		line, _ := lineIn(name, err)
		return nil, hinted{atLine{line, patchErr.Error()}, "fix or remove it"}
	case err != nil:
		return nil, misfilled(name, text, err, values, n)
	}
	return out.Bytes(), nil
}

var (
	lineOfTemplate  = regexp.MustCompile(`^:(\d+)(?::\d+)?: `)
	missingKey      = regexp.MustCompile(`map has no entry for key "([^"]*)"$`)
	belowData       = regexp.MustCompile(`at <\$?(\.Node)?\.[Dd]ata\.`)
	unknownFunction = regexp.MustCompile(`^function "(\w+)" not defined$`)
)

// lineIn returns the line in a template's error.
func lineIn(name string, err error) (line int, message string) {
	message = strings.TrimPrefix(err.Error(), "template: "+name)
	if m := lineOfTemplate.FindStringSubmatch(message); m != nil {
		line, _ = strconv.Atoi(m[1])
		message = message[len(m[0]):]
	}
	return max(line, 1), message
}

func misreadTemplate(name string, err error) error {
	line, message := lineIn(name, err)
	hint := "fix the part between {{ and }}"
	if m := unknownFunction.FindStringSubmatch(message); m != nil {
		message = "unknown function " + m[1]
		hint = "a node value starts with a dot, like {{ .name }}"
		if sprig.GenericFuncMap()[m[1]] != nil {
			hint = "sprig functions that depend on the host or mutate a value are not available: put the value into data, or a secret into a sops file of dataFiles, and read it as {{ .data.NAME }}"
		}
	}
	return hinted{atLine{line, "it is not a valid template: " + withoutValues(message)}, hint}
}

// misfilled explains the error of a template with a text. The library's message may have any value, so only what stands in
// the text is repeated (I9).
func misfilled(name string, text []byte, err error, values map[string]any, n inventory.Node) error {
	line, message := lineIn(name, err)
	if unset, is := errors.AsType[hinted](err); is {
		return unset
	}
	if function, is := errors.AsType[tooLarge](err); is {
		return hinted{atLine{line, function.Error()}, "use smaller values"}
	}
	if errors.Is(err, errAmbiguousReplacement) {
		return hinted{atLine{line, errAmbiguousReplacement.Error()}, "rename the file to .tmpl, and pass the expression, the text and then the replacement"}
	}
	if r, is := errors.AsType[refusal](err); is {
		if !bytes.Contains(text, []byte(strconv.Quote(string(r)))) {
			r = "its message is not shown, because it may contain a secret"
		}
		return hinted{atLine{line, fmt.Sprintf("it rejects %s: %s", n.ID(), r)}, "give the node the value that the template requires"}
	}
	if m := missingKey.FindStringSubmatch(message); m != nil && bytes.Contains(text, []byte("."+m[1])) {
		hint := fmt.Sprintf("set it, or guard that part with {{ if has %q }}; available values are %s", m[1], strings.Join(namesOf(values), ", "))
		switch _, isLabel := n.Labels[m[1]]; {
		case m[1] == "RuntimeData":
			hint = "a config does not depend on the running node: use .TalosVersion or .SchematicID"
		case belowData.MatchString(message):
			hint = "set it under data, or give it a default; the values of dataFiles are only for the content of files"
		case isLabel:
			hint = fmt.Sprintf("did you mean .labels.%s?", m[1])
		}
		return hinted{atLine{line, fmt.Sprintf("%s has no value for %s", n.ID(), m[1])}, hint}
	}
	if strings.Contains(message, "exceeded maximum template depth") { // a fast host gets there before the time limit
		return hinted{atLine{line, "it recurses infinitely"}, "fix the loop there"}
	}
	// Otherwise, a function was used with an unsuitable value.
	return hinted{atLine{line, "it cannot be rendered for " + n.ID()}, "fix the part between {{ and }}"}
}

// namesOf returns the names as they are written in the inventory.
func namesOf(values map[string]any) []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if name[0] >= 'a' && name[0] <= 'z' {
			names = append(names, name)
		}
	}
	return names
}
