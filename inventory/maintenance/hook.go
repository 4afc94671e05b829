package maintenance

import (
	"errors"
	"fmt"
	"slices"
)

// Hook is done before each node, or before the whole upgrade, and undone afterwards. Either step
// can be run more than once: a process that was killed does not know how far it had come.
type Hook struct {
	// Name identifies the hook in events and findings.
	Name string `yaml:"name" json:"name"`
	// Around is `node` for a hook that runs before and after each node, or `upgrade` for one that runs before and
	// after the whole upgrade.
	Around Around `yaml:"around" json:"around"`
	// Timeout is how long each of the two steps may take. The default is 5 minutes.
	Timeout Timeout `yaml:"timeout" json:"timeout,omitzero"`
	Before  Step    `yaml:"before" json:"before,omitzero"`
	After   Step    `yaml:"after" json:"after,omitzero"`
}

// Step is a program or a Job. An empty one does nothing.
type Step struct {
	// Program is a command to run on this host, as a list of arguments.
	Program Program `yaml:"program" json:"program,omitempty"`
	// JobFile is the file with the manifest of a Kubernetes Job, in YAML or JSON, instead of `program`.
	JobFile string `yaml:"jobFile" json:"jobFile,omitempty"`
}

// IsZero says whether the step does nothing.
func (s Step) IsZero() bool { return len(s.Program) == 0 && s.JobFile == "" }

// Consistent says what is wrong with the values of a hook together.
func (h Hook) Consistent() error {
	switch {
	case h.Name == "":
		return errors.New("has no name: write one to identify it in events")
	case h.Around == "":
		return errors.New("is missing the key around: write node or upgrade")
	case h.Before.IsZero() && h.After.IsZero():
		return errors.New("does nothing: write before, after, or both")
	}
	return nil
}

// Consistent says what is wrong with the values together.
func (s Step) Consistent() error {
	if len(s.Program) > 0 && s.JobFile != "" {
		return errors.New("has a program and a jobFile: write one of them")
	}
	return nil
}

// Around is what a hook is run around.
type Around string

// What a hook can be run around.
const (
	AroundNode    Around = "node"
	AroundUpgrade Around = "upgrade"
)

// UnmarshalText implements encoding.TextUnmarshaler.
func (a *Around) UnmarshalText(text []byte) error {
	if *a = Around(text); !slices.Contains([]Around{AroundNode, AroundUpgrade}, *a) {
		return fmt.Errorf("%q is not a valid hook scope: write node or upgrade", text)
	}
	return nil
}
