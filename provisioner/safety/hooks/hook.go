package hooks

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
)

// defaultTimeout limits each step of a hook without a timeout.
const defaultTimeout = 5 * time.Minute

// Around names the hooks around a node, in their order. With an empty name, it returns those around the upgrade.
func (s *Set) Around(node string) []string {
	around := maintenance.AroundNode
	if node == "" {
		around = maintenance.AroundUpgrade
	}
	var names []string
	for _, h := range s.Hooks {
		if h.Around == around {
			names = append(names, h.Name)
		}
	}
	return names
}

// Before runs the step "before" of a hook.
func (s *Set) Before(ctx context.Context, hook, node string) error {
	return s.runStep(ctx, hook, node, "before", func(h maintenance.Hook) maintenance.Step { return h.Before })
}

// After runs the step "after" of a hook.
func (s *Set) After(ctx context.Context, hook, node string) error {
	return s.runStep(ctx, hook, node, "after", func(h maintenance.Hook) maintenance.Step { return h.After })
}

func (s *Set) runStep(ctx context.Context, hook, node, name string, of func(maintenance.Hook) maintenance.Step) error {
	i := slices.IndexFunc(s.Hooks, func(h maintenance.Hook) bool { return h.Name == hook })
	if i < 0 {
		return fmt.Errorf("there is no hook %s", hook)
	}
	ctx, cancel := context.WithTimeout(ctx, s.Hooks[i].Timeout.Or(defaultTimeout))
	defer cancel()
	switch step := of(s.Hooks[i]); {
	case len(step.Program) > 0:
		return hostProgram(step.Program).run(ctx, s, node)
	case step.JobFile != "":
		return jobFile(step.JobFile).run(ctx, s, hook+" "+name, node)
	}
	return nil // a hook may have only one of the steps
}

// Check reads the files of the hooks. It is called before an upgrade begins, and returns an error if a file is wrong.
func (s *Set) Check() error { return cmp.Or(wrongJobs(s.Hooks)...) }

// CheckJobs reads the files of the hooks of an inventory in a folder, and returns what is wrong in them.
func CheckJobs(folder string, nodes []inventory.Node) inventory.Findings {
	var findings inventory.Findings
	checked := map[inventory.Origin]bool{}
	for _, n := range nodes {
		o := n.Origin("upgrade")
		if n.Upgrade == nil || checked[o] {
			continue
		}
		checked[o] = true
		for _, err := range wrongJobs(n.Upgrade.In(filepath.Join(folder, filepath.Dir(o.File))).Hooks) {
			findings = append(findings, inventory.Finding{
				Severity: inventory.Error, Rule: inventory.RuleJobFile, File: o.File, Line: o.Line, Column: o.Column, Field: "upgrade", Message: err.Error(),
			})
		}
	}
	return findings
}

func wrongJobs(hooks maintenance.Hooks) (wrong []error) {
	for _, h := range hooks {
		for _, step := range []maintenance.Step{h.Before, h.After} {
			if step.JobFile == "" {
				continue
			}
			if _, err := jobFile(step.JobFile).read(); err != nil {
				wrong = append(wrong, fmt.Errorf("the hook %s: %w", h.Name, err))
			}
		}
	}
	return wrong
}
