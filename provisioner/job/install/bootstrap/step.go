// Package bootstrap reads and runs the steps that follow the bootstrap of a cluster, and stores which have run.
package bootstrap

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/maintenance"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

const defaultTimeout = 10 * time.Minute

// Step is a step of the inventory. After Load, an edit of its manifests has no effect on it.
type Step struct {
	maintenance.BootstrapStep
	Origin inventory.Origin
	// Digest changes with the step and its files. A command may print something new each time, so only its line counts.
	Digest string

	node      inventory.Node // for the values in a path
	inventory string
	manifests []kubernetes.Manifest
	extent    input.Extent // of manifests
}

// Of returns the steps of a node's cluster. It reads nothing. folder is that of the inventory.
func Of(folder string, n inventory.Node) []*Step {
	steps := make([]*Step, 0, len(n.Bootstrap))
	for i, s := range n.Bootstrap {
		steps = append(steps, &Step{BootstrapStep: s, Origin: n.BootstrapOrigin(i), node: n, inventory: folder})
	}
	return steps
}

// Is reports whether the step is written like another one.
func (s *Step) Is(other maintenance.BootstrapStep) bool {
	return reflect.DeepEqual(s.BootstrapStep, other)
}

// String says what the step does. Arguments may be secret (I9).
func (s *Step) String() string {
	if len(s.Program) > 0 {
		return "runs " + s.Program[0] + " with an admin kubeconfig"
	}
	source := s.Manifests
	if secret.IsCommand(source) {
		source = "the output of a command"
		if words, err := secret.Words(s.Manifests); err == nil {
			source = "the output of " + words[0]
		}
	}
	switch len(s.manifests) {
	case 0:
		return "applies " + source
	case 1:
		return "applies 1 object from " + source
	}
	return fmt.Sprintf("applies %s from %s", english.Plural(len(s.manifests), "object", ""), source)
}

// dir is the folder of the file that names the step.
func (s *Step) dir() string {
	return filepath.Join(s.inventory, filepath.Dir(filepath.FromSlash(s.Origin.File)))
}

// errNotRun means that a check has left something out.
var errNotRun = errors.New("needs a program, and programs are not run here")

// Load checks everything that needs no cluster (I12), and keeps the manifests in memory.
func (s *Step) Load(ctx context.Context) error { return s.load(ctx, false) }

// DiffersFrom reports whether the step or its files have changed since they had a digest. It runs no program.
func (s *Step) DiffersFrom(ctx context.Context, digest string) bool {
	current := *s
	_ = current.load(ctx, true) // a file that cannot be read differs
	return current.Digest != digest
}

func (s *Step) load(ctx context.Context, noExec bool) (err error) {
	sum := sha256.New()
	_, _ = fmt.Fprintf(sum, "%q %q %q\n", s.Manifests, s.Namespace, s.Program)
	if s.FieldManager != "" { // stored approvals have the digests of steps without it
		_, _ = fmt.Fprintf(sum, "fieldManager %q\n", s.FieldManager)
	}
	defer func() { s.Digest = hex.EncodeToString(sum.Sum(nil)[:16]) }()
	if len(s.Program) > 0 {
		return s.findProgram(noExec)
	}
	sources, err := machineconfig.Source{Inventory: s.inventory}.Expand(s.node, inventory.Reference{Field: "bootstrap", Written: s.Manifests, Origin: s.Origin})
	if problem, ok := errors.AsType[*machineconfig.Problem](err); ok {
		return errors.New(problem.Finding.Message)
	} else if err != nil {
		return err
	}
	s.manifests, err = s.readAll(ctx, sources, noExec, sum)
	return err
}

func (s *Step) findProgram(noExec bool) error {
	name := s.Program[0]
	if strings.Contains(name, "/") && !filepath.IsAbs(name) {
		name, _ = filepath.Abs(filepath.Join(s.dir(), name)) // without a working directory, it is not found
	}
	switch _, err := exec.LookPath(name); {
	case err == nil:
		return nil
	case noExec: // another host may run it
		return fmt.Errorf("it %w", errNotRun)
	case errors.Is(err, exec.ErrNotFound):
		return fmt.Errorf("%s: %w: install it on this host", name, exec.ErrNotFound)
	}
	return fmt.Errorf("the program %q is missing or not executable: fix its path", s.Program[0])
}

// Check loads the steps of all clusters of an inventory in a folder. What needs a key or a program that this host lacks,
// or a program with noExec, is a warning: another host may run the steps.
func Check(ctx context.Context, folder string, nodes []inventory.Node, noExec bool) inventory.Findings {
	var findings inventory.Findings
	checked := map[string]bool{}
	for _, n := range nodes {
		if checked[n.Cluster] {
			continue
		}
		checked[n.Cluster] = true
		var total input.Extent // a run keeps all steps in memory
		for i, s := range Of(folder, n) {
			err := s.load(ctx, noExec)
			if err == nil {
				total = total.Plus(s.extent)
				err = input.Manifests.Check("together with the steps before it, it", total)
			}
			if err == nil {
				continue
			}
			f := inventory.Finding{
				Severity: inventory.Error, Rule: inventory.RuleBootstrapStep, File: s.Origin.File, Line: s.Origin.Line, Column: s.Origin.Column,
				Field: fmt.Sprintf("bootstrap[%d]", i), Message: fmt.Sprintf("the bootstrap step %s: %v", s.Name, err),
			}
			if errors.Is(err, errNotRun) || errors.Is(err, secret.ErrUnavailable) || errors.Is(err, exec.ErrNotFound) {
				f.Severity, f.Rule = inventory.Warning, inventory.RuleBootstrapUnread
				f.Message = fmt.Sprintf("the bootstrap step %s was not checked: %v", s.Name, err)
			}
			findings = append(findings, f)
		}
	}
	return findings
}
