package rollout_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/safety/guard"
)

// habits is what the user of a world has added: hooks that set flags around the upgrade and around
// each node, and a check that fails while a node's flag is set, as Ceph is not HEALTH_OK with noout.
type habits struct {
	*world
	flags  map[string]bool // by hook and node
	broken map[string]int  // how often a half fails yet, such as "after noout cp-1"
	sick   func(nodes []string) bool
	looks  [][]string
	ran    []string
}

const patience = 10 * time.Minute

func (w *world) withHabits(o *rollout.Options) *habits {
	w.habits = &habits{world: w, flags: map[string]bool{}, broken: map[string]int{}}
	o.Custom = w.habits
	return w.habits
}

func (*habits) ListChecks() maintenance.Checks { return nil }

func (h *habits) Look(ctx context.Context, nodes []string) []guard.Checked {
	ceph := guard.Checked{Check: "ceph", Patience: patience}
	ceph.Err = h.do(ctx, "Look", "", func() error {
		h.looks = append(h.looks, nodes)
		for flag, set := range h.flags {
			if set && flag != "freeze " {
				return fmt.Errorf("HEALTH_WARN: %s", flag)
			}
		}
		if h.sick != nil && h.sick(nodes) {
			return errors.New("HEALTH_ERR")
		}
		return nil
	})
	return []guard.Checked{{Check: "disks", Patience: patience}, ceph}
}

func (h *habits) Around(node string) []string {
	if node == "" {
		return []string{"freeze"}
	}
	return []string{"noout"}
}

func (h *habits) Before(ctx context.Context, hook, node string) error {
	return h.half(ctx, "before", hook, node)
}

func (h *habits) After(ctx context.Context, hook, node string) error {
	return h.half(ctx, "after", hook, node)
}

func (h *habits) half(ctx context.Context, half, hook, node string) error {
	return h.do(ctx, half, "", func() error {
		what := half + " " + hook + " " + node
		h.ran = append(h.ran, what)
		if !slices.Contains(slices.Concat(h.run.Begun, h.removal.Begun), rollout.BegunHook{Hook: hook, Node: node}) {
			h.blame("%s is run and not written down", what)
		}
		if h.broken[what] > 0 {
			h.broken[what]--
			return errors.New("no such cluster")
		}
		h.flags[hook+" "+node] = half == "before"
		return nil
	})
}

// guards says whether the hooks are in force for a node that goes down.
func (h *habits) guards(node string) bool {
	return h == nil || h.flags["noout "+node] && h.flags["freeze "]
}

// left are the flags that are set.
func (h *habits) left() []string {
	var left []string
	for flag, set := range h.flags {
		if set {
			left = append(left, flag)
		}
	}
	slices.Sort(left)
	return left
}
