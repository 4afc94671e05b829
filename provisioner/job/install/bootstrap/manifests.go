package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos/manifest"
)

// readAll returns the objects at some locations, and writes each file to sum as it is stored. The limits hold for all
// together. An error about what only another host may have does not hide a mistake in another file.
func (s *Step) readAll(ctx context.Context, sources []machineconfig.Location, noExec bool, sum io.Writer) (all []kubernetes.Manifest, unread error) {
	s.extent = input.Extent{}
	for _, l := range sources {
		text, err := s.read(ctx, l, noExec, sum)
		switch {
		case errors.Is(err, input.ErrEmpty) && len(sources) > 1:
			unread = incomplete{err}
		case errors.Is(err, errNotRun), errors.Is(err, secret.ErrUnavailable):
			unread = err
		case err != nil:
			return nil, err
		default:
			if all, err = appendObjects(all, text, &s.extent); err != nil {
				return nil, err
			}
		}
	}
	if unread == nil && len(all) == 0 { // I20
		return nil, errors.New("it has no Kubernetes object: fix manifests")
	}
	return all, unread
}

// incomplete is about an empty file among others. As with a patch, validation only warns, and nothing is applied (I20).
type incomplete struct{ error }

func (i incomplete) Unwrap() []error { return []error{i.error, secret.ErrUnavailable} }

func (s *Step) read(ctx context.Context, l machineconfig.Location, noExec bool, sum io.Writer) (input.Text, error) {
	switch {
	case l.Command != nil && noExec:
		return input.Text{}, fmt.Errorf("%s %w", l, errNotRun)
	case l.Command != nil: // its output is not decrypted, because an operator in the cluster may do that
		output, err := secret.Command{Words: l.Command, Dir: l.Path, Timeout: s.Timeout.Or(defaultTimeout)}.Run(ctx)
		if err != nil {
			return input.Text{}, fmt.Errorf("the command %w", err)
		}
		return input.Manifests.DecodeOutput(l.String(), output)
	}
	stored, err := input.Manifests.ReadBytes(l.Path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return input.Text{}, fmt.Errorf("there is no file %s: make the path relative to the file that references it", l.Path)
	case filepath.Ext(l.Path) == ".tmpl":
		return input.Text{}, fmt.Errorf("%s is a template, and manifests are applied as they are: render it with exec", l.Path)
	case err != nil:
		return input.Text{}, err
	}
	_, _ = sum.Write(stored)
	text, err := input.Manifests.Decode(l.Path, stored)
	text.Secret = filepath.IsAbs(s.Manifests) || machineconfig.Source{Inventory: s.inventory}.OutsideGit(l.Path)
	switch {
	case err != nil:
		return text, err
	case text.Encrypted && noExec:
		return text, fmt.Errorf("%s %w", l, errNotRun)
	}
	return secret.Open(ctx, text)
}

// appendObjects adds the objects of a text that a step applies.
func appendObjects(all []kubernetes.Manifest, text input.Text, total *input.Extent) ([]kubernetes.Manifest, error) {
	objects, err := manifest.Objects(text, total)
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		switch {
		case strings.HasPrefix(o.GetAPIVersion(), "kustomize.config.k8s.io/"):
			return nil, &input.Error{File: text.Name, Line: o.Line, Problem: "is a kustomization", Hint: "use `exec:kustomize build DIR`"}
		case isLaterHook(o.Unstructured):
		case o.GetAPIVersion() == "" || o.GetKind() == "" || o.GetName() == "":
			return nil, manifest.NoObject(text.Name, o.Line)
		default:
			all = append(all, kubernetes.Manifest{Object: o.Unstructured, Public: !text.Secret, Confidential: text.Secret})
		}
	}
	return all, nil
}

// isLaterHook reports whether `helm install` would not create an object that `helm template` prints, such as a test or
// the Job that uninstalls the chart (https://helm.sh/docs/topics/charts_hooks/).
func isLaterHook(object *unstructured.Unstructured) bool {
	events, isHook, _ := unstructured.NestedString(object.Object, "metadata", "annotations", "helm.sh/hook")
	return isHook && !strings.Contains(events, "-install")
}
