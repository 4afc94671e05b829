package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/yaml"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// maxFile limits a file of manifests, in bytes.
const maxFile = 32 << 20

// read returns the objects at a location, and writes a file to sum as it is stored.
func (s *Step) read(ctx context.Context, l machineconfig.Location, noExec bool, sum io.Writer) ([]kubernetes.Manifest, error) {
	if l.Command != nil {
		if noExec {
			return nil, fmt.Errorf("%s %w", l, errNotRun)
		}
		text, err := secret.Command{Words: l.Command, Dir: l.Path, Timeout: s.Timeout.Or(defaultTimeout)}.Run(ctx)
		if err != nil {
			return nil, fmt.Errorf("the command %w", err)
		}
		return parse(l.String(), text, true)
	}
	text, err := readFile(l.Path)
	if err != nil {
		return nil, err
	}
	_, _ = sum.Write(text)
	encrypted := secret.Encrypted(text)
	if encrypted && noExec {
		return nil, fmt.Errorf("%s %w", l, errNotRun)
	}
	if text, err = secret.Decrypt(ctx, l.Path, text); err != nil {
		return nil, err
	}
	return parse(l.Path, text, encrypted)
}

func readFile(path string) ([]byte, error) {
	switch info, err := os.Stat(path); {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("there is no file %s: make the path relative to the file that references it", path)
	case filepath.Ext(path) == ".tmpl":
		return nil, fmt.Errorf("%s is a template, and manifests are applied as they are: render it with exec", path)
	case err == nil && (!info.Mode().IsRegular() || info.Size() > maxFile): // a pipe would block
		return nil, fmt.Errorf("%s is not a regular file of at most 32 MiB: specify a manifest file or directory", path)
	}
	return os.ReadFile(path) //nolint:gosec // the inventory names it
}

var (
	separator = regexp.MustCompile(`(?m)^---[ \t]*(#.*)?\r?$`)
	errorLine = regexp.MustCompile(`^yaml: line (\d+):`)
)

// parse reads YAML or JSON as kubectl does. Its errors have lines, and no values (I9).
func parse(name string, text []byte, confidential bool) ([]kubernetes.Manifest, error) {
	var manifests []kubernetes.Manifest
	line := 1
	for _, document := range separator.Split(string(text), -1) {
		data, err := yaml.YAMLToJSON([]byte(document))
		if err != nil {
			if within := errorLine.FindStringSubmatch(err.Error()); within != nil {
				n, _ := strconv.Atoi(within[1])
				line += n - 1
			}
			return nil, fmt.Errorf("%s, line %d: invalid YAML", name, line)
		}
		objects, err := objectsOf(data)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", name, line+len(document)-len(strings.TrimLeft(document, "\n")), err)
		}
		for _, object := range objects {
			manifests = append(manifests, kubernetes.Manifest{Object: object, Public: !confidential, Confidential: confidential})
		}
		line += strings.Count(document, "\n")
	}
	return manifests, nil
}

var errNoObject = errors.New("the document is not a Kubernetes object: set apiVersion, kind and metadata.name")

// objectsOf returns the objects to apply from one document, which may be empty or a List.
func objectsOf(data []byte) (objects []*unstructured.Unstructured, err error) {
	if bytes.Equal(data, []byte("null")) {
		return nil, nil
	}
	document := &unstructured.Unstructured{}
	if json.Unmarshal(data, &document.Object) != nil {
		return nil, errNoObject
	}
	add := func(item runtime.Object) error {
		switch object, _ := item.(*unstructured.Unstructured); {
		case strings.HasPrefix(object.GetAPIVersion(), "kustomize.config.k8s.io/"):
			return errors.New("it is a kustomization: use `exec:kustomize build DIR`")
		case isLaterHook(object):
		case object.GetAPIVersion() == "" || object.GetKind() == "" || object.GetName() == "":
			return errNoObject
		default:
			objects = append(objects, object)
		}
		return nil
	}
	if document.IsList() && strings.HasSuffix(document.GetKind(), "List") {
		err = document.EachListItem(add)
	} else {
		err = add(document)
	}
	return objects, err
}

// isLaterHook reports whether `helm install` would not create an object that `helm template` prints, such as a test or
// the Job that uninstalls the chart (https://helm.sh/docs/topics/charts_hooks/).
func isLaterHook(object *unstructured.Unstructured) bool {
	events, isHook, _ := unstructured.NestedString(object.Object, "metadata", "annotations", "helm.sh/hook")
	return isHook && !strings.Contains(events, "-install")
}
