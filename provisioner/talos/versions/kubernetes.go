package versions

import (
	"fmt"
	"slices"
	"strings"

	"github.com/blang/semver/v4"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/compatibility"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/talos"
)

// TalosChecksSince is the minor version from which Talos refuses a config with an image that is Untagged or Unsupported. It
// does not look at cluster.proxy.image (ValidateKubernetesImageTag in v1alpha1_validation.go).
const TalosChecksSince = 11

// candidate is one component of a node, with the version that it would get.
type candidate struct {
	node      Node
	cluster   Cluster
	component talos.Component
	version   semver.Version
}

// kubernetesChecks return no reason for a candidate that passes.
var kubernetesChecks = []func(candidate) (Rule, string){candidate.checkTalos, candidate.checkSkew, candidate.checkReplaced}

// kubernetesOf demands the "v" in the tag of an image, as Talos does (compatibility/kubernetes_image.go).
func kubernetesOf(image string) (semver.Version, bool) {
	v, ok := parse(image)
	return v, ok && (!isImage(image) || strings.HasPrefix(talos.ImageVersion(image), "v"))
}

func (c candidate) checkTalos() (Rule, string) {
	if c.node.Talos == "" {
		return 0, ""
	}
	host, err := compatibility.ParseTalosVersion(&machine.VersionInfo{Tag: c.node.Talos})
	if err != nil {
		return UnknownTalos, fmt.Sprintf("%q is not a valid Talos version", c.node.Talos)
	}
	if supports(host, c.version) {
		return 0, ""
	}
	if own, _ := release.Parse(c.node.Talos); release.JudgeTalos(own.Major, own.Minor) == release.Untested {
		return c.checkUntestedTalos()
	}
	const lastMinor = 99
	var minors []uint64 // the library does not export its table
	for minor := range uint64(lastMinor) {
		if supports(host, semver.Version{Major: 1, Minor: minor}) {
			minors = append(minors, minor)
		}
	}
	own, _ := parse(c.node.Talos)
	if len(minors) == 0 {
		return UnknownTalos, "it is unknown which Kubernetes versions Talos " + minorOf(own) + " supports"
	}
	age := "old"
	if c.version.GT(semver.Version{Major: 1, Minor: minors[0]}) {
		age = "new"
	}
	return Unsupported, fmt.Sprintf("Talos %s supports Kubernetes 1.%d to 1.%d, so it is too %s", minorOf(own), minors[0], slices.Max(minors), age)
}

// checkUntestedTalos only refuses what is certain: no Talos has taken up a Kubernetes that the one before had dropped.
func (c candidate) checkUntestedTalos() (Rule, string) {
	own, _ := release.Parse(c.version.String())

	switch release.JudgeKubernetes(own.Major, own.Minor) {
	case release.Untested:
		return 0, ""
	case release.TooNew:
		return Unsupported, fmt.Sprintf("this version of provision allows Kubernetes up to 1.%d, so it is too new", release.NewestKubernetes()+1)
	default:
		c.node.Talos = fmt.Sprintf("v1.%d.0", release.NewestTalos().Minor)

		return c.checkTalos()
	}
}

func supports(host *compatibility.TalosVersion, v semver.Version) bool {
	kubernetes, err := compatibility.ParseKubernetesVersion(v.String())
	return err == nil && kubernetes.SupportedWith(host) == nil
}

// lags says how many minor versions each component may be older than an API server
// (https://kubernetes.io/releases/version-skew-policy/).
var lags = map[talos.Component]uint64{talos.Kubelet: 3, talos.Proxy: 3, talos.APIServer: 1, talos.ControllerManager: 1, talos.Scheduler: 1}

// checkSkew compares with the oldest and the newest API server, of which the node's own may be one.
func (c candidate) checkSkew() (Rule, string) {
	var servers []semver.Version
	for _, image := range append(slices.Clip(c.cluster.APIServers), c.node.Images[talos.APIServer]) {
		if v, ok := parse(image); ok {
			servers = append(servers, v)
		}
	}
	if len(servers) == 0 {
		return 0, ""
	}
	semver.Sort(servers)
	oldest, newest, own := servers[0], servers[len(servers)-1], c.version.Minor
	switch lag := lags[c.component]; {
	case own+lag < newest.Minor:
		return Behind, fmt.Sprintf("API server %s requires %s 1.%d or later", newest, c.component, newest.Minor-lag)
	case own > oldest.Minor+1:
		return FarAhead, fmt.Sprintf("it is %d minor versions newer than API server %s", own-oldest.Minor, oldest)
	case own > oldest.Minor:
		return Ahead, fmt.Sprintf("it is newer than API server %s", oldest)
	}
	return 0, ""
}

func (c candidate) checkReplaced() (Rule, string) {
	image, replaces := c.cluster.Replaced[c.component]
	switch runs, ok := parse(image); {
	case !replaces:
	case !ok || len(runs.Pre) > 0:
		return NoRelease, "the image that runs has no release version as its tag"
	case runs.GT(c.version):
		return Downgrade, fmt.Sprintf("it is older than %s, which runs now", runs)
	}
	return 0, ""
}
