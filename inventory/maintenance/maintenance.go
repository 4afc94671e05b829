// Package maintenance contains the settings that say when and how a running cluster may be changed.
// They are in the section `upgrade` of provision.yaml and of a cluster's _defaults.yaml.
package maintenance

import (
	"fmt"
	"slices"
)

// Policy is the section `upgrade` in a cluster's _defaults.yaml. Each type refuses its own invalid
// values when it is read, so the reader of the file can name the line.
type Policy struct {
	// Windows are the times in which an upgrade may begin with a node. Without any, it may always
	// begin.
	Windows Windows `yaml:"windows" json:"windows,omitempty"`
	// Checks must pass before and after each node. Hooks are run around nodes, or around the whole upgrade.
	Checks Checks `yaml:"checks" json:"checks,omitempty"`
	Hooks  Hooks  `yaml:"hooks" json:"hooks,omitempty"`
	// AcceptFailingControllers names the controllers of Talos whose failures are only warnings.
	AcceptFailingControllers []string `yaml:"acceptFailingControllers" json:"acceptFailingControllers,omitempty"`

	// The following keys say what the flags of `provision upgrade` with the same names say. An upgrade
	// by commit has no flags.
	SingleNode     bool      `yaml:"singleNode" json:"singleNode,omitempty"`
	BMCRescue      bool      `yaml:"bmcRescue" json:"bmcRescue,omitempty"`
	PowerCycle     bool      `yaml:"powercycle" json:"powercycle,omitempty"`
	EvictBarePods  bool      `yaml:"evictBarePods" json:"evictBarePods,omitempty"`
	Canary         string    `yaml:"canary" json:"canary,omitempty"`
	Exclude        string    `yaml:"exclude" json:"exclude,omitempty"`
	MaxUnavailable string    `yaml:"maxUnavailable" json:"maxUnavailable,omitempty"`
	Manifests      Manifests `yaml:"manifests" json:"manifests,omitempty"`
}

// Manifests says what an upgrade of Kubernetes or a change of configs does with the objects that Talos keeps in the cluster.
type Manifests string

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *Manifests) UnmarshalText(text []byte) error {
	if !slices.Contains([]string{"prune", "apply", "skip"}, string(text)) {
		return fmt.Errorf("%q is not a valid manifests mode: write prune, apply or skip", text)
	}
	*m = Manifests(text)
	return nil
}

// Consistent is implemented by values whose parts must fit together. Whoever reads a file asks each
// value that it has read, and names the value's place before the error.
type Consistent interface{ Consistent() error }

// Checks are several checks, each with a name of its own.
type Checks []Check

// Consistent says which name is taken twice.
func (all Checks) Consistent() error { return unique(all, func(c Check) string { return c.Name }) }

// Hooks are several hooks, each with a name of its own.
type Hooks []Hook

// Consistent says which name is taken twice.
func (all Hooks) Consistent() error { return unique(all, func(h Hook) string { return h.Name }) }

func unique[T any](all []T, nameOf func(T) string) error {
	taken := map[string]bool{}
	for _, one := range all {
		name := nameOf(one)
		if taken[name] {
			return fmt.Errorf("has two entries named %s: write another name for one of them", name)
		}
		taken[name] = true
	}
	return nil
}

// In gives the policy as it is read from a folder, to which the paths of its files are relative.
func (p Policy) In(folder string) Policy {
	p.Checks, p.Hooks = slices.Clone(p.Checks), slices.Clone(p.Hooks)
	for i := range p.Checks {
		at := &p.Checks[i].Prometheus
		at.CAFile, at.TokenFile = beside(folder, at.CAFile), beside(folder, at.TokenFile)
	}
	for i := range p.Hooks {
		h := &p.Hooks[i]
		h.Before.JobFile, h.After.JobFile = beside(folder, h.Before.JobFile), beside(folder, h.After.JobFile)
	}
	return p
}
