package talos

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"

	"github.com/talos-provision/provision/internal/memo"
	"github.com/talos-provision/provision/provisioner/talos/canonical"
)

// Certificate is the end of a certificate on which a cluster depends.
type Certificate struct {
	// Name is ClientCertificate, or that of a CA: talos-ca, kubernetes-ca, aggregator-ca or etcd-ca.
	Name     string    `json:"name"`
	NotAfter time.Time `json:"notAfter"`
}

// ClientCertificate is the Name of the talosconfig's certificate.
const ClientCertificate = "talosconfig"

// defaultEtcdQuota is DefaultQuotaBytes in etcd's server/storage/quota.go.
const defaultEtcdQuota = 2 << 30

// configLimits are the limits that the machine config of a control plane sets.
type configLimits struct {
	etcdQuota   int64
	authorities []Certificate
}

// parsedLimits spares each poll of a control plane the parsing of its config.
var parsedLimits = memo.Table[configLimits]{Keep: time.Hour, Size: 256}

// readLimits needs the role os:admin, and leaves the values empty without it. The role of the node must have been read.
func (r *Running) readLimits(ctx context.Context, c *session) error {
	if r.Role != "controlplane" && r.Role != "init" {
		return nil
	}
	data, err := readConfig(ctx, c)
	if err != nil {
		return unlessAbsent("the machine config", err)
	}
	limits, _ := parsedLimits.Get(memo.KeyOf(data), func() (configLimits, error) { return parseLimits(data), nil })
	r.EtcdQuota, r.Certificates = limits.etcdQuota, append(r.Certificates, limits.authorities...)
	return nil
}

// parseLimits leaves the quota unknown if etcd is configured by a document of a newer Talos.
func parseLimits(data []byte) (limits configLimits) {
	cfg, err := canonical.LoadKnown(data)
	if err != nil || cfg.Machine() == nil || cfg.Cluster() == nil {
		return limits
	}
	if !slices.ContainsFunc(canonical.ListUnknown(data), func(name string) bool { return strings.HasPrefix(name, "Etcd") }) {
		limits.etcdQuota = etcdQuotaOf(cfg)
	}
	add := func(name string, ca *x509.PEMEncodedCertificateAndKey) {
		if ca == nil {
			return
		}
		if certificate, err := ca.GetCert(); err == nil {
			limits.authorities = append(limits.authorities, Certificate{name, certificate.NotAfter})
		}
	}
	add("talos-ca", cfg.Machine().Security().IssuingCA())
	if ca := cfg.K8sAPIServerCAConfig(); ca != nil {
		add("kubernetes-ca", ca.IssuingCA())
	}
	if ca := cfg.K8sAggregatorCAConfig(); ca != nil {
		add("aggregator-ca", ca.IssuingCA())
	}
	if ca := cfg.EtcdCAConfig(); ca != nil {
		add("etcd-ca", ca.IssuingCA())
	}
	return limits
}

// etcdQuotaOf returns 0 if a negative value disables the quota.
func etcdQuotaOf(cfg config.Provider) int64 {
	member, _ := canonical.EtcdMember(cfg)
	for _, text := range member.ExtraArgs()["quota-backend-bytes"] {
		if quota, err := strconv.ParseInt(text, 0, 64); err == nil && quota != 0 {
			return max(quota, 0)
		}
	}
	return defaultEtcdQuota
}

// certificates returns that of the talosconfig. One that is issued from the secrets bundle renews itself.
func (a *Access) certificates() []Certificate {
	if a == nil || a.issued {
		return nil
	}
	return []Certificate{{ClientCertificate, a.NotAfter}}
}
