package maintenance

import (
	"errors"
	"fmt"
	"regexp"
)

// BootstrapSteps are the section `bootstrap` in a cluster's _defaults.yaml. They run in order once the Kubernetes API of a
// new cluster answers.
type BootstrapSteps []BootstrapStep

// Consistent says which name is taken twice.
func (all BootstrapSteps) Consistent() error {
	return unique(all, func(s BootstrapStep) string { return s.Name })
}

// BootstrapStep applies manifests or runs a program. It runs again if it fails or is interrupted.
type BootstrapStep struct {
	// Name identifies the step in plans, events and the state.
	Name string `yaml:"name" json:"name"`
	// Manifests is a file, a folder, or `exec:` and a command that prints them.
	Manifests string `yaml:"manifests" json:"manifests,omitempty"`
	// Namespace is for manifests without one. It is created if it is missing. The default is the `--namespace` of `helm template`.
	Namespace string `yaml:"namespace" json:"namespace,omitempty"`
	// FieldManager is the field manager of the tool that takes the manifests over, such as `helm-controller` for a HelmRelease
	// of Flux. The default is `helm` for `helm template`, and otherwise `kubectl-provision-NAME`, which a Kustomization of
	// Flux takes over.
	FieldManager string `yaml:"fieldManager" json:"fieldManager,omitempty"`
	// Program is a list of a program on this host and its arguments, instead of `manifests`.
	Program Program `yaml:"program" json:"program,omitempty"`
	// Timeout is how long the step may take. The default is 10 minutes.
	Timeout Timeout `yaml:"timeout" json:"timeout,omitzero"`
}

var (
	dnsLabel    = regexp.MustCompile(`^[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?$`)
	managerName = regexp.MustCompile(`^[[:graph:]]{1,128}$`)
)

// Consistent says what is wrong with the values of a step together.
func (s BootstrapStep) Consistent() error {
	const label = "write at most 63 lower-case letters, digits and hyphens"
	switch {
	case s.Name == "":
		return errors.New("has no name: write one to identify it in events and plans")
	case !dnsLabel.MatchString(s.Name):
		return fmt.Errorf("has the invalid name %q: %s", Shortened(s.Name), label)
	case (s.Manifests == "") == (len(s.Program) == 0):
		return errors.New("needs either manifests or program: write one of them")
	case s.Namespace != "" && s.Manifests == "":
		return errors.New("has a namespace, which is only for manifests: write it into the arguments of the program")
	case s.Namespace != "" && !dnsLabel.MatchString(s.Namespace):
		return fmt.Errorf("has the invalid namespace %q: %s", Shortened(s.Namespace), label)
	case s.FieldManager != "" && s.Manifests == "":
		return errors.New("has a fieldManager, which is only for manifests: remove it")
	case s.FieldManager != "" && !managerName.MatchString(s.FieldManager):
		return fmt.Errorf("has the invalid fieldManager %q: write at most 128 characters without spaces, such as helm-controller", Shortened(s.FieldManager))
	}
	return nil
}
