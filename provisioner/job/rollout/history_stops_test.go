package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

// migrated is the version contract of a node whose config uses documents.
const migrated = "v1.14"

// spellConfig returns a real config with the model's live key.
func spellConfig(live string, n inventory.Node) (machineconfig.Config, error) {
	text := "version: v1alpha1\ncluster: {controlPlane: {endpoint: 'https://192.0.2.1:6443'}}\nmachine:\n  type: worker\n"
	if n.VersionContract == migrated {
		text += "---\napiVersion: v1alpha1\nkind: SysctlConfig\nparams: "
	} else {
		text += "  sysctls: "
	}
	return machineconfig.Parse([]byte(text + "{vm.live: 'is " + live + "'}\n"))
}

// spelledConfigs gives the live key the product's fingerprint.
type spelledConfigs struct {
	configs
	written inventory.Node
}

func (c spelledConfigs) Drift(ctx context.Context, node, host, digest string) rollout.Drift {
	d := c.configs.Drift(ctx, node, host, digest)
	if !d.Live {
		return d
	}
	key := c.wanted.live + " " + c.written.VersionContract
	value, known := liveValues.Load(key)
	if !known {
		running, errRunning := spellConfig("another", c.written)
		wanted, errWanted := spellConfig(c.wanted.live, c.written)
		compared, err := compare.Configs(running, wanted)
		if err := errors.Join(errRunning, errWanted, err); err != nil {
			c.t.Error(err)
		}
		value = strings.Join(compared.Values(), " ")
		liveValues.Store(key, value)
	}
	d.Values = strings.Replace(d.Values, "live="+c.wanted.live, fmt.Sprint(value), 1)
	return d
}

// liveValues spares each poll of a history the comparison.
var liveValues sync.Map

// The oracle of the histories judges these scenes, which begin with a stopped config change.
func TestI19AStoppedConfigReachesNoFurtherNode(t *testing.T) {
	t.Parallel()
	for name, play := range map[string]func(*history){
		"it is migrated": func(h *history) {
			next := h.newest()
			next.VersionContract = migrated
			h.commit(next)
		},
		"it is reverted, and resumed before the next poll": func(h *history) {
			h.betweenPolls = true
			h.commit(h.commits[0])
			h.resume()
			h.attend()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 3, 4, "v1.13.4")
				h := historyOf(w, w.options("v1.13.4"), rand.New(rand.NewPCG(1, 1))) //nolint:gosec // a test is to be repeatable
				ctx, end := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer h.report()
				defer running.Wait()
				defer end()
				running.Go(func() { h.serve(ctx) })
				h.pause(time.Minute)
				next := h.newest()
				next.MachineConfig = "x" + next.MachineConfig
				h.commit(next)
				h.pause(time.Second)
				if !h.await(h.unfinished) {
					t.Fatal("the config change has not begun")
				}
				h.stop()
				h.pause(time.Minute)
				play(h)
				h.pause(time.Hour)
				h.sound()
			})
		})
	}
}
