package inventory_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory"
)

func TestDataIsMergedKeyByKeyAndKeepsItsText(t *testing.T) {
	t.Parallel()
	loaded := clean(t, map[string]string{
		"_defaults.yaml": "data: {net: {mtu: 1500, dns: [a, b], vlan: 7}, kept: [1.10, 0644, 1e3, 2026-01-01, '1'], typed: [0.5, -3, true]}\ndataFiles: [_a.yaml]\n",
		"c/n1.yaml":      "\ndata: {net: {mtu: 9000, dns: [c], vlan: null}}\ndataFiles: [_b.yaml]\n",
		"c/n2.yaml":      "data: null\ndataFiles: null\n",
		"c/n3.yaml":      "",
	})
	want := inventory.Data{"net": inventory.Data{"mtu": 9000, "dns": []any{"c"}}, "kept": []any{"1.10", "0644", "1e3", "2026-01-01", "1"}, "typed": []any{0.5, -3, true}}
	n1, n2, n3 := node(t, loaded, "n1"), node(t, loaded, "n2"), node(t, loaded, "n3")
	if diff := cmp.Diff(want, n1.Data); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(inventory.Data{"mtu": 1500, "dns": []any{"a", "b"}, "vlan": 7}, n3.Data["net"]); diff != "" {
		t.Errorf("its sibling (-want +got):\n%s", diff)
	}
	if got := strings.Join(append(n1.DataFiles, n1.Origin("data.net").String(), n1.Origin("data.kept").String()), " "); got != "_a.yaml _b.yaml c/n1.yaml:2 _defaults.yaml:1" {
		t.Errorf("files and origins: %s", got)
	}
	if len(n2.DataSources()) > 0 || len(n2.Data) > 0 {
		t.Errorf("null leaves %v", n2.DataSources())
	}
}

func TestMistakesInDataAreReportedOnce(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"data: [a]":                       "data must be a mapping",
		"data: {a: {b: 1, b: 2}}":         "data.a.b is set twice",
		"data: {a: &x {}, b: {<<: *x}}":   "merge keys",
		"data: {a: [!vault x]}":           "has the tag !vault",
		"dataFiles: ['exec:cat secrets']": "cannot be a command",
		"data: {a: " + strings.Repeat("[", 70) + strings.Repeat("]", 70) + "}":                       "64 levels",
		"data: {a: &x " + strings.Repeat("x", 10_000) + ", b: [" + strings.Repeat("*x,", 200) + "]}": "1 MiB",
		"ip: ENC[AES256_GCM,data:x,type:str]\ninstall: true\nsops: {version: 3.9.0}\n":               "dataFiles",
	} {
		if _, findings := load(t, tree(t, one(text))); len(findings) != 1 || !findings.HasErrors() || !strings.Contains(findings.String(), want) {
			t.Errorf("%.50s: %s\nwant only %s", text, findings, want)
		}
	}
}
