package fleet

import (
	"context"
	"crypto/tls"
	stdx509 "crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/talos-provision/provision/e2e/talosnode"
)

// kubernetesAddress returns the address that the control planes of a cluster share.
func (f *Fleet) kubernetesAddress(cluster string) netip.Addr {
	if f.config.Rack != nil {
		return f.config.Rack.Endpoint
	}
	return f.address(kubernetesOffset + slices.Index(f.clusterNames(), cluster))
}

// startFront makes the API look like the cluster's own. It listens at the address that the control
// planes share, with a certificate of the cluster's authority, and answers only while an API server
// of the cluster would. It reports the version of Kubernetes that the control planes run, not
// that of the program behind it.
func (k *kubernetes) startFront(ctx context.Context) error {
	address := k.fleet.kubernetesAddress(k.cluster)
	config, err := k.frontTLS(address)
	if err != nil {
		return err
	}
	proxy, err := k.proxy()
	if err != nil {
		return err
	}
	var lc net.ListenConfig
	listener, err := lc.Listen(ctx, "tcp", netip.AddrPortFrom(address, kubernetesPort).String())
	if err != nil {
		return fmt.Errorf("listen for the Kubernetes API: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /version", k.serveVersion)
	mux.Handle("/", proxy)
	k.front = &http.Server{Handler: k.whileServed(mux), TLSConfig: config, ReadHeaderTimeout: 10 * time.Second}
	k.work.Go(func() { _ = k.front.ServeTLS(listener, "", "") }) // ends with close
	return nil
}

// frontTLS returns TLS settings with the cluster's Kubernetes CA, which is in the configs of its
// control planes. A rack has none until its first control plane is installed.
func (k *kubernetes) frontTLS(address netip.Addr) (*tls.Config, error) {
	if k.fleet.config.Rack != nil {
		return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return k.installedTLS(address)
		}}, nil
	}
	i := slices.IndexFunc(k.fleet.machines, func(m *Machine) bool { return m.Cluster == k.cluster && m.Role == RoleControlPlane })
	if i < 0 {
		return nil, fmt.Errorf("the cluster has no control plane: give it one")
	}
	data, err := k.fleet.machineConfigOf(k.fleet.machines[i])
	if err != nil {
		return nil, err
	}
	return apiServerTLS(data, address)
}

func (k *kubernetes) installedTLS(address netip.Addr) (*tls.Config, error) {
	nodes := k.nodes()
	for _, m := range k.fleet.machines {
		if slices.ContainsFunc(nodes, func(n talosnode.NodeReport) bool { return n.Name == m.Name && n.ControlPlane }) {
			return apiServerTLS(m.StoredConfig(), address)
		}
	}
	return nil, errors.New("no control plane is installed")
}

// apiServerTLS returns the TLS settings of the API server of a control plane with this machine config.
func apiServerTLS(data []byte, address netip.Addr) (*tls.Config, error) {
	config, err := configloader.NewFromBytes(data)
	if err != nil {
		return nil, fmt.Errorf("read a machine config: %w", err)
	}
	authority, err := x509.NewCertificateAuthorityFromCertificateAndKey(config.K8sAPIServerCAConfig().IssuingCA())
	if err != nil {
		return nil, fmt.Errorf("take the authority of Kubernetes: %w", err)
	}
	pair, err := x509.NewKeyPair(authority,
		x509.CommonName("kube-apiserver"), x509.IPAddresses([]net.IP{address.AsSlice()}),
		x509.DNSNames([]string{"kubernetes"}), // as in Talos, controllers/secrets/kubernetes_cert_sans.go
		x509.NotAfter(time.Now().Add(24*time.Hour)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature|stdx509.KeyUsageKeyEncipherment),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageServerAuth}),
	)
	if err != nil {
		return nil, fmt.Errorf("make the API's certificate: %w", err)
	}
	clients := stdx509.NewCertPool()
	clients.AppendCertsFromPEM(authority.CrtPEM)
	return &tls.Config{
		MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{*pair.Certificate},
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: clients, NextProtos: []string{"h2", "http/1.1"},
	}, nil
}

// proxy forwards requests with the user and groups of the client's certificate.
func (k *kubernetes) proxy() (http.Handler, error) {
	kubeconfig, err := k.api.Kubeconfig()
	if err != nil {
		return nil, err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("read the API's kubeconfig: %w", err)
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return nil, fmt.Errorf("connect to the API: %w", err)
	}
	backend, err := url.Parse(k.api.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("connect to the API: %w", err)
	}
	return &httputil.ReverseProxy{
		Transport: transport, FlushInterval: -1,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(backend)
			subject := r.In.TLS.PeerCertificates[0].Subject // there is one because of RequireAndVerifyClientCert
			r.Out.Header.Set("Impersonate-User", subject.CommonName)
			r.Out.Header["Impersonate-Group"] = subject.Organization
		},
	}, nil
}

func (k *kubernetes) serveVersion(w http.ResponseWriter, _ *http.Request) {
	told := k.serverVersion()
	major, rest, _ := strings.Cut(strings.TrimPrefix(told, "v"), ".")
	minor, _, _ := strings.Cut(rest, ".")
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(version.Info{Major: major, Minor: minor, GitVersion: told, Platform: "linux/amd64"})
}

// serverVersion returns the version of a random API server, because the shared address leads to each of them.
func (k *kubernetes) serverVersion() string {
	versions := []string{}
	for _, n := range k.nodes() {
		if image := n.Runs.Pods[0].Image; n.Up && image != "" {
			versions = append(versions, tagOf(image))
		}
	}
	if len(versions) == 0 {
		return k.version
	}
	return versions[rand.IntN(len(versions))]
}

// whileServed answers requests only while the endpoint leads to a working API server.
func (k *kubernetes) whileServed(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !k.fleet.clusters.EtcdServes(k.cluster) {
			http.Error(w, "etcdserver: no leader", http.StatusServiceUnavailable)
			return
		}
		if !k.fleet.clusters.APIServes(k.cluster) {
			panic(http.ErrAbortHandler) // nothing listens there
		}
		next.ServeHTTP(w, r)
	})
}
