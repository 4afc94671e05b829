package compare

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

// APICAs are the CAs that every node has, and that `talosctl rotate-ca` replaces.
var APICAs = []string{rotation.TalosCA, rotation.KubernetesCA}

// JoinObstacle names the secret for which a node with this config must not join a control plane that runs another one. It returns ""
// if there is none, or if a config cannot be read.
//
// The rules are those for a config change: a new control plane may only have the secrets that the running one could get.
func JoinObstacle(c machineconfig.Config, controlPlane machineconfig.Config) string {
	own, errOwn := c.EffectiveSettings()
	theirs, errTheirs := controlPlane.EffectiveSettings()
	if errOwn != nil || errTheirs != nil {
		return ""
	}
	change := comparison{before: theirs, after: own, bundle: c.SourceBundle}
	for _, s := range rotation.Secrets {
		if _, rotatable := machineconfig.TrustPlaces[s.Name]; rotatable && change.preventsJoining(s) {
			return s.Title
		}
	}
	for _, s := range fixedSecrets {
		was, is := secretAt(theirs, s.key), secretAt(own, s.key)
		if was != is && (c.ControlPlane() || was != "" && is != "") {
			return s.title
		}
	}
	return ""
}

// preventsJoining compares a running control plane with a new node. A worker issues nothing, so it only has to accept.
func (c comparison) preventsJoining(s rotation.Secret) bool {
	if c.after.ControlPlane() {
		return c.missingStep(s) != "" || !s.Token && c.distrusts(s)
	}
	issuer, worker := c.before.Held(s.Name).Issuer, c.after.Held(s.Name)
	return issuer != "" && len(worker.Accepted) > 0 && !worker.Accepts(issuer)
}

// RotatedSince reports whether a running config is of the same cluster as a generated one, and has only CAs for Talos or for
// Kubernetes that the bundle of the latter does not know.
func RotatedSince(c machineconfig.Config, generated machineconfig.Config) bool {
	b := generated.SourceBundle()
	held, err := c.Holdings()
	if b == nil || err != nil || c.ClusterFingerprint() != generated.ClusterFingerprint() {
		return false
	}
	return slices.ContainsFunc(APICAs, func(name string) bool {
		known := func(id string) bool { return id == rotation.ID(name, b.Value(name)) || b.Releases(name, id) }
		return len(held[name].Accepted) > 0 && !slices.ContainsFunc(held[name].Accepted, known)
	})
}
