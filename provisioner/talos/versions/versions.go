// Package versions decides whether the versions of Talos, Kubernetes and etcd fit together. Validation, installations, config
// changes and upgrades all ask Check, so a version passes the same rules however it reaches a node (I12, I17).
package versions

import (
	"fmt"
	"slices"
	"strings"

	"github.com/blang/semver/v4"

	"github.com/talos-provision/provision/provisioner/talos"
)

// Etcd is a component here, although no upgrade of Kubernetes changes it.
const Etcd talos.Component = "etcd"

// Images has the image of each component, or only its version. A component that is missing is not checked. For Etcd, ""
// means the image that Talos bundles.
type Images map[talos.Component]string

// Node is what a node would run.
type Node struct {
	// Talos is the version that would start the images. "" means that it is unknown.
	Talos  string
	Images Images
}

// Cluster is what runs already. What it leaves out is not compared.
type Cluster struct {
	// APIServers are the images or versions of the API servers that keep running.
	APIServers []string
	// Replaced has what the node's images take the place of.
	Replaced Images
	// NewestTalos is the newest version on a control plane, or "". Check does not use it.
	NewestTalos string
	// EtcdStorage is the minor version of etcd's data.
	EtcdStorage int
}

// Rule is a kind of fault. Each caller decides which of them stop its work.
type Rule int

// The rules.
const (
	Untagged      Rule = iota + 1 // Talos finds no version in the image
	UnknownTalos                  // the library has no table for this Talos
	Unsupported                   // Talos does not support this Kubernetes
	Behind                        // it is too old for an API server
	Ahead                         // it is one minor version newer than an API server, which the next upgrade ends
	FarAhead                      // it is several minor versions newer
	NoRelease                     // what it replaces is no release, so there is no upgrade path from it
	Downgrade                     // it is older than what it replaces
	EtcdFlags                     // this etcd does not know the flags that Talos passes
	EtcdDowngrade                 // this etcd is older than its data
)

// Fault is a reason against one image. It has no part of the image's name except its version (I9).
type Fault struct {
	Rule      Rule
	Component talos.Component
	// Version has no "v". It is empty if the image has none.
	Version string
	Reason  string
}

// String returns a text such as "kubelet 1.37.0: Talos 1.13 supports Kubernetes 1.31 to 1.36".
func (f Fault) String() string {
	return strings.TrimSpace(string(f.Component)+" "+f.Version) + ": " + f.Reason
}

// Faults are in the order of Kubernetes, and end with those of etcd.
type Faults []Fault

// First returns the first fault that breaks one of the rules.
func (all Faults) First(rules ...Rule) (Fault, bool) {
	for _, f := range all {
		if slices.Contains(rules, f.Rule) {
			return f, true
		}
	}
	return Fault{}, false
}

// Kubernetes are the components whose images have a version of Kubernetes.
var Kubernetes = []talos.Component{talos.Kubelet, talos.APIServer, talos.ControllerManager, talos.Scheduler, talos.Proxy}

// Check returns every reason against starting the images of a node in a cluster.
func Check(n Node, c Cluster) (faults Faults) {
	for _, component := range Kubernetes {
		image, has := n.Images[component]
		if !has {
			continue
		}
		v, ok := kubernetesOf(image)
		if !ok {
			faults = append(faults, Fault{Rule: Untagged, Component: component, Reason: "its image has no tag such as v1.36.3"})
			continue
		}
		for _, check := range kubernetesChecks {
			if rule, reason := check(candidate{n, c, component, v}); reason != "" {
				faults = append(faults, Fault{rule, component, v.String(), reason})
			}
		}
	}
	return append(faults, checkEtcd(n, c)...)
}

// Of returns the version of an image without "v" and without the kubelet's variant, or "" if it has none.
func Of(image string) string {
	if v, ok := parse(image); ok {
		return v.String()
	}
	return ""
}

// Compare orders images by their versions.
func Compare(a, b string) int {
	first, _ := parse(a)
	second, _ := parse(b)
	return first.Compare(second)
}

// Tags returns images without their names, which may be secret (I9). Check finds the same faults in them.
func Tags(images Images) Images {
	tags := make(Images, len(images))
	for component, image := range images {
		if tags[component] = ""; image != "" {
			tags[component] = ":" + talos.ImageVersion(image)
		}
	}
	return tags
}

// parse reads the tag of an image, or a bare version. The kubelet's -fat and -slim are variants, and no pre-releases.
func parse(image string) (semver.Version, bool) {
	if !isImage(image) {
		image = ":" + image
	}
	v, err := semver.ParseTolerant(talos.ImageVersion(image))
	return v, err == nil
}

func isImage(text string) bool { return strings.ContainsAny(text, ":/") }

func minorOf(v semver.Version) string { return fmt.Sprintf("%d.%d", v.Major, v.Minor) }
