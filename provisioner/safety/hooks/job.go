package hooks

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos/manifest"
)

// jobFile is a file with the manifest of a Job, in YAML or JSON.
type jobFile string

// maxName is the longest name of a Job. Its pods get the name as a label, which cannot be longer.
const maxName = 63

// read returns the manifest, or an error if it is no Job that can run.
func (j jobFile) read() (*unstructured.Unstructured, error) {
	text, err := input.Job.Read(string(j))
	if err != nil {
		return nil, fmt.Errorf("read jobFile: %w", err)
	}
	objects, err := manifest.Objects(text, nil)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read jobFile: %w", err)
	case len(objects) > 1:
		return nil, fmt.Errorf("jobFile %s:%d has a second object, and only one Job is run: apply the others with a bootstrap step or GitOps", j, objects[1].Line)
	case len(objects) == 0 || objects[0].GetAPIVersion() != "batch/v1" || objects[0].GetKind() != "Job":
		return nil, fmt.Errorf("jobFile %s does not contain a Job: set apiVersion: batch/v1 and kind: Job", j)
	}
	job := objects[0].Unstructured
	if job.GetName() == "" && job.GetGenerateName() == "" {
		return nil, fmt.Errorf("jobFile %s: the Job has no name: set metadata.name", j)
	}
	if _, found, err := unstructured.NestedSlice(job.Object, "spec", "template", "spec", "containers"); !found || err != nil {
		return nil, fmt.Errorf("jobFile %s: the Job has no containers in spec.template.spec", j)
	}
	return job, nil
}

// isPublic is false for a file that git ignores, as for the manifests of a bootstrap step: it may have secrets in plaintext (I9).
func (j jobFile) isPublic() bool {
	return !machineconfig.Source{Inventory: filepath.Dir(string(j))}.OutsideGit(string(j))
}

// run runs the Job for a node, or for the whole upgrade if the name is empty.
func (j jobFile) run(ctx context.Context, s *Set, step, node string) error {
	manifest, err := j.read()
	if err != nil {
		return err
	}
	// The name is always the same for one step, so that this process finds a Job of one that was killed.
	sum := sha256.Sum256([]byte(strings.Join([]string{step, node}, "\x00")))
	name := strings.TrimSuffix(manifest.GetName()+manifest.GetGenerateName(), "-")
	suffix := "-" + hex.EncodeToString(sum[:4])
	manifest.SetName(name[:min(len(name), maxName-len(suffix))] + suffix)
	manifest.SetGenerateName("")
	if err := setEnvironment(manifest, environmentOf(s.Cluster, node)); err != nil {
		return err
	}
	cluster, err := s.Kubernetes(ctx)
	if err != nil {
		return err
	}
	return cluster.RunJob(ctx, kubernetes.Manifest{Object: manifest, Public: j.isPublic()}, s.Poll)
}

// setEnvironment adds variables to the environment of each container.
func setEnvironment(manifest *unstructured.Unstructured, variables []string) error {
	path := []string{"spec", "template", "spec", "containers"}
	containers, _, err := unstructured.NestedSlice(manifest.Object, path...)
	if err != nil {
		return err
	}
	for _, c := range containers {
		container, ok := c.(map[string]any)
		if !ok {
			return errors.New("a container of the Job is not a mapping")
		}
		env, _ := container["env"].([]any)
		for _, variable := range variables {
			name, value, _ := strings.Cut(variable, "=")
			env = append(env, map[string]any{"name": name, "value": value})
		}
		container["env"] = env
	}
	return unstructured.SetNestedSlice(manifest.Object, containers, path...)
}
