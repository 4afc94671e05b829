package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"github.com/siderolabs/talos/pkg/machinery/config/validation"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// obstacle is a reason not to write an attempt.
type obstacle struct {
	node *node
	// section is the one that avoids it by staying. It is empty if there is none.
	section string
	setting string
	// rejection is the error. Without one, the setting would change.
	rejection string
}

func (o obstacle) reason() string {
	text := "moving it would change " + o.setting
	if o.rejection != "" {
		text = "moving it would be an error: " + o.rejection
	}
	if o.node.isMadeUp() {
		return "for " + o.node.label() + ", " + text
	}
	return text
}

// renderObstacle is for a config that cannot be rendered.
func renderObstacle(n *node, err error) obstacle {
	o := obstacle{node: n, rejection: messageOf(n, err)}
	if e, known := errors.AsType[*patches.SettingError](err); known {
		o.section, o.setting = patches.SectionAt(e.Kind, e.Path), e.Kind
	}
	return o
}

// findRejections returns an obstacle for each new error of a config. Talos' errors go to the documents that it rejects.
func findRejections(o outcome) (found []obstacle) {
	var ofTalos []string
	for _, f := range o.findings {
		message := strings.ReplaceAll(f.Message, o.node.ID(), "the node")
		if f.Severity != inventory.Error {
			continue
		}
		if f.Rule == inventory.RuleConfigTalos {
			ofTalos = append(ofTalos, message)
		}
		isOld := slices.ContainsFunc(o.node.findings, func(old inventory.Finding) bool { return old.Rule == f.Rule && old.Severity == f.Severity })
		if !isOld && !o.node.awaitsDisk() {
			found = append(found, obstacle{node: o.node, rejection: message})
		}
	}
	for _, kind := range o.rejected {
		rejection := "Talos rejects its " + kind
		if len(o.rejected) == 1 && len(ofTalos) > 0 {
			rejection = ofTalos[0]
		}
		found = append(found, obstacle{node: o.node, section: sectionOf(kind), setting: kind, rejection: rejection})
	}
	return found
}

// findRejectedKinds validates each document by itself, and beside the v1alpha1 document.
func findRejectedKinds(c machineconfig.Config, talosVersion string) (kinds []string) {
	provider, err := configloader.NewFromBytes(c.Data())
	if err != nil || provider.RawV1Alpha1() == nil {
		return nil
	}
	for _, d := range provider.Documents() {
		var errOwn, errConflict error
		if v, validates := d.(config.Validator); validates && d.Kind() != canonical.Legacy {
			_, errOwn = v.Validate(metal{}, validation.WithLocal())
		}
		if v, conflicts := d.(container.V1Alpha1ConflictValidator); conflicts {
			errConflict = v.V1Alpha1ConflictValidate(provider.RawV1Alpha1())
		}
		if machineconfig.RefusesWith(talosVersion, errOwn) || errConflict != nil {
			kinds = append(kinds, d.Kind())
		}
	}
	return kinds
}

// metal is the mode in which Talos validates the config of an installed machine.
type metal struct{}

func (metal) String() string        { return "metal" }
func (metal) RequiresInstall() bool { return false }
func (metal) InContainer() bool     { return false }

// describeObstacles names each obstacle once, with its nodes.
func (a *attempt) describeObstacles() string {
	const limit = 20
	var lines []string
	nodes := map[string][]*node{}
	for _, o := range a.obstacles {
		text := cmp.Or(o.rejection, o.setting+" would change")
		if k := a.kept[o.section]; k.Reason != "" && k.Reason != o.reason() {
			text = fmt.Sprintf("%s can neither stay (%s) nor move (%s)", k.Section, text, k.Reason)
		}
		if len(nodes[text]) == 0 {
			lines = append(lines, text)
		}
		if !slices.Contains(nodes[text], o.node) {
			nodes[text] = append(nodes[text], o.node)
		}
	}
	for i, text := range lines {
		lines[i] = namesOf(nodes[text], func(*node) bool { return true }) + ": " + text
	}
	if len(lines) > limit {
		lines = append(lines[:limit], fmt.Sprintf("and %d more", len(lines)-limit))
	}
	return "the migration would not keep the meaning of each config:\n  " + strings.Join(lines, "\n  ") +
		"\nChange or remove these settings in a commit of their own, or keep the contract: Talos 1.14 still reads v1alpha1"
}

// findNewWarnings returns the warnings that only the migrated configs have, such as Talos' advice against a proxy mode.
func (a *attempt) findNewWarnings() (notes []string) {
	gist := func(f inventory.Finding) string { // the rest names a line, which may have moved
		return string(f.Rule) + f.Message[strings.LastIndex(f.Message, ":")+1:]
	}
	seen := map[string]bool{}
	for _, o := range a.outcomes {
		for _, f := range o.node.findings {
			seen[gist(f)] = true
		}
		for _, f := range o.findings {
			if f.Severity == inventory.Warning && !o.node.isMadeUp() && !seen[gist(f)] {
				seen[gist(f)] = true
				notes = append(notes, "Validation will warn: "+f.Message+".")
			}
		}
	}
	return notes
}
