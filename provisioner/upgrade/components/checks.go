package components

import (
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/upgrade"
)

// clusterFindings returns the reasons that concern the whole cluster, and not a single node.
func (r *Runner) clusterFindings(s survey, stops []upgrade.Version) []upgrade.Finding {
	found := r.Fitness(s.Survey)
	if from, known := s.oldest(controlPlaneComponents...); known && len(stops) > 1 && !r.o.Stops {
		found = append(found, upgrade.Find(upgrade.CodeKubernetesPath, "", "Kubernetes can only be upgraded one minor version at a time: %s", upgrade.WayOf(from, stops)))
	}
	for _, m := range s.excluded {
		if m.Running.Role == upgrade.ControlPlane {
			found = append(found, upgrade.Find(upgrade.CodeControlPlaneLeftOut, m.Name, "this control plane is excluded, but API server versions may only differ briefly"))
		}
		found = append(found, r.kubeletFindings(m.Name, m.Kubernetes, r.o.Target)...)
	}
	for _, k := range s.Strangers {
		found = append(found, r.kubeletFindings(k.Name, &k, r.o.Target)...)
	}
	return found
}

// nodeFindings returns the reasons not to upgrade one node.
func (r *Runner) nodeFindings(m machine, stops []upgrade.Version) []upgrade.Finding {
	if m.err != nil {
		return []upgrade.Finding{upgrade.Find(upgrade.CodeComponentsUnknown, m.Name, "it does not report its Kubernetes version: %v", m.err)}
	}
	var found []upgrade.Finding
	for _, c := range allComponents {
		spec, has := m.specs[c]
		if !has {
			continue
		}
		v, known := m.version(c)
		switch {
		case !known || strings.Contains(spec.Image, "@") || v.Pre != "":
			found = append(found, upgrade.Find(upgrade.CodeComponentImage, m.Name, "its machine config names %s for %s, and the tag is not just a version", spec.Image, c))
		case len(removedArgs(c, spec.Args, v, r.o.Target)) > 0:
			found = append(found, upgrade.Find(upgrade.CodeObsolete, m.Name, "its %s has the arguments %s, which %s no longer knows", c, strings.Join(removedArgs(c, spec.Args, v, r.o.Target), " "), r.o.Target))
		case v.Compare(r.o.Target) > 0:
			found = append(found, upgrade.Find(upgrade.CodeKubernetesDowngrade, m.Name, "its %s is %s, which is newer than %s", c, v, r.o.Target))
		}
	}
	runs, err := upgrade.ParseVersion(m.Running.Version)
	for _, stop := range stops {
		if err == nil {
			err = upgrade.RunsKubernetes(runs, stop.String())
		}
		if err != nil {
			found = append(found, upgrade.Find(upgrade.CodeTalosUnsupported, m.Name, "%v", err))
			break
		}
	}
	if len(stops) > 0 {
		found = append(found, r.kubeletFindings(m.Name, m.Kubernetes, stops[0])...)
	}
	return found
}

// kubeletFindings reports a kubelet that is too old for the version of an API server. The API server would reject it,
// and the pods of the node would stop.
func (r *Runner) kubeletFindings(name string, k *upgrade.KubernetesNode, server upgrade.Version) []upgrade.Finding {
	if k == nil {
		return nil
	}
	kubelet, err := upgrade.ParseVersion(k.Kubelet)
	if err != nil || kubelet.Minor+kubeletSkew >= server.Minor {
		return nil
	}
	return []upgrade.Finding{upgrade.Find(upgrade.CodeKubeletSkew, name, "its kubelet is %s, but API server %s requires kubelet 1.%d or later", kubelet, server, server.Minor-kubeletSkew)}
}

// imageOf replaces the version in the name of an image. The registry, the name, and what follows the version in the tag
// of a kubelet stay the same.
func imageOf(image string, version upgrade.Version) string {
	name, tag := image[:strings.LastIndexByte(image, ':')+1], image[strings.LastIndexByte(image, ':')+1:]
	return name + version.String() + strings.TrimPrefix(tag, talos.ImageVersion(image))
}
