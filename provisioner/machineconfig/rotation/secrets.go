// Package rotation describes the secrets of a cluster and the stages of their rotation. A stage is stored in the secrets bundle,
// so every clone of the repository renders what the nodes run. The package does no I/O.
package rotation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
)

// The names of the secrets, as --secrets has them.
const (
	TalosCA           = "talos-ca"
	KubernetesCA      = "kubernetes-ca"
	BootstrapToken    = "bootstrap-token"
	TrustdToken       = "trustd-token"
	ServiceAccountKey = "service-account-key"
	AggregatorCA      = "aggregator-ca"
	EncryptionKey     = "encryption-key"
	EtcdCA            = "etcd-ca"
	ClusterSecret     = "cluster-secret"
	// RetiredKeys is no secret of its own. Its rotation removes the encryption keys that earlier ones have kept.
	RetiredKeys = "retired-keys"
)

// Secret is a row of the table of secrets.
type Secret struct {
	Name, Title string
	// Token is true if a node holds only one value, which is therefore replaced in the first pass.
	Token bool
	// Document is the kind that a config needs to hold two values. It is empty if every config can.
	Document string
	// Restarts is what each pass that changes it restarts.
	Restarts string
	// InPods is true if a running pod may keep the old value.
	InPods bool
	// Checks says what ends each pass on the cluster, once every member runs its config.
	Checks map[Pass][]Check
	// Refusal says why it cannot be rotated.
	Refusal string

	get func(*secrets.Bundle) Value
	set func(*secrets.Bundle, Value)
}

// Check is something that is observed or done in the cluster before a pass counts as finished.
type Check string

// The checks.
const (
	AcceptsTalosClient      Check = "every member accepts clients of both Talos CAs"
	ServesTalosCA           Check = "every member presents a certificate of the issuing Talos CA"
	RefusesTalosClient      Check = "every member refuses clients of the dropped Talos CA"
	AcceptsKubernetesClient Check = "the Kubernetes API accepts clients of both CAs"
	RefusesKubernetesClient Check = "the Kubernetes API refuses clients of the dropped CA"
	ResetsExtensionCAs      Check = "aggregated API servers get no dropped CA"
	RestartsMetrics         Check = "no pod of the Metrics API holds the dropped CA"
	HasBootstrapToken       Check = "the current bootstrap token has a Secret"
	RevokesBootstrapToken   Check = "the Secret of the dropped bootstrap token is deleted"
)

// Secrets has every secret of a bundle.
var Secrets = []Secret{
	withPair(func(c *secrets.Certs) **pair { return &c.OS }, Secret{
		Name: TalosCA, Title: "Talos CA", Restarts: "nothing",
		Checks: map[Pass][]Check{Accept: {AcceptsTalosClient}, Use: {ServesTalosCA}, Drop: {ServesTalosCA, RefusesTalosClient}},
	}),
	withPair(func(c *secrets.Certs) **pair { return &c.K8s }, Secret{
		Name: KubernetesCA, Title: "Kubernetes CA", Restarts: "kubelets, control plane pods", InPods: true,
		Checks: map[Pass][]Check{Accept: {AcceptsKubernetesClient}, Drop: {RefusesKubernetesClient, ResetsExtensionCAs, RestartsMetrics}},
	}),
	withText(func(b *secrets.Bundle) *string { return &b.Secrets.BootstrapToken }, Secret{
		Name: BootstrapToken, Title: "bootstrap token", Token: true, Restarts: "kubelets",
		Checks: map[Pass][]Check{Accept: {HasBootstrapToken}, Drop: {HasBootstrapToken, RevokesBootstrapToken}},
	}),
	withText(func(b *secrets.Bundle) *string { return &b.TrustdInfo.Token }, Secret{
		Name: TrustdToken, Title: "trustd token", Token: true, Restarts: "every node (drain and reboot)",
	}),
	{
		Name: ServiceAccountKey, Title: "service account key", Document: "KubeServiceAccountConfig", Restarts: "control plane pods", InPods: true,
		get: func(b *secrets.Bundle) Value { return Value{Key: string(b.Certs.K8sServiceAccount.Key)} },
		set: func(b *secrets.Bundle, v Value) { b.Certs.K8sServiceAccount = &x509.PEMEncodedKey{Key: []byte(v.Key)} },
	},
	withPair(func(c *secrets.Certs) **pair { return &c.K8sAggregator }, Secret{
		Name: AggregatorCA, Title: "aggregator CA", Document: "KubeAggregatorCAConfig", Restarts: "control plane pods",
		Checks: map[Pass][]Check{Drop: {ResetsExtensionCAs}},
	}),
	withText(func(b *secrets.Bundle) *string { return &b.Secrets.SecretboxEncryptionSecret }, Secret{
		Name: EncryptionKey, Title: "encryption key of Secrets", Document: "KubeEtcdEncryptionConfig", Restarts: "control plane pods",
	}),
	withPair(func(c *secrets.Certs) **pair { return &c.Etcd }, Secret{
		Name: EtcdCA, Title: "etcd CA", Refusal: "etcd accepts only one CA, so changing it loses the quorum",
	}),
	withText(func(b *secrets.Bundle) *string { return &b.Cluster.Secret }, Secret{
		Name: ClusterSecret, Title: "cluster secret", Refusal: "nodes accept only one, so changing it splits discovery and KubeSpan",
	}),
}

type pair = x509.PEMEncodedCertificateAndKey

func withPair(field func(*secrets.Certs) **pair, s Secret) Secret {
	s.get = func(b *secrets.Bundle) Value {
		p := *field(b.Certs)
		return Value{Crt: string(p.Crt), Key: string(p.Key)}
	}
	s.set = func(b *secrets.Bundle, v Value) { *field(b.Certs) = &pair{Crt: []byte(v.Crt), Key: []byte(v.Key)} }
	return s
}

func withText(field func(*secrets.Bundle) *string, s Secret) Secret {
	s.get = func(b *secrets.Bundle) Value { return Value{Key: *field(b)} }
	s.set = func(b *secrets.Bundle, v Value) { *field(b) = v.Key }
	return s
}

// Find returns the row with a name.
func Find(name string) (Secret, bool) {
	i := slices.IndexFunc(Secrets, func(s Secret) bool { return s.Name == name })
	if i < 0 {
		return Secret{}, false
	}
	return Secrets[i], true
}

// Rotatable returns the names of the secrets that can be rotated.
func Rotatable() (names []string) {
	for _, s := range Secrets {
		if s.Refusal == "" {
			names = append(names, s.Name)
		}
	}
	return names
}

// CheckNames returns an error unless every name is that of a secret that can be rotated.
func CheckNames(names []string) error {
	for _, name := range names {
		switch s, known := Find(name); {
		case !known:
			return fmt.Errorf("%q is not one of %s", name, strings.Join(Rotatable(), ", "))
		case s.Refusal != "":
			return fmt.Errorf("the %s cannot be rotated: %s", s.Title, s.Refusal)
		}
	}
	return nil
}

// Leak is a kind of file with the secrets that must be rotated if it has leaked.
type Leak struct {
	File    string
	Secrets []string
	// Reach has what else its holder can have read or used, and Note says how.
	Reach []string
	Note  string
}

// ValidAfter returns the secrets that are still of use to the holder when some are replaced.
func (l Leak) ValidAfter(replaced []string) []string {
	exposed := slices.Concat(l.Secrets, l.Reach)
	return slices.DeleteFunc(slices.Clone(allSecrets), func(name string) bool {
		return !slices.Contains(exposed, name) || slices.Contains(replaced, name)
	})
}

var allSecrets = append(Rotatable(), EtcdCA, ClusterSecret)

// Leaks has the files that people hold.
var Leaks = []Leak{
	{File: "talosconfig", Secrets: []string{TalosCA}, Reach: allSecrets, Note: "with os:admin, its holder can also have read a control plane config"},
	{File: "kubeconfig", Secrets: []string{KubernetesCA}, Reach: allSecrets, Note: "a cluster admin can also have read a control plane config"},
	{File: "worker config", Secrets: []string{BootstrapToken, TrustdToken, ClusterSecret}, Reach: []string{KubernetesCA}, Note: "its holder can also have a kubelet certificate of the Kubernetes CA"},
	{File: "control plane config or bundle", Secrets: allSecrets},
}
