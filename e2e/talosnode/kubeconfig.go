package talosnode

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	stdx509 "crypto/x509"
	"encoding/base64"
	"fmt"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/api/common"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"gopkg.in/yaml.v3"
)

// Kubeconfig streams an administrator's kubeconfig, packed in the same way as files are by Copy.
func (s *machineService) Kubeconfig(_ *emptypb.Empty, stream grpc.ServerStreamingServer[common.Data]) error {
	if err := s.system.needControlPlane("kubeconfig"); err != nil {
		return err
	}
	s.system.mu.Lock()
	cfg := s.system.active()
	s.system.mu.Unlock()
	admin := cfg.Cluster().AdminKubeconfig()
	text, err := signKubeconfig(cfg, admin.CommonName(), admin.CertOrganization(), admin.CertLifetime())
	if err != nil {
		return fmt.Errorf("error generating kubeconfig: %w", err)
	}
	packed, err := pack("kubeconfig", text)
	if err != nil {
		return err
	}
	return stream.Send(&common.Data{Bytes: packed})
}

// signKubeconfig signs a client certificate for a user of a group. The kubeconfig trusts all accepted CAs
// (Talos: pkg/kubeconfig/generate.go).
func signKubeconfig(cfg config.Config, commonName, group string, lifetime time.Duration) ([]byte, error) {
	issuing, cluster := cfg.K8sAPIServerCAConfig().IssuingCA(), cfg.K8sClusterConfig()
	ca, err := x509.NewCertificateAuthorityFromCertificateAndKey(issuing)
	if err != nil {
		return nil, err
	}
	pair, err := x509.NewKeyPair(ca,
		x509.CommonName(commonName),
		x509.Organization(group),
		x509.NotAfter(time.Now().Add(lifetime)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature|stdx509.KeyUsageKeyEncipherment),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}),
	)
	if err != nil {
		return nil, err
	}
	user, name := "admin@"+cluster.ClusterName(), cluster.ClusterName()
	encode := base64.StdEncoding.EncodeToString
	type entry map[string]any
	return yaml.Marshal(entry{
		"apiVersion": "v1", "kind": "Config", "current-context": user, "preferences": entry{},
		"clusters": []entry{{"name": name, "cluster": entry{
			"server": cluster.ClusterEndpoint().String(), "certificate-authority-data": encode(joinCertificates(cfg.K8sAPIServerCAConfig().AcceptedCAs())),
		}}},
		"users": []entry{{"name": user, "user": entry{
			"client-certificate-data": encode(pair.CrtPEM), "client-key-data": encode(pair.KeyPEM),
		}}},
		"contexts": []entry{{"name": user, "context": entry{"cluster": name, "namespace": "default", "user": user}}},
	})
}

// pack returns a .tar.gz archive with one file.
func pack(name string, content []byte) ([]byte, error) {
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	archive := tar.NewWriter(zipped)
	header := &tar.Header{Typeflag: tar.TypeReg, Name: name, Size: int64(len(content)), ModTime: time.Now(), Mode: 0o600}
	if err := archive.WriteHeader(header); err != nil {
		return nil, fmt.Errorf("packing %s: %w", name, err)
	}
	if _, err := archive.Write(content); err != nil {
		return nil, fmt.Errorf("packing %s: %w", name, err)
	}
	if err := archive.Close(); err != nil {
		return nil, fmt.Errorf("packing %s: %w", name, err)
	}
	if err := zipped.Close(); err != nil {
		return nil, fmt.Errorf("packing %s: %w", name, err)
	}
	return packed.Bytes(), nil
}
