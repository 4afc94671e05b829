package fleet

import (
	"context"
	"crypto/tls"
	stdx509 "crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config"
	talos "github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// apiServerStarter returns talosnode.Config.StartAPIServer.
func (m *Machine) apiServerStarter() func(context.Context, config.Provider) error {
	if !m.fleet.config.Kubernetes {
		return nil
	}
	return func(ctx context.Context, cfg config.Provider) error {
		before := m.apiServerConfig.Swap(&cfg)
		k := m.kubernetes.Load()
		if k == nil {
			return nil
		}
		if before != nil && !reflect.DeepEqual((*before).K8sAPIServerCAConfig().AcceptedCAs(), cfg.K8sAPIServerCAConfig().AcceptedCAs()) {
			k.conns.closeAll() // none may outlast the CA with which it began
		}
		if !m.fleet.config.ConfigureAPIServer || before == nil && m.isFirstConfig(cfg) {
			return nil
		}
		err := k.api.Reconfigure(ctx, cfg)
		if err != nil && ctx.Err() == nil {
			m.log.Error("kube-apiserver does not start with the machine config", "error", err)
		}
		return err
	}
}

func (m *Machine) isFirstConfig(cfg config.Provider) bool {
	first, _ := m.fleet.machineConfigOf(m)
	data, _ := cfg.Bytes()
	return slices.Equal(first, data)
}

// readyConfigs returns the configs with which the ready API servers have started, of one node or of all for "".
func (k *kubernetes) readyConfigs(nodes []talosnode.NodeReport, only string) (ready []config.Provider) {
	for _, m := range k.fleet.machines {
		serves := func(n talosnode.NodeReport) bool { return n.Name == m.Name && n.Up && n.StaticPods[0].Ready() }
		if cfg := m.apiServerConfig.Load(); cfg != nil && m.Cluster == k.cluster && (only == "" || only == m.Name) && slices.ContainsFunc(nodes, serves) {
			ready = append(ready, *cfg)
		}
	}
	return ready
}

// publishRootCA writes a new issuing CA of the first control plane to the namespaces that exist, as the leading
// kube-controller-manager does (kubernetes/kubernetes, pkg/controller/certificates/rootcacertpublisher).
func (k *kubernetes) publishRootCA(ctx context.Context) error {
	ready := k.readyConfigs(k.nodes(), "")
	if len(ready) == 0 {
		return nil
	}
	ca := string(ready[0].K8sAPIServerCAConfig().IssuingCA().Crt)
	if ca == k.rootCA {
		return nil
	}
	core := k.api.Client.CoreV1()
	namespaces, err := core.Namespaces().List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	for _, namespace := range namespaces.Items {
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "kube-root-ca.crt"}, Data: map[string]string{corev1.ServiceAccountRootCAKey: ca}}
		_, err := core.ConfigMaps(namespace.Name).Update(ctx, object, metav1.UpdateOptions{})
		if apierrors.IsNotFound(err) {
			_, err = core.ConfigMaps(namespace.Name).Create(ctx, object, metav1.CreateOptions{})
		}
		if err != nil {
			return err
		}
	}
	k.rootCA = ca
	return nil
}

// frontTLS leads a connection to the API server of the holder of the VIP, or to a random one that is ready.
func (k *kubernetes) frontTLS(*tls.ClientHelloInfo) (*tls.Config, error) {
	state := k.state()
	ready := k.readyConfigs(state.Nodes, state.VIPHolder)
	if len(ready) > 0 {
		return k.serverTLS(ready[rand.IntN(len(ready))].K8sAPIServerCAConfig()) //nolint:gosec // it only spreads connections
	}
	cfg, err := k.installedConfig(state.Nodes) // whileServed refuses the request
	if err != nil {
		return nil, err
	}
	return k.serverTLS(cfg.K8sAPIServerCAConfig())
}

// installedConfig returns the stored config of a control plane. A rack has none until the first one is installed.
func (k *kubernetes) installedConfig(nodes []talosnode.NodeReport) (config.Provider, error) {
	for _, m := range k.fleet.machines {
		isControlPlane := func(n talosnode.NodeReport) bool { return n.Name == m.Name && n.ControlPlane }
		if m.Cluster == k.cluster && slices.ContainsFunc(nodes, isControlPlane) {
			if cfg, err := configloader.NewFromBytes(m.StoredConfig()); err == nil && cfg.K8sAPIServerCAConfig() != nil {
				return cfg, nil
			}
		}
	}
	return k.firstConfig()
}

// firstConfig returns the config that the fleet has made or got for the cluster's first control plane.
func (k *kubernetes) firstConfig() (config.Provider, error) {
	i := slices.IndexFunc(k.fleet.machines, func(m *Machine) bool { return m.Cluster == k.cluster && m.Role == RoleControlPlane })
	if i < 0 {
		return nil, errors.New("the cluster has no control plane: give it one")
	}
	data, err := k.fleet.machineConfigOf(k.fleet.machines[i])
	if err != nil {
		return nil, err
	}
	cfg, err := configloader.NewFromBytes(data)
	if err != nil {
		return nil, fmt.Errorf("read a machine config: %w", err)
	}
	return cfg, nil
}

// serverTLS returns the TLS settings of an API server with these CAs.
func (k *kubernetes) serverTLS(cas talos.K8sAPIServerCAConfig) (*tls.Config, error) {
	authority, err := x509.NewCertificateAuthorityFromCertificateAndKey(cas.IssuingCA())
	if err != nil {
		return nil, fmt.Errorf("take the authority of Kubernetes: %w", err)
	}
	pair, err := x509.NewKeyPair(authority,
		x509.CommonName("kube-apiserver"), x509.IPAddresses([]net.IP{k.fleet.kubernetesAddress(k.cluster).AsSlice()}),
		x509.DNSNames([]string{"kubernetes"}), // as in Talos, controllers/secrets/kubernetes_cert_sans.go
		x509.NotAfter(time.Now().Add(24*time.Hour)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature|stdx509.KeyUsageKeyEncipherment),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageServerAuth}),
	)
	if err != nil {
		return nil, fmt.Errorf("make the API's certificate: %w", err)
	}
	clients := stdx509.NewCertPool()
	for _, ca := range cas.AcceptedCAs() {
		clients.AppendCertsFromPEM(ca.Crt)
	}
	return &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*pair.Certificate},
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients, NextProtos: []string{"h2", "http/1.1"},
	}, nil
}

// frontConns are the open connections of a front.
type frontConns struct{ open sync.Map }

func (c *frontConns) track(conn net.Conn, state http.ConnState) {
	if state == http.StateClosed || state == http.StateHijacked {
		c.open.Delete(conn)
		return
	}
	c.open.Store(conn, nil)
}

func (c *frontConns) closeAll() {
	for conn := range c.open.Range {
		_ = conn.(net.Conn).Close() //nolint:forcetypeassert // track stores nothing else
	}
}
