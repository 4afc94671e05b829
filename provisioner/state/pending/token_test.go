package pending_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/record"
)

// rollOut gives the node a config with a cluster secret, a token and some more keys of machine.
func (l *lab) rollOut(token, machine string) {
	c, err := machineconfig.Parse([]byte("version: v1alpha1\ncluster: {id: a, secret: s}\nmachine: {type: worker, token: " + token + ", " + machine + "}\n"))
	l.check(err)
	l.node.Drift, err = compare.Configs(l.node.Active, c)
	l.check(err)
	l.check(l.ledger().Add(l.node, l.node.Drift.Keys, token+machine))
	l.node.Active = c
}

// releasedFingerprint is what earlier releases have stored with the token a.b.
func releasedFingerprint(value string) string {
	sum := hmac.New(sha256.New, []byte("a.b"))
	_, _ = sum.Write([]byte(value))
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

func TestI21ANewTokenChangesNoPendingKey(t *testing.T) {
	t.Parallel()
	const argument, removal = "install: {extraKernelArgs: [a]}", "kubectl label node w1 --overwrite a-"
	object := &compare.NodeObject{Labels: map[string]string{"a": "1"}}
	start := func(machine string, stored ...record.PendingKey) *lab {
		l := joined(t, machine, &object)
		l.rollOut("a.b", machine)
		l.state["first"] = stored
		return l
	}
	expect := func(l *lab, what string, want ...string) {
		t.Helper()
		if !slices.Equal(l.needs(), want) {
			t.Errorf("%s: it needs %q, want %q", what, l.needs(), want)
		}
	}

	l := start("")
	l.rollOut("a.b", argument)
	l.rollOut("c.d", argument)
	expect(l, "a pending key", "the next Talos upgrade")
	l.rollOut("c.d", "")
	expect(l, "a revert under the new token")

	l = start(labels("a=1"))
	l.rollOut("a.b", "")
	l.rollOut("c.d", "")
	expect(l, "a removed label", removal)

	l = start("", record.PendingKey{Path: args, Effect: string(compare.EffectUpgrade), Was: releasedFingerprint(""), Talos: "v1.14.0 "},
		record.PendingKey{Path: "machine.kubelet.extraArgs.node-labels", Effect: string(compare.EffectRegistration), Was: "other", Marks: releasedFingerprint("a=1")})
	expect(l, "a reverted key and a removed label of an earlier release", removal)
	l.rollOut("c.d", "")
	expect(l, "the same under the new token", removal)
}
