package canonical

import (
	"fmt"
	"net/netip"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	_ "unsafe" // for go:linkname

	"github.com/siderolabs/talos/pkg/machinery/cel"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/encoder"
	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/nethelpers"
	yamlv4 "go.yaml.in/yaml/v4"

	"github.com/talos-provision/provision/e2e/needs"
)

// machinery keeps its registry internal.
//
//go:linkname registeredKinds github.com/siderolabs/talos/pkg/machinery/config/internal/registry.Kinds
func registeredKinds() []string

//go:linkname newRegistered github.com/siderolabs/talos/pkg/machinery/config/internal/registry.New
func newRegistered(kind, version string) (config.Document, error)

const followsForm = "it follows from the kinds of documents, and from no field: see TestWhatASectionImpliesIsASetting and the tests of links"

const notFilledIn = "the samples do not reach its field, and its document is compared as a whole"

// excluded has the accessors that are not compared for their own sake, each with the reason.
var excluded = map[string]string{
	"DiscoveryServiceConfigs.Name":                "it only labels the endpoint, and v1alpha1 has none",
	"Cluster.AdminKubeconfig.CertOrganization":    "it is a constant",
	"Cluster.AdminKubeconfig.CommonName":          "it is a constant",
	"RAIDArrayConfigs.RAIDLevel":                  "it has one valid value, and its document is compared as a whole",
	"K8sAPIServerConfig.InjectDefaultAuthorizers": followsForm,
	"K8sAPIServerConfig.UseAuthenticationConfig":  followsForm,
	"K8sAuthenticationConfig.Configuration":       "it only counts beside a KubeAPIServerConfig: see TestTheFormHasTheAnonymousAccessThatTheAPIServerUses",
	"K8sProxyConfig.UseConfigFile":                followsForm,

	"ContainerConfigs.DependsOn.Containers.Condition":   notFilledIn,
	"ContainerConfigs.Security.SeccompLocalhostProfile": notFilledIn,
	"K8sAuthenticationWebhookConfig.Version":            notFilledIn,

	"RunDefaultDHCPOperators": followsForm,
}

// An accessor counts as compared if some field of a config changes both its result and the form.
func TestEveryAccessorOfMachineryIsComparedOrExcluded(t *testing.T) {
	t.Parallel()
	needs.NoRace(t)
	compared := map[string]bool{}
	for _, kind := range registeredKinds() {
		findCompared(t, kind, true, compared)
	}
	findCompared(t, Legacy, false, compared) // it has both enabled and disabled
	all := accessorsOf("", reflect.TypeFor[config.Config](), nil)
	for _, accessor := range all {
		if _, has := excluded[accessor]; has == compared[accessor] {
			t.Errorf("%s: compared is %t and excluded is %t: add it to a section, or exclude it with a reason", accessor, compared[accessor], has)
		}
	}
	for accessor := range excluded {
		if !slices.Contains(all, accessor) {
			t.Errorf("machinery has no accessor %s", accessor)
		}
	}
}

// findCompared fills in a document, and changes its fields one by one. flags is the value of all booleans.
func findCompared(t *testing.T, kind string, flags bool, compared map[string]bool) {
	t.Helper()
	document, err := newRegistered(kind, "v1alpha1")
	if err != nil {
		t.Fatal(err)
	}
	if kind != Legacy {
		reflect.ValueOf(document).Elem().FieldByName("Meta").Set(reflect.ValueOf(meta.Meta{MetaAPIVersion: "v1alpha1", MetaKind: kind}))
	}
	fields := fill(reflect.ValueOf(document).Elem(), kind, flags)
	form, provider, err := read(document)
	if err != nil {
		t.Errorf("%s: %v", kind, err)
		return
	}
	results := resultsOf(provider, kind)
	for _, f := range fields {
		was := reflect.New(f.value.Type()).Elem()
		was.Set(f.value)
		f.value.Set(f.other)
		if otherForm, provider, err := read(document); err == nil && len(Diff(form, otherForm)) > 0 {
			other := resultsOf(provider, kind)
			for accessor := range results {
				compared[accessor] = compared[accessor] || results[accessor] != other[accessor]
			}
		}
		f.value.Set(was)
	}
}

func read(document config.Document) (Form, config.Config, error) {
	data, err := encoder.NewEncoder(document, encoder.WithComments(encoder.CommentsDisabled)).Encode()
	if err != nil {
		return nil, nil, err
	}
	if document.Kind() != Legacy {
		data = append([]byte("version: v1alpha1\nmachine: {type: controlplane}\n---\n"), data...)
	}
	provider, err := configloader.NewFromBytes(data)
	if err != nil {
		return nil, nil, err
	}
	form, err := Of(data, Hardware{})
	return form, provider, err
}

func resultsOf(provider config.Config, kind string) map[string]string {
	results, root := map[string]string{}, reflect.TypeFor[config.Config]()
	for method := range root.Methods() {
		if method.Name != "OOMConfig" || kind == method.Name { // it compiles its default expressions at each call
			callMethod("."+method.Name, reflect.ValueOf(provider).MethodByName(method.Name), []reflect.Type{root}, results)
		}
	}
	return results
}

// hasAccessors reports whether a type is an interface of machinery, or a list or map of them. It returns the interface.
func hasAccessors(t reflect.Type) (reflect.Type, bool) {
	if t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	return t, t.Kind() == reflect.Interface && strings.HasSuffix(t.PkgPath(), "/config/config")
}

func accessorsOf(path string, of reflect.Type, above []reflect.Type) (all []string) {
	of, descends := hasAccessors(of)
	if !descends || slices.Contains(above, of) {
		return []string{path[1:]}
	}
	for method := range of.Methods() {
		if method.Type.NumOut() > 0 {
			all = append(all, accessorsOf(path+"."+method.Name, method.Type.Out(0), append(slices.Clip(above), of))...)
		}
	}
	return all
}

func callAccessors(path string, v reflect.Value, above []reflect.Type, results map[string]string) {
	defer func() { _ = recover() }() // some accessors panic for the sample values
	of, descends := hasAccessors(v.Type())
	switch {
	case !descends || slices.Contains(above, of):
		walkAccessors("", v, nil, func(at string, value any) { results[path[1:]] += fmt.Sprint(at, "=", value, "\n") })
	case v.Kind() != reflect.Interface:
		for _, item := range v.Seq2() { // it has one at most, or is a list
			callAccessors(path, item, above, results)
		}
	case !v.IsNil():
		for method := range of.Methods() {
			if method.Type.NumOut() > 0 {
				callMethod(path+"."+method.Name, v.Elem().MethodByName(method.Name), append(slices.Clip(above), of), results)
			}
		}
	}
}

func callMethod(path string, method reflect.Value, above []reflect.Type, results map[string]string) {
	defer func() { _ = recover() }() // as in callAccessors
	volume := slices.Repeat([]reflect.Value{reflect.ValueOf("STATE")}, method.Type().NumIn())
	callAccessors(path, method.Call(volume)[0], above, results)
}

// field is a value in a document, with another one that it may have.
type field struct{ value, other reflect.Value }

// samples has two values for the types that cannot be filled in field by field.
func samples(t reflect.Type, key string) []any {
	expression := func(text string) (e cel.Expression) {
		_ = e.UnmarshalText([]byte(text)) // it only stores the text
		return e
	}
	for suffix, texts := range map[string][]any{
		"machine.type": {"controlplane", "worker"}, "cluster.token": {"a.b", "c.d"}, ".nodeAddressSortAlgorithm": {"v1", "v2"}, "cni.name": {"flannel", "none"},
		"diskSelector.name": {"", "a"}, "diskSelector.type": {"ssd", "hdd"}, ".cpu": {"1000m", "2000m"}, ".memory": {"1GiB", "2GiB"},
		".swap": {"1GiB", "2GiB"}, "cpu.limit": {"1000m", "2000m"},
		"VolumeConfig.name": {"STATE", "EPHEMERAL"}, "LinkAliasConfig.name": {"a", "a%d"}, "RoutingRuleConfig.name": {"1", "2"}, "peer.name": {"a", "b"},
	} {
		if strings.HasSuffix(key, suffix) && t.Kind() == reflect.String {
			return texts
		}
	}
	return map[reflect.Type][]any{
		reflect.TypeFor[string]():           {"10.0.0.1", "10.0.0.2"},
		reflect.TypeFor[[]byte]():           {[]byte("a"), []byte("b")},
		reflect.TypeFor[map[string]any]():   {map[string]any{"cpu": "1", "memory": "1"}, map[string]any{"cpu": "2", "memory": "2"}},
		reflect.TypeFor[*url.URL]():         {&url.URL{Scheme: "tcp", Host: "a:1"}, &url.URL{Scheme: "tcp", Host: "b:1"}},
		reflect.TypeFor[netip.Addr]():       {netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")},
		reflect.TypeFor[netip.AddrPort]():   {netip.MustParseAddrPort("10.0.0.1:1"), netip.MustParseAddrPort("10.0.0.2:1")},
		reflect.TypeFor[netip.Prefix]():     {netip.MustParsePrefix("10.1.0.0/16"), netip.MustParsePrefix("10.2.0.0/16")},
		reflect.TypeFor[nethelpers.Scope](): {nethelpers.ScopeLink, nethelpers.ScopeHost},
		reflect.TypeFor[cel.Expression]():   {expression("true"), expression("false")},
	}[t]
}

// fill gives a value and all below it some content, and returns its leaves.
func fill(v reflect.Value, key string, flags bool) (fields []field) {
	values := samples(v.Type(), key)
	if values == nil {
		values = decodedSamples(v.Type())
	}
	switch {
	case values != nil:
	case v.Kind() == reflect.Bool:
		values = []any{flags, !flags}
	case v.CanInt(), v.CanUint():
		values = []any{1, 2}
	case v.Kind() == reflect.String:
		values = []any{"a", "b"}
	default:
		return fillContent(v, key, flags)
	}
	v.Set(reflect.ValueOf(values[0]).Convert(v.Type()))
	for _, other := range values[1:] {
		fields = append(fields, field{v, reflect.ValueOf(other).Convert(v.Type())})
	}
	return fields
}

func fillContent(v reflect.Value, key string, flags bool) (fields []field) {
	switch v.Kind() { //nolint:exhaustive // a document has no others
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return append(fill(v.Elem(), key, flags), field{v, reflect.Zero(v.Type())})
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return fill(v.Index(0), key, flags)
	case reflect.Map:
		item := reflect.New(v.Type().Elem()).Elem()
		fields = fill(item, key, flags) // only a pointer's stay connected to the map
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("a").Convert(v.Type().Key()), item)
		return append(fields, field{v, reflect.Zero(v.Type())})
	case reflect.Struct:
		for f, value := range v.Fields() {
			if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); f.IsExported() && !slices.Contains([]string{"apiVersion", "kind", "version"}, name) {
				fields = append(fields, fill(value, strings.TrimSuffix(key+"."+name, "."), flags)...)
			}
		}
	}
	return fields
}

// decodedSamples returns values of a type that has its own decoding, from the texts that it accepts.
func decodedSamples(t reflect.Type) (values []any) {
	decodes := slices.ContainsFunc([]string{"UnmarshalYAML", "UnmarshalText"}, func(name string) bool {
		_, has := reflect.PointerTo(t).MethodByName(name)
		return has
	})
	if !decodes || t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Pointer {
		return nil
	}
	texts := []string{"'1000'", "'2000'", "'-1GiB'", "'50%'", "802.1q", "802.1ad", "raid1", "tcp", "udp", "'1.0'", "'1.2'", "'02:00:00:00:00:01'", "'02:00:00:00:00:02'"}
	for _, text := range texts {
		if value := reflect.New(t); yamlv4.Unmarshal([]byte(text), value.Interface()) == nil {
			values = append(values, value.Elem().Interface())
		}
	}
	for n := 0; len(values) < 2 && n < 4 && (reflect.Zero(t).CanInt() || reflect.Zero(t).CanUint()); n++ { // an enumeration
		if value := reflect.ValueOf(n).Convert(t).Interface(); n > 0 && !strings.Contains(fmt.Sprint(value), "(") && !slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	switch len(values) {
	case 0:
		return nil
	case 1:
		return append(values, reflect.Zero(t).Interface())
	}
	return values
}
