package machineconfig

import (
	"errors"
	"testing"
)

func TestATemplateOfTopfHasTheNamesAndTheOrderOfSprout(t *testing.T) {
	t.Parallel()

	for text, want := range map[string]string{
		`{{ "a" | base64Encode }} {{ "YQ==" | base64Decode | toUpper }} {{ .data.zones | toJSON }} {{ "7" | toInt }}`: `YQ== A ["x","y"] 7`,
		`a:{{ get "net" .data | omit "dns" | toYAML | nindent 2 }}`:                                                   "a:\n  vlan: 7",
		`{{ .data | hasKey "mtu" }} {{ .data | pick "mtu" }} {{ .data.zones | append "z" | without "x" }}`:            "true map[mtu:9000] [y z]",
		`{{ .ip | regexSplit "[.]" 2 }} {{ .name | regexReplaceAll "^n" "w" }} {{ regexReplaceAll "^n" "w" .name }}`:  "[10 20.0.11] w1 w1",
		`{{ dig "net" "vlan" .data | default 1 }} {{ dig "x" "y" .data | default 1 }} {{ .data | dig "mtu" }}`:        "7 1 9000",
		`{{ .data | dig "net.vlan" | default 1 }} {{ dict "a.b" 2 | dig "a\\.b" }}`:                                   "7 2",
		// An older topf has sprig.
		`{{ get .data "mtu" }} {{ regexReplaceAll "^n" .name "w" }} {{ dig "net" "x" 1 .data }}`:                      "9000 w1 1",
		`{{ dig "mtu" 0 .data | default 1 }} {{ dig "mtu" "" .data | default 1 }} {{ dig "x" "" .data | default 1 }}`: "9000 9000 1",
	} {
		if out, err := fill("x.yaml.tpl", []byte(text), nodeWithData()); err != nil || string(out) != want {
			t.Errorf("%s\ngives %q, %v; want %q", text, out, err, want)
		}
	}
}

func TestOurOwnTemplatesKeepTheOrderOfSprig(t *testing.T) {
	t.Parallel()

	const text = `{{ regexReplaceAll "X" "host-X" .name }} {{ dig "x" "y" .data | default 1 }}`

	if out, err := fill("x.yaml.tmpl", []byte(text), nodeWithData()); err != nil || string(out) != "host-n1 y" {
		t.Errorf("it gives %q, %v", out, err)
	}
}

func TestAReplacementThatBothVersionsOfTopfCouldMeanIsNotGuessed(t *testing.T) {
	t.Parallel()

	out, err := fill("x.yaml.tpl", []byte("a: b\n"+`{{ regexReplaceAll "X" "host-X" .name }}`), nodeWithData())
	if place, is := errors.AsType[atLine](err); !is || place.line != 2 {
		t.Errorf("it gives %q, %v; want an error in line 2", out, err)
	}

	// In sprig, this call would only return the value.
	if out, err := fill("x.yaml.tpl", []byte(`{{ .ip | regexReplaceAll "[^0-9]" "-" }}`), nodeWithData()); err != nil || string(out) != "10-20-0-11" {
		t.Errorf("it gives %q, %v", out, err)
	}
}
