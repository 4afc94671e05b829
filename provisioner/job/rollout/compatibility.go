package rollout

import (
	"fmt"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/state/kinds"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// Replaces returns an error if the installer of target refuses to replace the version host. The installer makes
// the same check on the node.
func Replaces(target, host release.Version) error {
	t, err := talosVersion(target)
	if err != nil {
		return err
	}
	h, err := talosVersion(host)
	if err != nil {
		return err
	}
	return t.UpgradeableFrom(h)
}

// RunsKubernetes returns an error if a version of Talos does not support a version of Kubernetes. The "v" of the
// latter is optional.
func RunsKubernetes(target release.Version, kubernetes string) error {
	if versions.Of(kubernetes) == "" {
		return fmt.Errorf("%q is not a valid Kubernetes version; use a value such as v1.36.3", kubernetes)
	}
	if _, err := talosVersion(target); err != nil {
		return err
	}
	if faults := versions.Check(versions.Node{Talos: target.String(), Images: versions.Images{talos.Kubelet: kubernetes}}, versions.Cluster{}); faults != nil {
		return fmt.Errorf("version %s of Kubernetes: %s", faults[0].Version, faults[0].Reason)
	}
	return nil
}

// incompatibilities are the refusals that an unknown Talos version causes, because the library has no table for it.
var incompatibilities = []finding.Code{finding.CodeIncompatible, finding.CodePathUnknown, finding.CodeTalosUnsupported}

// pathAdvice are further findings about the way to a target. They do not help while the version itself is unsupported.
var pathAdvice = []finding.Code{
	finding.CodePath, finding.CodePatchFirst, finding.CodeReleasesBuiltIn, finding.CodeReleasesKept,
	finding.CodeKubernetes, finding.CodeKubernetesUnsure, finding.CodeKubernetesPath, finding.CodeEtcdImage, finding.CodeEtcdDowngrade,
}

// explainUnknownTalos replaces the findings that follow from a Talos version that is too new with their cause.
func (p *Plan) explainUnknownTalos() {
	incompatible := func(f finding.Finding) bool { return slices.Contains(incompatibilities, f.Code) }
	misleads := func(f finding.Finding) bool { return incompatible(f) || slices.Contains(pathAdvice, f.Code) }
	for i := range p.Nodes {
		n := &p.Nodes[i]
		if !slices.ContainsFunc(n.Findings, incompatible) {
			continue
		}
		v := p.Target
		if at := slices.IndexFunc(p.survey.Machines, func(m Machine) bool { return m.Name == n.Node }); at >= 0 && p.Software.kind().Version != kinds.TalosVersion {
			v, _ = p.survey.Machines[at].version()
		}
		if v.JudgeAsTalos() != release.TooNew {
			continue
		}
		cause := finding.Find(finding.CodeTalosTooNew, n.Node, "Talos %s is too new: this version of provision allows Talos up to 1.%d", v, release.NewestTalos().Minor+1)
		if p.Software.kind().Version == kinds.TalosVersion {
			cause.Hint = fmt.Sprintf("set talosVersion, or --to, to Talos 1.%d or older", release.NewestTalos().Minor+1)
		}
		n.Findings, p.Findings = append(slices.DeleteFunc(n.Findings, misleads), cause), slices.DeleteFunc(p.Findings, misleads)
	}
}

func talosVersion(v release.Version) (*compatibility.TalosVersion, error) {
	parsed, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: v.String()})
	if err != nil {
		return nil, fmt.Errorf("%q is not a valid Talos version; use a value such as v1.14.1: %w", v, err)
	}
	return parsed, nil
}
