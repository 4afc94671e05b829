package machineconfig

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
)

func nodeWithData() inventory.Node {
	return inventory.Node{
		Name: "n1", Cluster: "k8s", IP: "10.20.0.11", TalosVersion: "v1.14.1", MACs: []string{"b", "a"}, Labels: map[string]string{"role": "controlplane"},
		Data: inventory.Data{"mtu": 9000, "off": false, "zones": []any{"x", "y"}, "net": inventory.Data{"vlan": 7, "dns": []any{"a"}}},
	}
}

func TestFunctionsDoWhatOperatorsKnowFromHelm(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{{ .ip | splitList "." | last }} {{ .data.mtu | quote }} {{ .name | b64enc | b64dec | upper }}`:                  `11 "9000" N1`,
		`{{ .data.none | default "y" }} {{ default 1 .data.no.such.key }} {{ .data.mtu | default 1 }}`:                    "y 1 9000",
		`{{ .vlan | default 1 }} {{ $.labels.rack | default "r" }} {{ .labels.role | default "r" }}`:                      "1 r controlplane",
		`{{ with .data.net }}{{ .x | default $.name }}{{ end }} {{ $n := .data }}{{ upper (default "a" ($n.x)) }}`:        "n1 A",
		`{{ if empty .data.x }}{{ coalesce .data.x .data.net.vlan }}{{ end }} {{ (.data.net).x | default 2 }}`:            "7 2",
		`{{ range .data.none | default list }}x{{ end }}{{ if index .data "none" }}x{{ end }}{{ required "" .data.off }}`: "false",
		`{{ hasKey .data "mtu" }} {{ hasKey .data "x" }} {{ hasKey .labels "role" }} {{ hasKey .Node.Data "x" }}`:         "true false true false",
		`{{ dig "net" "vlan" 1 .data }} {{ dig "x" "y" 1 .data }} {{ dig "labels" "rack" "r" . }}`:                        "7 1 r",
		`{{ has "ip" }} {{ has "vlan" }} {{ has "install" }} {{ has "x" .data.zones }} {{ .macs | has "c" }}`:             "true false true true false",
		`a:{{ .data.net | toYaml | nindent 2 }}`:                                                                          "a:\n  dns:\n    - a\n  vlan: 7",
		`{{ keys .data }} {{ values .data.net }} {{ sortAlpha .macs }} {{ .macs }} {{ slice .name 1 }}`:                   "[mtu net off zones] [[a] 7] [a b] [b a] 1",
		`{{ until (add 1 2) }} {{ seq 2 2 6 }} {{ eq (sub .data.mtu 1) 8999 }} {{ mustLast .data.zones }}`:                "[0 1 2] 2 4 6 true y",
		`{{ semverCompare ">= 1.14.0-0" .TalosVersion }} {{ regexReplaceAll "^n(.)" .name "w$1" }}`:                       "true w1",
		`{{ .Node.Host }} {{ .Node.IP }} {{ .Node.Role }} {{ .ClusterName }}`:                                             "n1 10.20.0.11 control-plane k8s",
	} {
		if out, err := fill("x", []byte(text), nodeWithData()); err != nil || string(out) != want {
			t.Errorf("%s\ngives %q, %v; want %q", text, out, err, want)
		}
	}
}

func TestWhatATemplateCannotDoIsAnErrorAtItsLine(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`{{ .data.none }}`:                                                   "no value for none",
		`{{ if .data.none }}{{ end }}`:                                       "no value for none",
		`{{ .data.none | upper | default "a" }}`:                             "no value for none",
		`{{ .Node.RuntimeData.TalosVersion }}`:                               "no value for RuntimeData",
		`{{ index .data "none" }}`:                                           "not set",
		`{{ .data.none | required "name a zone" }}`:                          "name a zone",
		`{{ fail (print "it is " .data.mtu) }}`:                              "not shown",
		`{{ b64dec "%" }}`:                                                   "cannot be rendered",
		`{{ fromJson "{" }}`:                                                 "cannot be rendered",
		`{{ div 1 0 }}`:                                                      "cannot be rendered",
		`{{ upper }}`:                                                        "cannot be rendered",
		`{{ env "HOME" }}`:                                                   "function env",
		`{{ now }}`:                                                          "function now",
		`{{ set .data "a" 1 }}`:                                              "function set",
		`{{ repeat 2000000000 "ab" }}`:                                       "too large",
		`{{ until 2000000000 }}`:                                             "too large",
		`{{ seq 1 1 2000000000 }}`:                                           "too large",
		`{{ indent 2000000 "a\nb\nc" }}`:                                     "too large",
		`{{ replace "" (repeat 9999 "a") (seq 9999) }}`:                      "too large",
		`{{ join (repeat 9999 "a") (until 9999) }}`:                          "too large",
		`{{ uniq (until 99999) }}`:                                           "too large",
		`{{ regexReplaceAll "" (seq 999) (seq 999) }}`:                       "too large",
		`{{ regexMatch "(a*){999}b" (repeat 999999 "a") }}`:                  "too large",
		`{{ printf "%999999v" (until 99) }}`:                                 "more than 4 MiB",
		`{{ untilStep 0 9223372036854775807 4611686018427387904 }}`:          "too large",
		`{{ $x := list 1 }}{{ range 60 }}{{ $x = list $x $x }}{{ end }}`:     "too large",
		`{{ $x := "a" }}{{ range 999 }}{{ $x = toJson (list $x) }}{{ end }}`: "too large",
		`{{ range 99 }}{{ $x := repeat 4000000 "a" }}{{ end }}`:              "too large",
	} {
		_, err := fillWithin(newBudget(maxAge), "x", []byte("\n"+text), nodeWithData(), plainData(nodeWithData()), Config{})
		if at, is := errors.AsType[atLine](err); !is || !strings.Contains(at.message, want) || at.line != 2 && !strings.Contains(want, "MiB") {
			t.Errorf("%s: %v; want %q in line 2", text, err, want)
		}
	}
}

func TestEveryListedFunctionExistsAndLeavesTheBuiltInOnesAlone(t *testing.T) {
	t.Parallel()
	builtIn := strings.Fields("and call eq ge gt html index js le len lt ne not or print printf println slice urlquery nodePatch")
	for name, f := range library() {
		if !f.do.IsValid() || slices.Contains(builtIn, name) {
			t.Errorf("%s does not exist, or replaces a function of Go", name)
		}
	}
}
