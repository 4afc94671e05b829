package pending_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// joined returns a worker whose config has some more keys of machine, and whose Node is what object points to.
func joined(t *testing.T, machine string, object **compare.NodeObject) *lab {
	t.Helper()
	l := newLab(t, "worker", "a.b")
	l.node.Cluster, l.node.Running.Kubernetes.Name, l.node.Running.BootID = "prod", "w1", "first"
	l.node.Object = func(string) *compare.NodeObject { return *object }
	l.node.Active = l.parse(machine)
	return l
}

func (l *lab) parse(machine string) machineconfig.Config {
	c, err := machineconfig.Parse([]byte("version: v1alpha1\nmachine: {type: worker, token: a.b, " + machine + "}\n"))
	l.check(err)
	return c
}

// change rolls a config out, and returns what its plan has announced.
func (l *lab) change(machine string) []string {
	var err error
	l.node.Drift, err = compare.Configs(l.node.Active, l.parse(machine))
	l.check(err)
	announced := needsOf(l.ledger().Book().ComingRegistrations(l.node))
	l.runs++
	l.check(l.ledger().Add(l.node, l.node.Drift.Keys, fmt.Sprint("run-", l.runs)))
	l.node.Active = l.node.Drift.Whole
	return announced
}

func (l *lab) needs() []string { return needsOf(l.ledger().Book().Of(l.node)) }

func needsOf(keys []compare.Pending) (needs []string) {
	for _, k := range keys {
		needs = append(needs, strings.Trim(k.Needs, "`"))
	}
	return needs
}

func labels(list string) string { return "kubelet: {extraArgs: {node-labels: '" + list + "'}}" }
func taints(list string) string {
	return "kubelet: {extraArgs: {register-with-taints: '" + list + "'}}"
}

func TestI21AKeyOfTheRegistrationIsPendingUntilTheNodeMatches(t *testing.T) {
	t.Parallel()
	type marks = map[string]string
	const label, taint = "kubectl label node w1 --overwrite ", "kubectl taint node w1 --overwrite "
	for name, tt := range map[string]struct {
		configs []string
		node    *compare.NodeObject
		want    string
	}{
		"new labels":          {[]string{"", labels("a=1,b=2")}, &compare.NodeObject{Labels: marks{"a": "1", "c": "3"}}, label + "b=2"},
		"the Node has them":   {[]string{"", labels("a=1")}, &compare.NodeObject{Labels: marks{"a": "1"}}, ""},
		"an unreadable Node":  {[]string{"", labels("a=1")}, nil, label + "a=1"},
		"changed and removed": {[]string{labels("a=1,b=2"), labels("a=3")}, &compare.NodeObject{Labels: marks{"a": "1", "b": "2", "c": "3"}}, label + "a=3 b-"},
		"another effect":      {[]string{taints("a=1:NoSchedule"), taints("a:NoExecute")}, &compare.NodeObject{Taints: marks{"a": "1:NoSchedule"}}, taint + "a:NoExecute a:NoSchedule-"},
		"two effects":         {[]string{"", taints("a:NoSchedule,a:NoExecute")}, &compare.NodeObject{Taints: marks{"a": ":NoExecute"}}, ""},
		"reverted":            {[]string{labels("a=1"), labels("a=2"), labels("a=1")}, nil, ""},
		"reverted too late":   {[]string{"", labels("a=1,b=2"), ""}, &compare.NodeObject{Labels: marks{"a": "1"}}, label + "a-"},
		"Talos takes it over": {[]string{labels("a=1"), "nodeLabels: {a: '1'}"}, &compare.NodeObject{Labels: marks{"a": "1"}}, ""},
	} {
		l := joined(t, tt.configs[0], &tt.node)
		var announced []string
		for _, config := range tt.configs[1:] {
			announced = l.change(config)
		}
		if got := l.needs(); strings.Join(got, "; ") != tt.want || !slices.Equal(announced, got) {
			t.Errorf("%s: it needs %q, and the plan has said %q; want %q", name, got, announced, tt.want)
		}
	}
}

func TestARemovedLabelIsPendingUntilTheNodeIsSeenWithoutIt(t *testing.T) {
	t.Parallel()
	var object *compare.NodeObject
	l := joined(t, labels("hunter1=hunter2"), &object)
	if l.change(""); len(l.needs()) != 1 || strings.Contains(fmt.Sprint(l.state), "hunter") {
		t.Errorf("it needs %q, and the state has %v", l.needs(), l.state)
	}
	if object = new(compare.NodeObject); len(l.needs()) > 0 {
		t.Errorf("it still needs %q", l.needs())
	}
}

func TestI21AKeyForNewPodsIsPendingUntilTheNodeReboots(t *testing.T) {
	t.Parallel()
	l := joined(t, "", nil) // it must not ask for the Node
	l.change("kubelet: {clusterDNS: [10.0.0.1]}")
	for boot, want := range map[string]int{"first": 1, "": 1, "second": 0} {
		if l.node.Running.BootID = boot; len(l.needs()) != want {
			t.Errorf("in the boot %q, it needs %q", boot, l.needs())
		}
	}
	l.node.Running.BootID = "second"
	if l.change(""); len(l.needs()) != 1 {
		t.Errorf("after a revert in the next boot, it needs %q", l.needs())
	}
}
