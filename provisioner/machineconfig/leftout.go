package machineconfig

import (
	"errors"

	"github.com/talos-provision/provision/inventory"
)

// leftOut collects the secrets of one node that a check does without. A nil one does without none.
type leftOut struct {
	findings inventory.Findings
	patches  bool // one of them is a patch
	// only is the kind of error that it does without.
	only error
}

// skips reports whether the check goes on without the secret that an error is about.
func (l *leftOut) skips(err error) bool {
	p, isProblem := errors.AsType[*Problem](err)
	if l == nil || !isProblem || !errors.Is(err, l.only) {
		return false
	}
	f := p.Finding
	f.Severity, f.Rule, f.Message = inventory.Warning, inventory.RuleConfigUnchecked, "this was not checked: "+f.Message
	l.findings = append(l.findings, f)
	l.patches = l.patches || f.Field == "configPatches" || f.Field == "extraConfigPatches"
	return true
}

// add returns the findings of a node with what was left out. Without one of its patches, a config may
// lack anything, so only errors in single files are certain.
func (l *leftOut) add(ofFiles, ofWhole inventory.Findings) inventory.Findings {
	if l == nil {
		return append(ofFiles, ofWhole...)
	}
	if l.patches {
		ofWhole = nil
	}
	return append(append(l.findings, ofFiles...), ofWhole...)
}
