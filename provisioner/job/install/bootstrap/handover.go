package bootstrap

import (
	"cmp"
	"io"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/talos-provision/provision/internal/secret"
	"github.com/talos-provision/provision/provisioner/kubernetes"
)

const (
	// helmManager is the field manager of Helm 3 and 4 (helm/helm, cmd/helm/helm.go).
	helmManager = "helm"
	// defaultManager is followed by the step's name, because with one manager a step would remove what an earlier one has
	// set in the same object. kustomize-controller takes over the fields of every manager whose name begins with kubectl
	// (fluxcd/kustomize-controller, internal/controller/kustomization_controller.go; fluxcd/pkg, ssa/patch.go).
	defaultManager = "kubectl-provision-"
)

// helmSwitches are the flags of `helm template` in Helm 3 and 4 that are followed by no value.
const helmSwitches = `atomic create-namespace debug dependency-update devel disable-openapi-validation dry-run enable-dns force
	force-conflicts force-replace hide-notes include-crds insecure-skip-tls-verify is-upgrade kube-insecure-skip-tls-verify no-hooks
	pass-credentials plain-http release-name render-subchart-notes replace rollback-on-failure server-side skip-crds
	skip-schema-validation skip-tests take-ownership validate verify wait wait-for-jobs`

// helmRelease is the release that a `helm template` command names. Both values may be empty.
type helmRelease struct{ name, namespace string }

// helmReleaseOf reports whether the manifests come from `helm template`, and for which release.
func helmReleaseOf(manifests string) (r helmRelease, isHelm bool) {
	if !secret.IsCommand(manifests) {
		return r, false
	}
	words, err := secret.Words(manifests)
	if err != nil || !strings.HasPrefix(filepath.Base(words[0]), "helm") || strings.HasPrefix(filepath.Base(words[0]), "helmfile") {
		return r, false
	}
	flags := pflag.NewFlagSet("helm", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.ParseErrorsAllowlist.UnknownFlags = true // each is skipped with its value
	flags.StringVarP(&r.namespace, "namespace", "n", "", "")
	for name := range strings.FieldsSeq(helmSwitches) {
		flags.String(name, "", "")
		flags.Lookup(name).NoOptDefVal = "true"
	}
	if flags.Parse(words[1:]) != nil || flags.Arg(0) != "template" {
		return helmRelease{}, false
	}
	if flags.NArg() == 3 {
		r.name = flags.Arg(1)
	}
	return r, true
}

// handover returns the step's objects and options, such that its successor can change and remove every field.
// Server-side apply only allows that to a field's sole manager, so the step applies under the successor's name.
func (s *Step) handover() ([]kubernetes.Manifest, kubernetes.InstallOptions) {
	release, isHelm := helmReleaseOf(s.Manifests)
	o := kubernetes.InstallOptions{Step: s.Name, Manager: cmp.Or(s.FieldManager, defaultManager+s.Name), Namespace: cmp.Or(s.Namespace, release.namespace)}
	if isHelm {
		o.Manager = cmp.Or(s.FieldManager, helmManager)
	}
	if release.name == "" {
		return s.manifests, o
	}
	// Helm adopts an object that has the metadata of its release (helm/helm, pkg/action/validate.go).
	manifests := make([]kubernetes.Manifest, 0, len(s.manifests))
	for _, m := range s.manifests {
		if _, isHook := m.Object.GetAnnotations()["helm.sh/hook"]; !isHook { // no part of a release
			m.Object = m.Object.DeepCopy()
			kubernetes.SetMetadata(m.Object, "labels", "app.kubernetes.io/managed-by", "Helm")
			kubernetes.SetMetadata(m.Object, "annotations", "meta.helm.sh/release-name", release.name)
			kubernetes.SetMetadata(m.Object, "annotations", "meta.helm.sh/release-namespace", cmp.Or(release.namespace, s.Namespace, "default"))
		}
		manifests = append(manifests, m)
	}
	return manifests, o
}
