package machineconfig

import (
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// componentImages has the places of each image of Kubernetes, up to Talos 1.13 and since 1.14. Its order is
// that of versions.Kubernetes.
var componentImages = [][]place{
	{at(mainKind, "machine.kubelet.image"), at("KubeletConfig", "image")},
	{at(mainKind, "cluster.apiServer.image"), at("KubeAPIServerConfig", "image")},
	{at(mainKind, "cluster.controllerManager.image"), at("KubeControllerManagerConfig", "image")},
	{at(mainKind, "cluster.scheduler.image"), at("KubeSchedulerConfig", "image")},
	{at(mainKind, "cluster.proxy.image"), at("KubeProxyConfig", "image")},
}

var etcdImages = []place{at(mainKind, "cluster.etcd.image"), at("EtcdMemberConfig", "image")}

// componentImage is the image of a component, with its place. The name is empty if Talos chooses it.
type componentImage struct {
	place
	component talos.Component
	name      string
	disabled  bool
}

func (t tree) componentImages() map[talos.Component]componentImage {
	main := t.root(documentID{kind: mainKind})
	etcd, etcdPlace := t.image(etcdImages)
	images := map[talos.Component]componentImage{versions.Etcd: {place: etcdPlace, component: versions.Etcd, name: etcd}}
	for i, component := range versions.Kubernetes {
		name, p := t.image(componentImages[i])
		enabled := scalar(t.root(documentID{kind: componentImages[i][1].kind}), "enabled")
		disabled := enabled != "" && !isTrue(enabled) || component == talos.Proxy && isTrue(scalar(main, "cluster", "proxy", "disabled"))
		images[component] = componentImage{p, component, name, disabled}
	}
	return images
}

// ComponentImages returns the image that the config names for each component of Kubernetes, or "".
func (c Config) ComponentImages() (map[talos.Component]string, error) {
	images := map[talos.Component]string{}
	for _, component := range versions.Kubernetes {
		images[component] = c.of().facts.images[component].name
	}
	return images, nil
}

// Images returns the images that a node starts with the config, if the config names them. A control plane also has the
// component "etcd", for which "" means the image that Talos bundles.
func (c Config) Images() map[talos.Component]string {
	images := map[talos.Component]string{}
	for _, image := range c.startedImages() {
		images[image.component] = image.name
	}
	return images
}

// startedImages leaves out what a patch for all nodes may give a worker, and what is switched off.
func (c Config) startedImages() (started []componentImage) {
	for _, component := range append(slices.Clip(versions.Kubernetes), versions.Etcd) {
		image := c.of().facts.images[component]
		if c.starts(image) && (image.name != "" || component == versions.Etcd) {
			started = append(started, image)
		}
	}
	return started
}

func (c Config) starts(image componentImage) bool {
	return (c.ControlPlane() || image.component == talos.Kubelet) && !image.disabled
}

// image returns the image of a component with its place. Without one, it returns the place for it.
func (t tree) image(places []place) (string, place) {
	for _, p := range places {
		if image := scalar(t.root(documentID{kind: p.kind}), p.path...); image != "" {
			return image, p
		}
	}
	if t.index(documentID{kind: places[1].kind}) >= 0 {
		return "", places[1]
	}
	return "", places[0]
}

func (t tree) changed() bool {
	return slices.ContainsFunc(t, func(d document) bool { return d.content == nil })
}

// withKubernetes returns the config with a version in the tags of its images, if one is given. Otherwise
// a node that is installed after an upgrade would run the old one.
func (c Config) withKubernetes(version string) (Config, error) {
	var stale []componentImage
	for _, component := range versions.Kubernetes {
		if image := c.of().facts.images[component]; version != "" && atVersion(image.name, version) != image.name {
			stale = append(stale, image)
		}
	}
	if len(stale) == 0 {
		return c, nil
	}
	documents, err := documentsOf(c.Data())
	if err != nil {
		return Config{}, err
	}
	for _, image := range stale {
		tree(documents).set(documentID{kind: image.kind}, image.path, textNode(atVersion(image.name, version)))
	}
	return tree(documents).config()
}

// atVersion returns the image that an installation uses for a version of Kubernetes. An image with a digest stays.
func atVersion(image, version string) string {
	old := talos.ImageVersion(image)
	if old == "" || hasVersion(image, version) || strings.Contains(image, "@") {
		return image
	}
	return withTag(image, old, version)
}

var preRelease = regexp.MustCompile(`^(alpha|beta|rc)\b`)

// hasVersion also accepts a build of one's own, such as v1.36.3-fips, for which a registry may have no other tag.
func hasVersion(image, version string) bool {
	tag := talos.ImageVersion(image)
	build, isBuild := strings.CutPrefix(tag, version+"-")
	return tag == version || isBuild && !preRelease.MatchString(build)
}

func withTag(image, old, version string) string {
	i := strings.LastIndex(image, ":"+old)
	return image[:i+1] + version + image[i+1+len(old):]
}

// keepKubernetes gives the images the versions that run, because only an upgrade may change them.
func (t tree) keepKubernetes(running tree) {
	for _, places := range componentImages {
		runs, _ := running.image(places)
		image, p := t.image(places)
		version, old := talos.ImageVersion(runs), talos.ImageVersion(image)
		switch id := (documentID{kind: p.kind}); {
		case version == old:
		case runs == "" && p.kind != mainKind && running.index(id) < 0: // the component is new on this node
		case runs == "":
			t.set(id, p.path, nil) // the node's Talos has chosen the version
		case old == "" || version == "" || strings.Contains(image+runs, "@"):
			t.set(id, p.path, textNode(runs))
		default:
			t.set(id, p.path, textNode(withTag(image, old, version)))
		}
	}
}
