package machineconfig

import (
	"slices"

	"github.com/talos-provision/provision/internal/config/rotation"
)

// apiCAs are the CAs that every node has, and that `talosctl rotate-ca` replaces.
var apiCAs = []string{rotation.TalosCA, rotation.KubernetesCA}

func titleOf(name string) string {
	s, _ := rotation.Find(name) // the names are those of the table
	return s.Title
}

// JoinObstacle names the secret for which a node with this config cannot join a control plane that runs another one. It returns ""
// if there is none, or if a config cannot be read.
func (c Config) JoinObstacle(controlPlane Config) string {
	own, errOwn := c.Holdings()
	theirs, errTheirs := controlPlane.Holdings()
	if errOwn != nil || errTheirs != nil {
		return ""
	}
	for _, name := range apiCAs {
		a, b := own[name], theirs[name]
		if len(a.Accepted) > 0 && b.Issuer != "" && (!a.Accepts(b.Issuer) || a.Issuer != "" && !b.Accepts(a.Issuer)) {
			return titleOf(name)
		}
	}
	if !c.ControlPlane() && !own[rotation.TrustdToken].Equal(theirs[rotation.TrustdToken]) { // a control plane signs its own certificate for apid
		return titleOf(rotation.TrustdToken)
	}
	return ""
}

// RotatedSince reports whether a running config is of the same cluster as a generated one, and has only CAs for Talos or for
// Kubernetes that the bundle of the latter does not know.
func (c Config) RotatedSince(generated Config) bool {
	b := generated.sourceBundle()
	held, err := c.Holdings()
	if b == nil || err != nil || c.ClusterFingerprint() != generated.ClusterFingerprint() {
		return false
	}
	return slices.ContainsFunc(apiCAs, func(name string) bool {
		known := func(id string) bool { return id == rotation.ID(name, b.Value(name)) || b.Releases(name, id) }
		return len(held[name].Accepted) > 0 && !slices.ContainsFunc(held[name].Accepted, known)
	})
}
