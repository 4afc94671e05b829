package rollout

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

// This file compares what a plan says about an image with what the node gets.

// addedArgs returns the kernel arguments that the plan adds, and that the node does not have yet.
func (n PlanNode) addedArgs() []string {
	if n.SchematicChange == nil {
		return nil
	}
	has := strings.Fields(n.machine.Running.Cmdline)
	added := strings.Fields(strings.Join(n.SchematicChange.AddedKernelArgs, " "))
	return slices.DeleteFunc(added, func(arg string) bool {
		removes := strings.HasPrefix(arg, "-")
		return removes || slices.Contains(has, arg)
	})
}

// firstWithUKICmdline is the first version that knows machine.install.grubUseUKICmdline.
var firstWithUKICmdline = release.Version{Major: 1, Minor: 12}

// checkImageArgs refuses kernel arguments that would never arrive. The installer writes a command line of its own for GRUB,
// unless grubUseUKICmdline is set (Talos v1.13.9, bootloader/grub/install.go).
func checkImageArgs(p planner, m Machine, n *PlanNode) []finding.Finding {
	d := m.Details
	bootsUKI := d.BootedWithUKI || d.SecureBoot || d.BootedEntry != "" || d.DefaultEntry != ""
	if len(n.Stops) == 0 || m.DetailsErr != nil || bootsUKI || d.GrubUseUKICmdline {
		return nil
	}
	ignored := namesExcept(n.addedArgs(), talos.HideSecretArgs(d.ExtraKernelArgs))
	if len(ignored) == 0 {
		return nil
	}
	f := finding.Find(finding.CodeKernelArgsIgnored, m.Name,
		"it boots with GRUB, which would ignore these kernel arguments of its schematic: %s", strings.Join(ignored, " "))
	if n.Version.Compare(firstWithUKICmdline) < 0 || len(d.ExtraKernelArgs) > 0 { // Talos refuses the two settings together
		f.Hint = "also add them to machine.install.extraKernelArgs in a patch, and run " + advice.ConfigApply.Of(p.Cluster).Inline() + " before the upgrade"
	}
	return []finding.Finding{f}
}

// promisedContents returns what the node must report after its upgrade.
func (n PlanNode) promisedContents() record.Contents {
	promised := record.Contents{KernelArgs: n.addedArgs()}
	switch content := n.machine.SchematicContent; {
	case n.TargetSchematic == n.Schematic:
		promised.Extensions = extensionNames(n.machine.Details)
	case content != nil:
		for _, official := range content.Customization.SystemExtensions.OfficialExtensions {
			promised.Extensions = append(promised.Extensions, path.Base(official))
		}
	}
	return promised
}

// extensionNames leaves out those that the Image Factory and the installer add by themselves.
func extensionNames(d talos.Details) (names []string) {
	for _, e := range d.Extensions {
		if e.Name != "schematic" && e.Name != "modules.dep" {
			names = append(names, e.Name)
		}
	}
	return names
}

// findLacks returns the promised parts that a node does not report. Extensions are renamed between versions, and some name
// themselves differently from their image, so as many unexpected names make up for the missing ones.
func findLacks(promised record.Contents, extensions []string, cmdline string) (lacks []string) {
	missing := namesExcept(promised.Extensions, extensions)
	if len(missing) > len(namesExcept(extensions, promised.Extensions)) {
		for _, name := range missing {
			lacks = append(lacks, "the extension "+name)
		}
	}
	if cmdline == "" { // Talos reports it since 1.11
		return lacks
	}
	has := strings.Fields(cmdline)
	for _, arg := range namesExcept(promised.KernelArgs, has) {
		if name, value, _ := strings.Cut(arg, "="); value != "" || !slices.Contains(has, name) { // Talos writes name= as name
			lacks = append(lacks, "the kernel argument "+arg)
		}
	}
	return lacks
}

// verifyContents fails for a part that the node lacks, unless an operator has resumed the rollout after the same failure.
func (n *node) verifyContents(ctx context.Context) error {
	promised := n.record.Promised
	if len(promised.Extensions) == 0 && len(promised.KernelArgs) == 0 {
		return nil
	}
	var m Machine
	found, err := n.r.await(ctx, func() ([]finding.Finding, bool, error) {
		if m = n.r.surveyNode(ctx, Member{Host: n.record.Host}); m.Running.Reached && m.DetailsErr == nil {
			return nil, false, nil
		}
		return []finding.Finding{
			finding.Find(finding.CodeUnreachable, n.record.Node, "does not report its extensions: %v", cmp.Or(m.DetailsErr, m.Running.Err)),
		}, false, nil
	})
	if err != nil {
		return err
	}
	if len(found) > 0 {
		return Failure(VerdictNotReady, "%s", textOf(found))
	}
	lacks := findLacks(promised, extensionNames(m.Details), m.Running.Cmdline)
	unaccepted := lacks
	for _, other := range n.r.records() {
		if other.State != lifecycle.Failed {
			unaccepted = namesExcept(unaccepted, other.Lacks)
		}
	}
	if len(unaccepted) == 0 {
		return nil
	}
	n.record.Lacks = lacks
	return &failure{verdict: VerdictIncomplete, err: fmt.Errorf("it runs %s, but lacks %s", n.record.Target, strings.Join(unaccepted, ", "))}
}
