package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
)

// Steps are the hooks that the user has configured. An empty node stands for the whole run.
type Steps interface {
	Around(node string) []string
	Before(ctx context.Context, hook, node string) error
	After(ctx context.Context, hook, node string) error
}

// Hook is a hook around a node, or around the whole run.
type Hook struct{ Hook, Node string }

// Ledger stores the hooks whose step "after" must still run, whatever happens (I8).
type Ledger interface {
	Owed(ctx context.Context) ([]Hook, error)
	Note(ctx context.Context, hook Hook, owed bool) error
}

// HookError is the failure of one step of a hook.
type HookError struct {
	Hook
	step string
	err  error
}

// Error implements error.
func (e *HookError) Error() string {
	return fmt.Sprintf("the hook %s %s %s failed: %v", e.Hook.Hook, e.step, cmp.Or(e.Node, "the rollout"), e.err)
}

// Before runs the step "before" of each hook around a node, until one fails with a *HookError. A hook is stored as owed
// before its step runs.
func Before(ctx context.Context, steps Steps, ledger Ledger, node string) error {
	for _, name := range steps.Around(node) {
		hook := Hook{name, node}
		if err := ledger.Note(ctx, hook, true); err != nil {
			return err
		}
		err := steps.Before(ctx, name, node)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			return &HookError{hook, "before", err}
		}
	}
	return nil
}

// After runs the step "after" of each hook that is owed for a node, the last one first. With an empty name, it does so for
// all that are left. A step that fails is passed to failed, and stays owed.
func After(ctx context.Context, steps Steps, ledger Ledger, node string, failed func(*HookError) error) error {
	ctx = context.WithoutCancel(ctx) // the steps must also run after an interruption, and each has its own time limit
	owed, err := ledger.Owed(ctx)
	if err != nil {
		return err
	}
	for _, hook := range slices.Backward(owed) {
		if node != "" && hook.Node != node {
			continue
		}
		known := slices.Contains(steps.Around(hook.Node), hook.Hook)
		failure := errors.New("the configuration no longer has this hook: revert its effects manually")
		if known {
			failure = steps.After(ctx, hook.Hook, hook.Node)
		}
		if failure != nil {
			if err := failed(&HookError{hook, "after", failure}); err != nil {
				return err
			}
		}
		if failure == nil || !known {
			if err := ledger.Note(ctx, hook, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// Begun is the stored form of a Hook.
type Begun interface {
	~struct {
		Hook string `json:"hook"`
		Node string `json:"node,omitempty"`
	}
}

// Owed returns the hooks of a stored list.
func Owed[B Begun](begun []B) []Hook {
	hooks := make([]Hook, 0, len(begun))
	for _, b := range begun {
		hooks = append(hooks, Hook(b))
	}
	return hooks
}

// Noted returns a stored list with a hook at its end, or without it.
func Noted[B Begun](begun []B, hook Hook, owed bool) []B {
	if begun = slices.DeleteFunc(begun, func(b B) bool { return Hook(b) == hook }); owed {
		return append(begun, B(hook))
	}
	return begun
}
