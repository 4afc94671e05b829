package reference

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
)

func TestAKeyHasTheDefaultOfItsField(t *testing.T) {
	t.Parallel()
	keys, err := keysOf("../../..", "", reflect.ValueOf(settings.Default()))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"power.window": "10s", "budgets.bootTimeout": "15m", "upgrade.grace": "1m30s", "dhcp.unicast": "false", "power.perRack": "0",
		"inventory": "nodes", "network.address": "", "dhcp.subnets[].range": "", "upgrade.hooks[].before.program": "",
	} {
		if at := slices.IndexFunc(keys, func(k key) bool { return k.Name == name }); at < 0 || keys[at].Default != want {
			t.Errorf("there is no key %s with the default %q", name, want)
		}
	}
}

func TestAKeyWithoutACommentIsAnError(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	folder := filepath.Join(root, "cmd/provision/settings")
	if err := os.MkdirAll(folder, 0o750); err != nil {
		t.Fatal(err)
	}
	read := func(comment string) ([]key, error) {
		source := "package settings\ntype Talos struct {\n" + comment + "\nDelivery string\n// Kexec is a shortcut.\nKexec bool\n}\n"
		if err := os.WriteFile(filepath.Join(folder, "a.go"), []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}
		return keysOf(root, "talos.", reflect.ValueOf(settings.Talos{Delivery: "api"}))
	}
	want := []key{{"talos.delivery", "api", "The way of a config."}, {"talos.kexec", "false", "A shortcut."}}
	if got, err := read("// Delivery is the way\n// of a config."); err != nil || !slices.Equal(got, want) {
		t.Errorf("keys %v, error %v, want %v", got, err, want)
	}
	if _, err := read(""); err == nil || !strings.Contains(err.Error(), "talos.delivery") {
		t.Errorf("error %v, want one that names the key", err)
	}
}

func TestTheKeysOfATemplateAreFoundWithTheirPaths(t *testing.T) {
	t.Parallel()
	got := keysIn("# a: b\ndhcp:\n{{- if .A}}\n  subnets:\n  - cidr: {{.B}}\n    dns:\n    - {{.}}\n{{- end}}\nsite: x\n")
	if want := []string{"dhcp", "dhcp.subnets", "dhcp.subnets.cidr", "dhcp.subnets.dns", "site"}; !slices.Equal(got, want) {
		t.Errorf("keys %v, want %v", got, want)
	}
}
