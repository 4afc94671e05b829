package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/cli/session"
	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/e2e/support/clitest"
	"github.com/talos-provision/provision/inventory"
)

// Users copy the examples of the documentation, so the examples must load without a finding.
func TestTheExamplesOfTheDocumentationAreSound(t *testing.T) {
	t.Parallel()
	tree, findings, err := inventory.Load("../../../docs/examples/nodes")
	if err != nil || len(findings) > 0 || len(tree.Nodes) != 4 {
		t.Errorf("%d nodes, error %v, findings:\n%v", len(tree.Nodes), err, findings)
	}
	a := &session.App{Flags: session.Flags{Config: "../../../docs/examples/provision.yaml"}}
	c, err := a.LoadConfig()
	if err != nil {
		t.Fatal(err)
	}
	if want := settings.Default().Power; c.Power != want {
		t.Errorf("power is %+v, want the defaults %+v, as the comment in the file says", c.Power, want)
	}
}

// A mistake in provision.yaml must be reported with its file, line and field.
func TestMistakesInTheConfigurationAreToldByFileAndLine(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		text string
		want []string
	}{
		"unknown key":     {"dhcp:\n  mod: server\n", []string{"provision.yaml:2:3: unknown key dhcp.mod; did you mean dhcp.mode?"}},
		"odd key":         {"client: {zzz: 1}\n", []string{"provision.yaml:1:10: unknown key client.zzz;", "server, tokenFile"}},
		"no settings":     {"network: eno1\n", []string{"provision.yaml:1:10: network ", "keys: interface, interfaces, address"}},
		"no unit":         {"budgets: {bootTimeout: 15}\n", []string{`provision.yaml:1:24: budgets.bootTimeout is "15"`, "such as 15m"}},
		"half a range":    {"dhcp:\n  subnets:\n  - {cidr: 10.0.0.0/24, range: 10.0.0.100-120}\n", []string{`provision.yaml:3:32: dhcp.subnets[0].range is "10.0.0.100-120"`, "10.20.0.100-10.20.0.199"}},
		"all at once":     {"state: [a]\nnetwrk: {}\n", []string{"provision.yaml:1:8: state is ", "provision.yaml:2:1: unknown key netwrk; did you mean network?"}},
		"broken":          {"dhcp: {\n", []string{"provision.yaml:"}},
		"twice":           {"state: a\nstate: b\n", []string{"provision.yaml:2: mapping key"}},
		"bad range":       {"dhcp:\n  subnets:\n  - {cidr: 10.0.0.0/24, range: 10.0.0.9}\n", []string{"provision.yaml", "10.0.0.9", "10.20.0.100-10.20.0.199"}},
		"bad duration":    {"power:\n  window: soon\n", []string{"provision.yaml:2:11", "soon"}},
		"nested key":      {"powerDrivers:\n- {name: a, on: [b], off: [c]}\n", []string{"provision.yaml:2:27: powerDrivers[0].off"}},
		"unknown mode":    {"dhcp: {mode: relay}\n", []string{`provision.yaml:1:14: dhcp.mode is "relay"`, "server, proxy or off"}},
		"half a machine":  {"power: {parallel: 0.5}\n", []string{`provision.yaml:1:19: power.parallel is "0.5"`, "whole number"}},
		"a tab":           {"network:\n\tinterface: eno1\n", []string{"provision.yaml:2: ", "indent with spaces, not tabs"}},
		"no parallelism":  {"power: {parallel: 0}\n", []string{"power.parallel"}},
		"no CEL":          {"upgrade:\n  checks:\n  - name: a\n    object: {apiVersion: v1, kind: Node, expression: status.x = 1}\n", []string{"provision.yaml:4:54: upgrade.checks[0].object.expression: ", "character 10"}},
		"no address":      {"upgrade: {checks: [{name: a, prometheus: {url: p, alert: x}}]}\n", []string{`provision.yaml:1:48: upgrade.checks[0].prometheus.url: "p"`, "URL"}},
		"odd check":       {"upgrade:\n  checks:\n  - {name: a}\n  - {name: b}\n", []string{"provision.yaml:3:5: upgrade.checks[0] has 0", "object, prometheus and program", "provision.yaml:4:5: upgrade.checks[1] has 0"}},
		"odd hook":        {"upgrade:\n  hooks:\n  - {name: a, around: node}\n", []string{"provision.yaml:3:5: upgrade.hooks[0] does nothing"}},
		"nobody's subnet": {"dhcp:\n  subnets:\n  - {cidr: 10.0.0.0/24, range: 10.0.0.9-10.0.0.10}\n", []string{"network", "interface or address"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := t.TempDir() + "/provision.yaml"
			clitest.WriteFile(t, file, tc.text)
			r := provision(t, "inventory", "validate", "--config", file)
			if r.status != session.ExitUsage {
				t.Errorf("status %d, want %d", r.status, session.ExitUsage)
			}
			for _, want := range tc.want {
				if !strings.Contains(r.err, want) {
					t.Errorf("error output %q lacks %q", r.err, want)
				}
			}
		})
	}
}

func TestAConfigurationMayBeEmptyOrMerged(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{
		"nothing":      "",
		"comments":     "# dhcp: {mode: proxy}\n",
		"a mark":       "---\n",
		"null":         "~\n",
		"one merged":   "dhcp: &a {mode: \"off\"}\n<<: {state: /srv}\n",
		"several":      "dhcp:\n  <<: [{mode: \"off\"}, {mode: server}]\n",
		"empty values": "dhcp:\nnetwork:\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			file := filepath.Join(t.TempDir(), "provision.yaml")
			clitest.WriteFile(t, file, text)
			a := &session.App{Flags: session.Flags{Config: file}}
			c, err := a.LoadConfig()
			if err != nil {
				t.Fatal(err)
			}
			if off := strings.Contains(text, "off"); (c.DHCP.Mode == settings.ModeOff) != off {
				t.Errorf("dhcp.mode is %q", c.DHCP.Mode)
			}
		})
	}
}

// The test reads the reference inventory in the form that is printed for other programs.
func TestShowGivesTheMergedValues(t *testing.T) {
	t.Parallel()
	r := provision(t, "inventory", "show", "--inventory", "../../../inventory/testdata/reference/nodes", "--node", "node-01", "-o", "json")
	if r.status != session.ExitDone {
		t.Fatalf("status %d: %s", r.status, r.err)
	}
	for _, want := range []string{`"serial": "ABCDEFGHIJ01"`, `"vlan": "1234"`, `"install": true`, `"talosVersion": "v1.9.5"`, `"ntp": "fr.pool.ntp.org"`} {
		if !strings.Contains(r.out, want) {
			t.Errorf("output lacks %s:\n%s", want, r.out)
		}
	}
}
