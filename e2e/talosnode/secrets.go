package talosnode

import (
	"bytes"
	"context"
	"fmt"
	"reflect"
	"slices"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"github.com/siderolabs/talos/pkg/machinery/resources/secrets"
)

// Paths in this file are below internal/app/machined/pkg/controllers/secrets of Talos.

// osRoot returns what the certificate of apid depends on (root.go).
func osRoot(cfg config.Config) secrets.OSRootSpec {
	security := cfg.Machine().Security()
	root := secrets.OSRootSpec{IssuingCA: security.IssuingCA(), AcceptedCAs: security.AcceptedCAs(), CertSANDNSNames: security.CertSANs(), Token: security.Token()}
	if root.IssuingCA != nil {
		root.AcceptedCAs = append(root.AcceptedCAs, &x509.PEMEncodedCertificate{Crt: root.IssuingCA.Crt})
	}
	return root
}

// signer returns the secrets from which a node gets its certificate and its accepted CAs. A control plane has them itself
// (api.go). A worker takes both from a control plane whose CA it accepts, and whose trustd has the same token
// (internal/app/trustd/internal/reg/reg.go).
func (s *system) signer(cfg config.Config) (root secrets.OSRootSpec, found bool) {
	own := osRoot(cfg)
	if cfg.Machine().Type().IsControlPlane() {
		return own, own.IssuingCA != nil
	}
	s.cluster.read(func() {
		found = slices.ContainsFunc(s.cluster.sorted, func(p *peer) bool {
			if !p.up || !p.controlPlane {
				return false
			}
			root = osRoot(p.config)
			return root.Token == own.Token && root.IssuingCA != nil && bytes.Contains(joinCertificates(own.AcceptedCAs), bytes.TrimSpace(root.IssuingCA.Crt))
		})
	})
	return root, found
}

// awaitTrust gives apid its certificate and its accepted CAs. It calls waiting while nobody signs.
func (s *system) awaitTrust(ctx context.Context, cfg config.Config, waiting func()) error {
	for {
		changed := s.cluster.watch()
		if root, found := s.signer(cfg); found {
			return s.trustRoot(root)
		}
		waiting()
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *system) trustRoot(root secrets.OSRootSpec) error {
	issuer, err := x509.NewCertificateAuthorityFromCertificateAndKey(root.IssuingCA)
	if err != nil {
		return fmt.Errorf("reading the issuing CA of a machine config: %w", err)
	}
	next := trust{issuer: issuer}
	for _, one := range root.AcceptedCAs {
		certificate, err := one.GetCert()
		if err != nil {
			return fmt.Errorf("reading an accepted CA of a machine config: %w", err)
		}
		next.accepted = append(next.accepted, certificate)
	}
	return s.keys.setTrust(next)
}

// renewCertificate follows a change of the config. A worker for which nobody signs keeps what it has, and keeps asking.
// The caller holds changing.
func (s *system) renewCertificate(before, cfg config.Config) {
	if reflect.DeepEqual(osRoot(before), osRoot(cfg)) {
		return
	}
	if s.stopRenewal != nil {
		s.stopRenewal()
	}
	if root, found := s.signer(cfg); found {
		s.note(s.trustRoot(root))
		return
	}
	ctx, cancel := context.WithCancel(s.life)
	done := make(chan struct{})
	s.stopRenewal = func() { cancel(); <-done }
	s.work.Go(func() {
		defer close(done)
		if err := s.awaitTrust(ctx, cfg, func() {}); ctx.Err() == nil {
			s.note(err)
		}
	})
}

// secretVersions change when the kubelet or the static pods have to restart for new secrets.
type secretVersions struct{ kubelet, controlPlane string }

// publishSecrets sets the keys and tokens in the resources of kubelet.go and root.go.
func (s *system) publishSecrets(cfg config.Config) (versions secretVersions) {
	modify(s, secrets.NewOSRoot(secrets.OSRootID), func(r *secrets.OSRoot) { *r.TypedSpec() = osRoot(cfg) })
	cas, token := cfg.K8sAPIServerCAConfig(), cfg.Cluster().Token()
	if cas == nil {
		return versions
	}
	versions.kubelet = versionOf(s, secrets.NewKubelet(secrets.KubeletID), func(r *secrets.Kubelet) {
		*r.TypedSpec() = secrets.KubeletSpec{AcceptedCAs: cas.AcceptedCAs(), BootstrapTokenID: token.ID(), BootstrapTokenSecret: token.Secret()}
	})
	aggregator, accounts := cfg.K8sAggregatorCAConfig(), cfg.K8sServiceAccountConfig()
	if !cfg.Machine().Type().IsControlPlane() || aggregator == nil || accounts == nil {
		return versions
	}
	root := secrets.KubernetesRootSpec{
		IssuingCA: cas.IssuingCA(), AcceptedCAs: cas.AcceptedCAs(), AggregatorCA: aggregator.IssuingCA(), AcceptedAggregatorCAs: aggregator.AcceptedCAs(),
		ServiceAccount: accounts.IssuingKey(), ServiceAccountAcceptedKeys: accounts.AcceptedKeys(), BootstrapTokenID: token.ID(), BootstrapTokenSecret: token.Secret(),
		AESCBCEncryptionSecret: cfg.Cluster().AESCBCEncryptionSecret(), SecretboxEncryptionSecret: cfg.Cluster().SecretboxEncryptionSecret(),
	}
	if document := cfg.K8sEtcdEncryptionConfig(); document != nil {
		root.EtcdEncryptionConfig = document.EtcdEncryptionConfig()
	}
	versions.controlPlane = versionOf(s, secrets.NewKubernetesRoot(secrets.KubernetesRootID), func(r *secrets.KubernetesRoot) { *r.TypedSpec() = root })
	if versions.controlPlane != s.secrets.controlPlane {
		s.publishKubeconfig(cfg)
	}
	return versions
}

// publishKubeconfig signs the credentials of the controller manager (kubernetes.go). `talosctl rotate-ca` waits for them since 1.15.
func (s *system) publishKubeconfig(cfg config.Config) {
	const user = constants.KubernetesControllerManagerOrganization

	text, err := signKubeconfig(cfg, user, user, constants.KubernetesDefaultCertificateValidityDuration)
	if err != nil { // the controller fails in the same way, and leaves its resource as it was
		return
	}

	modify(s, secrets.NewKubernetes(), func(r *secrets.Kubernetes) { r.TypedSpec().ControllerManagerKubeconfig = string(text) })
}

func joinCertificates(certificates []*x509.PEMEncodedCertificate) (all []byte) {
	for _, one := range certificates {
		all = append(all, one.Crt...)
	}
	return all
}
