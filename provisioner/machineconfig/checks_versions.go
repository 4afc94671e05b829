package machineconfig

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// imageFinding is a finding about the images that one file gives the same version.
type imageFinding struct {
	severity   inventory.Severity
	text, hint string
	origin     Origin
	components []string
}

// imageFindings names each version once for each file. A whole config would otherwise have five findings for one cause.
type imageFindings []imageFinding

func (all *imageFindings) add(component talos.Component, f imageFinding) {
	i := slices.IndexFunc(*all, func(other imageFinding) bool { return other.text == f.text && other.origin.File == f.origin.File })
	if i < 0 {
		i, *all = len(*all), append(*all, f)
	}
	(*all)[i].components = append((*all)[i].components, string(component))
}

// imageVersions checks the versions that an installation would start. The node would only refuse them after its disk was wiped.
func (k *checker) imageVersions() {
	var found imageFindings
	installed, wanted := versions.Images{}, k.node.KubernetesVersion
	for _, image := range k.startedImages() {
		if installed[image.component] = image.name; image.name == "" || image.component == versions.Etcd || wanted == "" || hasVersion(image.name, wanted) {
			continue
		}
		installed[image.component] = atVersion(image.name, wanted)
		f := imageFinding{severity: inventory.Warning, origin: k.originOfImage(image)}
		f.text = fmt.Sprintf("has Kubernetes %s, but kubernetesVersion is %s (%s)", cmp.Or(versions.Of(image.name), "without a version"), wanted, k.node.Origin("kubernetesVersion"))
		if f.hint = "give the image the tag " + wanted + " and its digest, or remove the digest"; installed[image.component] != image.name {
			f.text += ", which an installation uses instead"
			f.hint = "give the image the tag " + wanted + ", or {{ .kubernetesVersion }} in a template; only `provision upgrade --kubernetes` changes what a node runs"
		}
		found.add(image.component, f)
	}
	for _, fault := range versions.Check(versions.Node{Talos: k.node.TalosVersion, Images: installed}, versions.Cluster{}) {
		if image := k.Of().Facts.images[fault.Component]; fault.Rule != versions.UnknownTalos {
			found.add(fault.Component, k.findingOfFault(fault, image, installed[fault.Component] == image.name))
		}
	}
	for _, f := range found {
		k.reportImages(f)
	}
}

// findingOfFault is an error if Talos refuses the config. Other faults are warnings, because the nodes may run another Talos
// than the inventory names. Plans refuse them for the versions that run. written is false if kubernetesVersion has replaced the tag.
func (k *checker) findingOfFault(fault versions.Fault, image componentImage, written bool) imageFinding {
	f := imageFinding{severity: inventory.Warning, text: "has Kubernetes " + fault.Version + ": " + fault.Reason, hint: "fix the image's tag, or talosVersion"}
	if written {
		f.origin = k.originOfImage(image)
	}
	talosChecks := (!k.versionKnown || k.atLeast(versions.TalosChecksSince)) && (image.component != talos.Proxy || image.Kind != MainKind)
	switch {
	case image.component == versions.Etcd:
		f.text, f.hint = "has "+fault.String(), "remove cluster.etcd.image, or fix its tag or talosVersion"
	case fault.Rule == versions.Untagged:
		f.text, f.hint = "has an image of Kubernetes without a version", "give it a tag such as v1.36.3, also before a digest"
	case fault.Rule != versions.Unsupported:
		f.hint = "give all images of Kubernetes the same version"
	case f.origin.File == "":
		f.hint = "fix kubernetesVersion or talosVersion"
	}
	if fault.Rule == versions.Untagged && talosChecks || fault.Rule == versions.Unsupported && (talosChecks || image.component == talos.Kubelet) {
		f.severity = inventory.Error
	}
	return f
}

// originOfImage returns the line that names an image. It is zero for an image that the inventory generates.
func (k *checker) originOfImage(image componentImage) Origin {
	r := k.Of().Recipe
	if r == nil {
		return Origin{}
	}
	same := func(e Entry) bool { return !e.IsKey && e.Node.Value == image.name }
	o, found := originOf(r.Parts, func(e Entry) bool { return same(e) && image.Contains(e.Place) })
	if !found { // a JSON patch has it at another place
		o, _ = originOf(r.Parts, same)
	}
	if o.File == InventoryPart {
		return Origin{}
	}
	return o
}

func (k *checker) reportImages(f imageFinding) {
	field, where := f.origin.field, ""
	switch {
	case f.origin.File != "":
		where = f.origin.where()
	case k.node.KubernetesVersion != "":
		field = "kubernetesVersion"
	}
	message := fmt.Sprintf("the machine config of %s %s (%s%s)", k.node.ID(), f.text, where, strings.Join(f.components, ", "))
	finding := f.origin.locate(findingAt(k.node, cmp.Or(field, "machineConfig"), f.severity, inventory.RuleConfigKube, message, f.hint))
	k.addFinding(k.Of().Recipe.hideSecretData(finding)[0], f.text, f.components)
}
