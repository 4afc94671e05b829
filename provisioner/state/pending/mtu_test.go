package pending_test

import (
	"errors"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// newJumboLab returns a node that has been sent jumbo frames. Its eth0 had 1450, and its eth1 had 9000 by itself.
func newJumboLab(t *testing.T) *lab {
	t.Helper()

	l := newLab(t, "worker", "a.b")
	l.node.Running.BootID = "first"
	l.node.Drift.AddsMTU = true
	l.setMTUs(map[string]uint32{"eth0": 1450, "eth1": 9000})
	l.check(l.ledger().Add(l.node, nil, "run-1"))

	return l
}

func (l *lab) setMTUs(mtus map[string]uint32) {
	l.node.UnmanagedMTUs = func() (map[string]uint32, error) { return mtus, nil }
}

func (l *lab) countKeptMTUs() (count int) {
	for _, key := range l.ledger().Book().Of(l.node) {
		if key.Effect == compare.EffectReboot {
			count++
		}
	}

	return count
}

func TestI21AnMTUThatOutlastsItsConfigIsPendingUntilAReboot(t *testing.T) {
	t.Parallel()

	for name, tc := range map[string]struct {
		unmanaged map[string]uint32
		boot      string
		want      int
	}{
		"the config states it": {map[string]uint32{"eth1": 9000}, "first", 0},
		"it was set back":      {map[string]uint32{"eth0": 1450, "eth1": 9000}, "first", 0},
		"the kernel keeps it":  {map[string]uint32{"eth0": 9000, "eth1": 9000}, "first", 1},
		"a link is new":        {map[string]uint32{"eth0": 1450, "eth2": 9000}, "first", 0},
		"the node has booted":  {map[string]uint32{"eth0": 9000, "eth1": 9000}, "second", 0},
	} {
		l := newJumboLab(t)
		l.setMTUs(tc.unmanaged)
		l.node.Running.BootID = tc.boot

		if got := l.countKeptMTUs(); got != tc.want {
			t.Errorf("%s: %d MTUs are pending, want %d", name, got, tc.want)
		}
	}
}

func TestI21LaterRolloutsDoNotForgetAKeptMTU(t *testing.T) {
	t.Parallel()

	kept := map[string]uint32{"eth0": 9000}

	l := newJumboLab(t)
	l.setMTUs(kept)
	l.check(l.ledger().Add(l.node, nil, "the same config again"))

	l.node.Drift.AddsMTU = false
	l.node.UnmanagedMTUs = func() (map[string]uint32, error) { return nil, errors.New("timeout") }
	l.check(l.ledger().Add(l.node, append([]compare.Key{{Path: "machine.token"}}, keys...), "another config"))

	l.setMTUs(kept)

	if got := l.countKeptMTUs(); got != 1 {
		t.Errorf("%d MTUs are pending, want 1", got)
	}
}
