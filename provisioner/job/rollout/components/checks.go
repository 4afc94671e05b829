package components

import (
	"fmt"
	"slices"

	"github.com/talos-provision/provision/internal/advice"
	"github.com/talos-provision/provision/internal/wording"
	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/job/rollout"
	"github.com/talos-provision/provision/provisioner/kubernetes/workloads"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// clusterFindings returns the reasons that concern the whole cluster, and not a single node.
func (r *Runner) clusterFindings(s survey, stops []release.Version) []finding.Finding {
	found := r.Fitness(s.Survey)
	if r.isTooNew() {
		newest := release.NewestKubernetes() + 1
		f := finding.Find(finding.CodeTalosUnsupported, "", "Kubernetes %s is too new: this version of provision allows Kubernetes up to 1.%d", r.o.Target, newest)
		f.Hint = fmt.Sprintf("set kubernetesVersion, or --kubernetes, to 1.%d or older", newest)

		return append(found, f)
	}
	if from, known := s.oldest(controlPlaneComponents...); known && len(stops) > 1 && !r.o.Stops {
		found = append(found, finding.Find(finding.CodeKubernetesPath, "", "Kubernetes can only be upgraded one minor version at a time: %s", rollout.WayOf(from, stops)))
	}
	for _, m := range s.excluded {
		if m.Running.Role == rollout.ControlPlane {
			found = append(found, r.describeLeftOut(m))
		}
		found = append(found, r.kubeletFindings(m.Name, m.Kubernetes, r.o.Target)...)
	}
	for _, k := range s.Strangers {
		found = append(found, r.kubeletFindings(k.Name, &k, r.o.Target)...)
	}
	return append(found, r.untestedFindings(s)...)
}

func (r *Runner) isTooNew() bool {
	return release.JudgeKubernetes(r.o.Target.Major, r.o.Target.Minor) == release.TooNew
}

// untestedFindings is for a Kubernetes or a Talos that is one minor version newer than this program.
func (r *Runner) untestedFindings(s survey) (found []finding.Finding) {
	target := r.o.Target
	name := fmt.Sprintf("Kubernetes %d.%d", target.Major, target.Minor)

	from, known := s.oldest(talos.APIServer)
	if known && from.Minor >= target.Minor {
		return nil
	}

	if release.JudgeKubernetes(target.Major, target.Minor) == release.Untested {
		return []finding.Finding{
			finding.Find(finding.CodeUntested, "", "%s is untested with this version of provision, so no daemon starts the first upgrade to it", name),
			finding.Find(finding.CodeNotChecked, "", "it is not checked whether Talos supports %s, and whether that has removed a flag or a feature gate in use", name),
		}
	}

	for _, m := range s.machines {
		if runs, _ := release.Parse(m.Running.Version); release.JudgeTalos(runs.Major, runs.Minor) == release.Untested {
			return []finding.Finding{finding.Find(finding.CodeNotChecked, "", "it is not checked whether Talos %d.%d supports %s", runs.Major, runs.Minor, name)}
		}
	}

	return nil
}

// describeLeftOut says why a control plane does not take part.
func (r *Runner) describeLeftOut(m machine) finding.Finding {
	const text = "this control plane %s, but API server versions may only differ briefly"

	switch {
	case slices.Contains(r.o.Exclude, m.Name):
		return finding.Find(finding.CodeControlPlaneLeftOut, m.Name, text, "is excluded")
	case m.Held != "":
		return finding.Find(finding.CodeControlPlaneLeftOut, m.Name, text, "is on hold ("+m.Held+")")
	}

	// It was on hold when the rollout was confirmed (I16). A daemon that waits only reports the text.
	f := finding.Find(finding.CodeControlPlaneLeftOut, m.Name, text, "is not part of the confirmed plan")
	f.Text += ": " + advice.Resume.Of(r.o.Cluster).Inline() + " confirms one with it"
	f.Hint = ""

	return f
}

// nodeFindings returns the reasons not to upgrade one node.
func (r *Runner) nodeFindings(m machine, stops []release.Version) []finding.Finding {
	found := r.talosFindings(m, stops)
	if m.err != nil {
		return append(found, finding.Find(finding.CodeComponentsUnknown, m.Name, "it does not report its Kubernetes version: %v", m.err))
	}
	for _, c := range allComponents {
		spec, has := m.specs[c]
		if !has {
			continue
		}
		v, _ := m.version(c)
		faults := versions.Check(versions.Node{Images: versions.Images{c: r.o.Target.String()}}, versions.Cluster{Replaced: versions.Images{c: v.String()}})
		switch fault, _ := faults.First(versions.NoRelease, versions.Downgrade); fault.Rule {
		case versions.NoRelease:
			// `config apply` never changes the version of a component, so it cannot be the remedy.
			f := finding.Find(finding.CodeComponentImage, m.Name, "its %s image is %s, which has no release version as its tag", c, spec.Image)
			example := releaseOf(spec.Image, v)
			found = append(found, variant(f, finding.ScopeRun, "tag the image with the release that it runs, as "+example+" or "+example+"@sha256:DIGEST, "+
				"both in the inventory and with "+wording.InlineCommand("talosctl", "edit", "machineconfig", "--nodes", m.Host)))
		case versions.Downgrade:
			f := finding.Find(finding.CodeKubernetesDowngrade, m.Name, "its %s is %s, which is newer than %s", c, v, r.o.Target)
			f.Hint = "Kubernetes cannot be downgraded: set kubernetesVersion, or --kubernetes, to " + v.String() + " or newer"
			found = append(found, f)
		default:
			found = slices.Concat(found, optionFindings(r.o.Cluster, m.Name, c, spec, v, r.o.Target), r.pinFindings(m, c, stops))
		}
	}
	if len(stops) > 0 {
		found = append(found, r.kubeletFindings(m.Name, m.Kubernetes, stops[0])...)
	}
	return found
}

// talosFindings reports a Talos that cannot run a version on the way. A Talos that is newer than the library may also be
// why the components are unknown, and with them the way.
func (r *Runner) talosFindings(m machine, stops []release.Version) []finding.Finding {
	if !m.Running.Reached || r.isTooNew() { // either blocks the run already
		return nil
	}
	if m.err != nil && len(stops) == 0 {
		stops = []release.Version{r.o.Target}
	}
	runs, err := release.ParseVersion(m.Running.Version)
	if err != nil && m.err != nil { // it may be restarting, and a run waits for that
		return nil
	}
	for _, stop := range stops {
		if err == nil {
			err = rollout.RunsKubernetes(runs, stop.String())
		}
		if err != nil {
			return []finding.Finding{finding.Find(finding.CodeTalosUnsupported, m.Name, "%v", err)}
		}
	}
	return nil
}

// holdStraggler holds a worker whose Talos cannot run the version that the control planes have already. If that blocked the
// rollout, an unfinished one would in turn block the Talos upgrade that the worker needs.
func (r *Runner) holdStraggler(m machine, controlPlanesAreDone bool) []finding.Finding {
	if !controlPlanesAreDone || m.Running.Role != rollout.Worker || !m.lags(talos.Kubelet, r.o.Target) {
		return nil
	}
	found := r.talosFindings(m, []release.Version{r.o.Target})
	for i := range found {
		found[i].Blocks = finding.ScopeNode
	}
	return found
}

// kubeletFindings reports a kubelet that is too old for the version of an API server. The API server would reject it,
// and the pods of the node would stop.
func (r *Runner) kubeletFindings(name string, k *workloads.KubernetesNode, server release.Version) []finding.Finding {
	if k == nil {
		return nil
	}
	faults := versions.Check(versions.Node{Images: versions.Images{talos.Kubelet: k.Kubelet}}, versions.Cluster{APIServers: []string{server.String()}})
	if fault, lags := faults.First(versions.Behind); lags {
		return []finding.Finding{finding.Find(finding.CodeKubeletSkew, name, "its kubelet is v%s, but %s", fault.Version, fault.Reason)}
	}
	return nil
}

// variant returns a finding with another scope and hint than those of its code.
func variant(f finding.Finding, scope finding.Scope, hint string) finding.Finding {
	f.Blocks, f.Hint = scope, hint
	return f
}
