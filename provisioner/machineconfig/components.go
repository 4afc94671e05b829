package machineconfig

import (
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
	"github.com/talos-provision/provision/provisioner/talos/versions"
)

// ComponentImages has the places of each image of Kubernetes, up to Talos 1.13 and since 1.14. Its order is
// that of versions.Kubernetes.
var ComponentImages = [][]Place{
	{At(MainKind, "machine.kubelet.image"), At("KubeletConfig", "image")},
	{At(MainKind, "cluster.apiServer.image"), At("KubeAPIServerConfig", "image")},
	{At(MainKind, "cluster.controllerManager.image"), At("KubeControllerManagerConfig", "image")},
	{At(MainKind, "cluster.scheduler.image"), At("KubeSchedulerConfig", "image")},
	{At(MainKind, "cluster.proxy.image"), At("KubeProxyConfig", "image")},
}

var etcdImages = []Place{At(MainKind, "cluster.etcd.image"), At("EtcdMemberConfig", "image")}

// componentImage is the image of a component, with its place. The name is empty if Talos chooses it.
type componentImage struct {
	Place
	component talos.Component
	name      string
	disabled  bool
}

func (t Tree) componentImages() map[talos.Component]componentImage {
	main := t.Root(DocumentID{Kind: MainKind})
	etcd, etcdPlace := t.Image(etcdImages)
	images := map[talos.Component]componentImage{versions.Etcd: {Place: etcdPlace, component: versions.Etcd, name: etcd}}
	for i, component := range versions.Kubernetes {
		name, p := t.Image(ComponentImages[i])
		enabled := Scalar(t.Root(DocumentID{Kind: ComponentImages[i][1].Kind}), "enabled")
		disabled := enabled != "" && !IsTrue(enabled) || component == talos.Proxy && IsTrue(Scalar(main, "cluster", "proxy", "disabled"))
		images[component] = componentImage{p, component, name, disabled}
	}
	return images
}

// ComponentImages returns the image that the config names for each component of Kubernetes, or "".
func (c Config) ComponentImages() (map[talos.Component]string, error) {
	images := map[talos.Component]string{}
	for _, component := range versions.Kubernetes {
		images[component] = c.Of().Facts.images[component].name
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
		image := c.Of().Facts.images[component]
		if c.starts(image) && (image.name != "" || component == versions.Etcd) {
			started = append(started, image)
		}
	}
	return started
}

func (c Config) starts(image componentImage) bool {
	return (c.ControlPlane() || image.component == talos.Kubelet) && !image.disabled
}

// Image returns the image of a component with its place. Without one, it returns the place for it.
func (t Tree) Image(places []Place) (string, Place) {
	for _, p := range places {
		if image := Scalar(t.Root(DocumentID{Kind: p.Kind}), p.Path...); image != "" {
			return image, p
		}
	}
	if t.Index(DocumentID{Kind: places[1].Kind}) >= 0 {
		return "", places[1]
	}
	return "", places[0]
}

// withKubernetes returns the config with a version in the tags of its images, if one is given. Otherwise
// a node that is installed after an upgrade would run the old one.
func (c Config) withKubernetes(version string) (Config, error) {
	var stale []componentImage
	for _, component := range versions.Kubernetes {
		if image := c.Of().Facts.images[component]; version != "" && atVersion(image.name, version) != image.name {
			stale = append(stale, image)
		}
	}
	if len(stale) == 0 {
		return c, nil
	}
	documents, err := DocumentsOf(c.Data())
	if err != nil {
		return Config{}, err
	}
	for _, image := range stale {
		Tree(documents).Set(DocumentID{Kind: image.Kind}, image.Path, TextNode(atVersion(image.name, version)))
	}
	return Tree(documents).Config()
}

// atVersion returns the image that an installation uses for a version of Kubernetes. An image with a digest stays.
func atVersion(image, version string) string {
	old := talos.ImageVersion(image)
	if old == "" || hasVersion(image, version) || strings.Contains(image, "@") {
		return image
	}
	return WithTag(image, old, version)
}

var preRelease = regexp.MustCompile(`^(alpha|beta|rc)\b`)

// hasVersion also accepts a build of one's own, such as v1.36.3-fips, for which a registry may have no other tag.
func hasVersion(image, version string) bool {
	tag := talos.ImageVersion(image)
	build, isBuild := strings.CutPrefix(tag, version+"-")
	return tag == version || isBuild && !preRelease.MatchString(build)
}

// WithTag replaces the tag old of an image, which must have it, and keeps what follows the tag.
func WithTag(image, old, version string) string {
	i := strings.LastIndex(image, ":"+old)
	return image[:i+1] + version + image[i+1+len(old):]
}
