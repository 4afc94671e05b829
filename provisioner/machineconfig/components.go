package machineconfig

import (
	"slices"
	"strings"

	"github.com/talos-provision/provision/provisioner/talos"
)

// componentImages has the places of each image of Kubernetes, up to Talos 1.13 and since 1.14.
var componentImages = [][]place{
	{at(mainKind, "machine.kubelet.image"), at("KubeletConfig", "image")},
	{at(mainKind, "cluster.apiServer.image"), at("KubeAPIServerConfig", "image")},
	{at(mainKind, "cluster.controllerManager.image"), at("KubeControllerManagerConfig", "image")},
	{at(mainKind, "cluster.scheduler.image"), at("KubeSchedulerConfig", "image")},
	{at(mainKind, "cluster.proxy.image"), at("KubeProxyConfig", "image")},
}

// ComponentImages returns the image that the config names for each component of Kubernetes, or "".
func (c Config) ComponentImages() (map[talos.Component]string, error) {
	documents, err := documentsOf(c.Data())
	if err != nil {
		return nil, err
	}
	images := map[talos.Component]string{}
	for i, component := range []talos.Component{talos.Kubelet, talos.APIServer, talos.ControllerManager, talos.Scheduler, talos.Proxy} { // as in componentImages
		images[component], _ = tree(documents).image(componentImages[i])
	}
	return images, nil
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
// a node that is installed after an upgrade would run the old one. An image with a digest stays.
func (c Config) withKubernetes(version string) (Config, error) {
	if version == "" || "v"+c.KubernetesVersion() == version {
		return c, nil
	}
	documents, err := documentsOf(c.Data())
	if err != nil {
		return Config{}, err
	}
	t := tree(documents)
	for _, places := range componentImages {
		image, p := t.image(places)
		if old := talos.ImageVersion(image); old != "" && old != version && !strings.Contains(image, "@") {
			t.set(documentID{kind: p.kind}, p.path, textNode(withTag(image, old, version)))
		}
	}
	if !t.changed() {
		return c, nil
	}
	return t.config()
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
