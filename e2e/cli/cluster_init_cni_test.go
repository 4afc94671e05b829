package cli_test

import (
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
)

func TestTheCNICanBeChosenUntilTheClusterRuns(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	installs := func(flannel, proxy bool) {
		t.Helper()
		s.config(0) // the worker's is valid too
		c, err := configloader.NewFromBytes([]byte(s.config(1)))
		if err != nil {
			t.Fatal(err)
		}
		if hasFlannel, hasProxy := c.K8sFlannelCNIConfig() != nil, c.K8sProxyConfig().Enabled(); hasFlannel != flannel || hasProxy != proxy {
			t.Errorf("Flannel %v and kube-proxy %v, want %v and %v", hasFlannel, hasProxy, flannel, proxy)
		}
	}
	s.changesNothing(plainAnswers+" --cni cilium", exitUsage, "--cni none")
	s.changesNothing("--endpoint https://k8s.example.com:6443 --cni none", exitUsage, "--control-planes")
	s.init(plainAnswers+" --kubernetes-version 1.36.3 --cni none --kube-proxy=false").says(t, exitDone, "cni.yaml")
	installs(false, false)
	s.init("--talos-version v1.13.9").says(t, exitDone)
	installs(false, false)
	s.init("--kube-proxy").says(t, exitDone)
	installs(false, true)
	s.put("configs/prod/all/cni.yaml", "# edited\n"+textOf(t, s.path("configs/prod/all/cni.yaml")))
	s.changesNothing("--cni flannel", exitRefused, "cni.yaml")
	s.record(2, "run-1")
	s.changesNothing("--cni none", exitDone, "up to date")
	s.changesNothing("--kube-proxy=false", exitRefused, "installed")
}

func TestAPatchInTheOldFormIsReportedOnceAtItsLineInEveryFormat(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init(plainAnswers).says(t, exitDone)
	s.put("configs/prod/all/cni.yaml", "cluster:\n  network: {cni: {name: none}}\n  proxy: {disabled: true}\n")
	for format, place := range map[string]string{"table": "cni.yaml:2:3: error", "github": "cni.yaml,line=2", "gitlab": `"begin": 2`, "sarif": `"startLine": 2`} {
		r := provision(t, "inventory", "validate", "--config", s.path("provision.yaml"), "-o", format)
		if r.says(t, exitUsage, place, s.path("configs/prod/all/cni.yaml")); strings.Count(r.out, "KubeFlannelCNIConfig") != 1 {
			t.Errorf("%s does not have the replacement once:\n%s", format, r.out)
		}
	}
}

func TestTheReplacementOfAPatchCanBeCopiedFromTheTerminal(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init(plainAnswers).says(t, exitDone)
	validate := func(patch string) result {
		s.put("configs/prod/all/node.yaml", patch)
		return provision(t, "inventory", "validate", "--config", s.path("provision.yaml"))
	}
	var copied strings.Builder
	for line := range strings.Lines(validate("machine:\n  nodeLabels: {zone: a}\n  kubelet: {extraArgs: {v: '2'}}\n").out) {
		if text, isIndented := strings.CutPrefix(line, "    "); isIndented {
			copied.WriteString(text)
		}
	}
	validate(copied.String()).says(t, exitDone)
	config, err := configloader.NewFromBytes([]byte(copied.String()))
	if err != nil || config.K8sNodeConfig().Labels()["zone"] != "a" {
		t.Errorf("the replacement lacks the label (%v):\n%s", err, &copied)
	}
}
