package talos

import (
	"fmt"
	"strings"
	"testing"
)

func TestBootSettingsSayWhatOutlastsTheMachineConfig(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ cmdline, meta, want string }{
		{"talos.platform=metal ip=eth0:dhcp talos.config=none", "", "{[] }"},
		{"ip=10.0.0.5::10.0.0.1:255.255.255.0:a:eth0 ip=[2001:db8::5]::[2001:db8::1]:64", "", "{[10.0.0.5 2001:db8::5] }"},
		{"", "addresses:\n  - {address: 10.0.0.6/24, linkName: eth0, layer: platform}", "{[10.0.0.6] }"},
		{"", "addresses: 7", "{[] }"},
		{"talos.config=http://10.0.0.1/secret", "", "{[] talos.config}"},
		{"siderolink.api=https://omni.example?jointoken=secret", "", "{[] siderolink.api}"},
		{"talos.platform=nocloud", "", "{[] talos.platform}"},
	} {
		if got := fmt.Sprint(parseBootSettings(c.cmdline, c.meta)); got != c.want {
			t.Errorf("%q with META %q gives %s, want %s", c.cmdline, c.meta, got, c.want)
		}
	}
}

func FuzzBootSettings(f *testing.F) {
	f.Add("ip=[::1]: talos.config=x", "addresses: [{address: 10.0.0.6/24}]")
	f.Fuzz(func(t *testing.T, cmdline, meta string) {
		if source := parseBootSettings(cmdline, meta).ConfigSource; strings.ContainsAny(source, "= ") {
			t.Errorf("%q has the value of an argument", source)
		}
	})
}
