package custom

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/provisioner/kubernetes"
)

// jobFile is a file with the manifest of a Job, in YAML or JSON.
type jobFile string

// maxName is the longest name of a Job. Its pods get the name as a label, which cannot be longer.
const maxName = 63

// maxManifest limits the file, in bytes.
const maxManifest = 1 << 20

// read returns the manifest, or an error if it is no Job that can run.
func (j jobFile) read() (*unstructured.Unstructured, error) {
	if info, err := os.Stat(string(j)); err == nil && (!info.Mode().IsRegular() || info.Size() > maxManifest) { // a pipe would block
		return nil, fmt.Errorf("jobFile %s is not a regular file of at most 1 MiB: specify a Job manifest", j)
	}
	text, err := os.ReadFile(string(j))
	if err != nil {
		return nil, fmt.Errorf("read jobFile: %w", err)
	}
	var manifest unstructured.Unstructured
	text, err = yaml.YAMLToJSON(text)
	if err == nil {
		err = manifest.UnmarshalJSON(text)
	}
	if err != nil { // the decoder's error quotes the file, which may be a secret (I9)
		return nil, fmt.Errorf("jobFile %s is not a valid YAML or JSON manifest: specify a file with apiVersion: batch/v1 and kind: Job", j)
	}
	switch {
	case manifest.GetAPIVersion() != "batch/v1" || manifest.GetKind() != "Job":
		return nil, fmt.Errorf("jobFile %s does not contain a Job: set apiVersion: batch/v1 and kind: Job", j)
	case manifest.GetName() == "" && manifest.GetGenerateName() == "":
		return nil, fmt.Errorf("jobFile %s: the Job has no name: set metadata.name", j)
	}
	if _, found, err := unstructured.NestedSlice(manifest.Object, "spec", "template", "spec", "containers"); !found || err != nil {
		return nil, fmt.Errorf("jobFile %s: the Job has no containers in spec.template.spec", j)
	}
	return &manifest, nil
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
	return cluster.RunJobManifest(ctx, kubernetes.Manifest{Object: manifest, Public: true}, s.Poll)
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
