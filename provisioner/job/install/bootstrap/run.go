package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/system"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// API is the Kubernetes API of a cluster. kubernetes.Cluster implements it.
type API interface {
	Ready(context.Context) error
	InstallWithWarnings(ctx context.Context, manifests []kubernetes.Manifest, o kubernetes.InstallOptions, tell, warn func(string)) error
	Conflicts(ctx context.Context, manifests []kubernetes.Manifest, o kubernetes.InstallOptions) ([]kubernetes.Conflict, error)
	SyncManifests(ctx context.Context, objects []map[string]any, o kubernetes.SyncOptions, tell func(string)) error
}

// requestTimeout is that of the API server itself, within which its webhooks must answer.
const requestTimeout = time.Minute

// Connect returns the API of a kubeconfig from a node. It sends nothing yet.
func Connect(kubeconfig []byte) (API, error) {
	if err := kubernetes.SelfContained(kubeconfig); err != nil {
		return nil, err
	}
	return kubernetes.Connect(kubeconfig, requestTimeout)
}

// Target is the cluster on which steps run.
type Target struct {
	// Name and ID are those of its Record.
	Name, ID   string
	API        API
	Kubeconfig []byte
	// Retry is the pause between two attempts to apply an object.
	Retry time.Duration
}

// Conflicts returns the fields of other managers that a run of a loaded step would overwrite.
func (s *Step) Conflicts(ctx context.Context, api API) ([]kubernetes.Conflict, error) {
	manifests, options := s.handover()
	return api.Conflicts(ctx, manifests, options)
}

// Run carries out a step that was loaded. tell gets each new reason to wait. warn gets the API's warnings, and the fields
// of other managers that were overwritten.
func (s *Step) Run(ctx context.Context, t Target, tell, warn func(string)) (err error) {
	limit := s.Timeout.Or(defaultTimeout)
	timed, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if len(s.Program) > 0 {
		err = s.runProgram(timed, t)
	} else {
		manifests, options := s.handover()
		options.Retry = t.Retry
		err = t.API.InstallWithWarnings(timed, manifests, options, tell, warn)
	}
	if err != nil && timed.Err() != nil {
		return fmt.Errorf("timed out after %s: %w", limit, err)
	}
	return err
}

// runProgram discards the output, because helmfile and its like print the values of Secrets (I9).
func (s *Step) runProgram(ctx context.Context, t Target) error {
	pattern := "provision-kubeconfig-" + t.Name + "-" + t.ID + "-*"
	stale, _ := filepath.Glob(filepath.Join(os.TempDir(), pattern)) // of a process that was killed
	for _, dir := range stale {
		_ = os.RemoveAll(dir) // another user may own it
	}
	dir, err := os.MkdirTemp("", pattern)
	if err != nil {
		return fmt.Errorf("write a temporary kubeconfig: %w", err)
	}
	defer func() { _ = os.RemoveAll(dir) }()
	kubeconfig := filepath.Join(dir, "kubeconfig")
	if err := os.WriteFile(kubeconfig, t.Kubeconfig, 0o600); err != nil {
		return fmt.Errorf("write a temporary kubeconfig: %w", err)
	}
	command := system.Command(ctx, s.Program)
	command.Dir = s.dir()
	command.Env = append(command.Environ(), "KUBECONFIG="+kubeconfig, "PROVISION_CLUSTER="+t.Name)
	err = command.Run()
	byHand := "to see its output, run it manually with the kubeconfig of " + advice.Kubeconfig.Of(t.Name).Inline()
	switch exit, exited := errors.AsType[*exec.ExitError](err); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return fmt.Errorf("%s was killed: %s", s.Program[0], byHand)
	case exited:
		return fmt.Errorf("%s exited with status %d: %s", s.Program[0], exit.ExitCode(), byHand)
	}
	return fmt.Errorf("run %s: %w", s.Program[0], err)
}
