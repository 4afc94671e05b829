package pending_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
	"github.com/talos-provision/provision/provisioner/state/pending"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

type stored map[string][]record.PendingKey

func (m stored) PendingKeys() (map[string][]record.PendingKey, error) { return maps.Clone(m), nil }

func (m stored) SavePendingKeys(more map[string][]record.PendingKey) error {
	maps.Copy(m, more)
	return nil
}

const args, size, inline = "machine.install.extraKernelArgs", "VolumeConfig[EPHEMERAL].provisioning.maxSize", "cluster.inlineManifests"

var keys = []compare.Key{
	{Path: args, Effect: compare.EffectUpgrade}, {Path: size, Effect: compare.EffectReinstall},
	{Path: inline, Effect: compare.EffectManifests}, {Path: "machine.sysctls.vm.a", Effect: compare.EffectNow},
}

// lab is a node whose keys all have one number as their value. Each call reads the state anew, as after a kill.
type lab struct {
	t           *testing.T
	state       stored
	role, token string
	node        pending.Node
	runs        int
}

func newLab(t *testing.T, role, token string) *lab {
	t.Helper()
	l := &lab{t: t, state: stored{}, role: role, token: token}
	l.node.Running = talos.Running{SystemVolume: "first", Version: "v1.14.0"}
	l.activate(1)
	return l
}

func (l *lab) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) activate(value int) {
	var err error
	l.node.Active, err = machineconfig.Parse(fmt.Appendf(nil, `version: v1alpha1
machine: {type: %s, token: %s, install: {extraKernelArgs: [hunter%[3]d]}, sysctls: {vm.a: "%[3]d"}}
cluster: {inlineManifests: [{name: a, contents: hunter%[3]d}]}
---
{apiVersion: v1alpha1, kind: VolumeConfig, name: EPHEMERAL, provisioning: {maxSize: %[3]dGiB}}
`, l.role, l.token, value))
	l.check(err)
}

func (l *lab) ledger() *pending.Ledger {
	ledger, err := pending.Open(l.state)
	l.check(err)
	return ledger
}

func (l *lab) apply(value int) {
	l.runs++
	l.check(l.ledger().Add(l.node, keys, fmt.Sprint("run-", l.runs)))
	l.activate(value)
}

func (l *lab) paths() (paths []string) {
	for _, p := range l.ledger().Book().Of(l.node) {
		paths = append(paths, p.Path)
	}
	return paths
}

func TestI21AKeyIsPendingUntilItsEffectIsObserved(t *testing.T) {
	t.Parallel()
	all := []string{args, size, inline}
	for name, tt := range map[string]struct {
		then func(*lab)
		want []string
	}{
		"nothing happens":      {func(*lab) {}, all},
		"it changes again":     {func(l *lab) { l.apply(3) }, all},
		"the trial is undone":  {func(l *lab) { l.activate(1) }, nil},
		"it is reverted later": {func(l *lab) { l.apply(3); l.apply(1) }, nil},
		"it is made again":     {func(l *lab) { l.apply(1); l.apply(2) }, all},
		"another version":      {func(l *lab) { l.node.Running.Version = "v1.14.1" }, all[1:]},
		"another schematic":    {func(l *lab) { l.node.Running.Schematic = "other" }, all[1:]},
		"an unknown version":   {func(l *lab) { l.node.Running.Version, l.node.Running.Err = "", errors.ErrUnsupported }, all},
		"a new installation":   {func(l *lab) { l.node.Running.SystemVolume = "second" }, nil},
		"a revert after the upgrade": {func(l *lab) {
			l.node.Running.Version = "v1.14.1"
			l.apply(1)
		}, []string{args}},
		"the manifests are applied": {func(l *lab) { l.check(l.ledger().End(compare.EffectManifests, "first")) }, all[:2]},
		"a revert after some manifests were applied": {func(l *lab) {
			l.check(l.ledger().Begin(compare.EffectManifests, "first"))
			l.apply(1)
		}, all[2:]},
	} {
		l := newLab(t, "controlplane", "a.b")
		l.apply(2)
		if tt.then(l); !slices.Equal(l.paths(), tt.want) {
			t.Errorf("%s: %q are pending, want %q", name, l.paths(), tt.want)
		}
	}
}

func TestOnlyTheRunThatRevertsAManifestAppliesIt(t *testing.T) {
	t.Parallel()
	l := newLab(t, "controlplane", "a.b")
	l.apply(2)
	l.apply(1)
	if book := l.ledger().Book(); !book.OwesManifests(l.node, "run-2") || book.OwesManifests(l.node, "run-3") {
		t.Errorf("the book is %v", book)
	}
}

func TestAWorkerHasNoPendingManifests(t *testing.T) {
	t.Parallel()
	l := newLab(t, "worker", "a.b")
	if l.apply(2); !slices.Equal(l.paths(), []string{args, size}) {
		t.Errorf("%q are pending", l.paths())
	}
}

func TestI9AValueCannotBeGuessedFromTheState(t *testing.T) {
	t.Parallel()
	one, other := newLab(t, "controlplane", "a.b"), newLab(t, "controlplane", "c.d")
	one.apply(2)
	other.apply(2)
	for i, e := range one.ledger().Book()["first"] {
		if e.Was == other.ledger().Book()["first"][i].Was {
			t.Errorf("%s has the same fingerprint in a cluster with other secrets", e.Path)
		}
	}
	if text := fmt.Sprint(one.state); strings.Contains(text, "hunter") || !strings.Contains(text, args) {
		t.Errorf("the state has %s", text)
	}
}
