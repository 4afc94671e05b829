package inventory_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/inventory/internal/messagetest"
)

func TestMistakesInChecksAndHooksAreToldAtTheirPlace(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"checks:\n- {program: [x]}":                                                                              "_defaults.yaml:3:5: error: upgrade.checks[0] has no name",
		"checks:\n- {name: a, program: [x]}\n- {name: b}":                                                        "_defaults.yaml:4:5: error: upgrade.checks[1] has 0 check types",
		"checks:\n- {name: a, program: [x], prometheus: {url: http://p, alert: x}}":                              "has 2 check types",
		"checks:\n- {name: a, timeout: -5m, program: [x]}":                                                       `upgrade.checks[0].timeout: "-5m" … duration`,
		"checks:\n- {name: a, program: [x]}\n- {name: a, program: [y]}":                                          "upgrade.checks has two … a;",
		"checks:\n- {name: a, prometheus: {alert: x}}":                                                           "_defaults.yaml:3:27: error: upgrade.checks[0].prometheus has no url",
		"checks:\n- {name: a, prometheus: {url: http://p, alert: x, query: y}}":                                  "needs an alert or a query",
		"checks:\n- {name: a, prometheus: {url: http://p, alert: x, tokenEnv: A, tokenFile: b}}":                 "has a tokenFile and a tokenEnv",
		"checks:\n- {name: a, prometheus: {url: p, alert: x}}":                                                   "upgrade.checks[0].prometheus.url: \"p\" … URL",
		"checks:\n- {name: a, prometheus: {url: 'http://u:secret@p', alert: x}}":                                 "… credentials",
		"checks:\n- {name: a, object: {apiVersion: v1, kind: Node}}":                                             "upgrade.checks[0].object … apiVersion, kind and expression",
		"checks:\n- {name: a, object: {apiVersion: v1, kind: Secret, expression: 'true'}}":                       "reads a Secret",
		"checks:\n- {name: a, object: {apiVersion: v1, kind: Node, name: n, selector: a=b, expression: 'true'}}": "has a name and a selector",
		"checks:\n- {name: a, object: {apiVersion: v1, kind: Node, selector: 'a=(', expression: 'true'}}":        `object.selector: "a=("`,
		"checks:\n- {name: a, object: {apiVersion: v1, kind: Node, expression: 'status.phase = 1'}}":             "character 14,",
		"checks:\n- {name: a, object: {apiVersion: v1, kind: Node, expression: 'ceph.health'}}":                  "undeclared reference to 'ceph'",
		"checks:\n- {name: a, object: {apiVersion: v1, kind: Node, expression: '1 + 1'}}":                        "type int",
		"checks:\n- {name: a, object: {apiVersion: v1, kindd: Node}}":                                            "unknown key upgrade.checks[0].object.kindd",
		"hooks:\n- {name: a, before: {program: [x]}}":                                                            "upgrade.hooks[0] … around",
		"hooks:\n- {name: a, around: node}":                                                                      "upgrade.hooks[0] does nothing",
		"hooks:\n- {name: a, around: run, before: {program: [x]}}":                                               `"run" … node or upgrade`,
		"hooks:\n- {name: a, around: node, after: {program: [x], jobFile: y}}":                                   "upgrade.hooks[0].after has a program and a jobFile",
		"hooks:\n- {name: a, around: node, after: {program: ['']}}":                                              "upgrade.hooks[0].after.program has no name",
	} {
		text = "upgrade:\n  " + strings.ReplaceAll(text, "\n", "\n  ") + "\n"
		_, findings := load(t, tree(t, map[string]string{"k/_defaults.yaml": text, "k/node-01.yaml": "serial: A1\n"}))
		told := ""
		for _, f := range findings {
			told += f.String() + "\n"
		}
		if !messagetest.Contains(told, want) {
			t.Errorf("%s\ngives %s\nwant  %s", text, told, want)
		}
		if strings.Contains(told, "secret") {
			t.Error("a password is told:", told)
		}
	}
}

func TestFilesOfAPolicyAreBesideTheFileThatNamesThem(t *testing.T) {
	t.Parallel()
	known := clean(t, map[string]string{
		"k/_defaults.yaml": "upgrade:\n  checks:\n  - {name: a, prometheus: {url: http://p, alert: x, caFile: ../ca.pem, tokenFile: /etc/token}}\n" +
			"  hooks:\n  - {name: b, around: node, before: {jobFile: jobs/b.yaml}}\n",
		"k/node-01.yaml": "serial: A1\n",
	})
	for range 2 { // reading changes nothing
		policy := known.Policy("k").In("/nodes")
		at := policy.Checks[0].Prometheus
		if diff := cmp.Diff([]string{"/nodes/ca.pem", "/etc/token", "/nodes/k/jobs/b.yaml"}, []string{at.CAFile, at.TokenFile, policy.Hooks[0].Before.JobFile}); diff != "" {
			t.Error(diff)
		}
	}
}
