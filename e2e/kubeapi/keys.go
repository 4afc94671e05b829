package kubeapi

import (
	stdx509 "crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/siderolabs/crypto/x509"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

const (
	fileAuthority  = "ca.crt"
	fileServer     = "server.crt"
	fileServerKey  = "server.key"
	fileAccountKey = "service-account.key"

	lifetime = 24 * time.Hour
)

// makeKeys writes the keys and certificates of the server to its folder.
func (a *API) makeKeys(o Options) (err error) {
	var authority *x509.CertificateAuthority
	if o.Authority != nil {
		authority, err = x509.NewCertificateAuthorityFromCertificateAndKey(o.Authority)
	} else {
		authority, err = x509.NewSelfSignedCertificateAuthority(x509.Organization("kubernetes"), x509.ECDSA(true), x509.NotAfter(time.Now().Add(lifetime)))
	}
	if err != nil {
		return fmt.Errorf("make the authority: %w", err)
	}
	a.authority.Store(authority)
	server, err := x509.NewKeyPair(authority,
		x509.CommonName("kube-apiserver"),
		x509.IPAddresses([]net.IP{net.ParseIP(o.Address)}),
		x509.DNSNames([]string{"localhost", "kubernetes", "kubernetes.default.svc"}),
		x509.NotAfter(time.Now().Add(lifetime)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature|stdx509.KeyUsageKeyEncipherment),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageServerAuth}),
	)
	if err != nil {
		return fmt.Errorf("make the server's certificate: %w", err)
	}
	account, err := x509.NewECDSAKey()
	if err != nil {
		return fmt.Errorf("make the key of service accounts: %w", err)
	}
	for name, content := range map[string][]byte{
		fileAuthority: authority.CrtPEM, fileServer: server.CrtPEM, fileServerKey: server.KeyPEM, fileAccountKey: account.KeyPEM,
	} {
		if err := os.WriteFile(filepath.Join(o.Dir, name), content, 0o600); err != nil {
			return fmt.Errorf("write the server's keys: %w", err)
		}
	}
	return nil
}

// Kubeconfig returns the administrator's kubeconfig.
func (a *API) Kubeconfig() ([]byte, error) {
	return a.KubeconfigFor("admin", "system:masters")
}

// KubeconfigFor returns a user's kubeconfig. RBAC decides what the user and the groups may do.
func (a *API) KubeconfigFor(user string, groups ...string) ([]byte, error) {
	authority := a.authority.Load()
	client, err := x509.NewKeyPair(authority,
		x509.CommonName(user), x509.Organization(groups...),
		x509.NotAfter(time.Now().Add(lifetime)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature|stdx509.KeyUsageKeyEncipherment),
		x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}),
	)
	if err != nil {
		return nil, fmt.Errorf("make a client certificate: %w", err)
	}
	const name = "test"
	config := clientcmdapi.NewConfig()
	config.Clusters[name] = &clientcmdapi.Cluster{Server: a.Endpoint, CertificateAuthorityData: authority.CrtPEM}
	config.AuthInfos[name] = &clientcmdapi.AuthInfo{ClientCertificateData: client.CrtPEM, ClientKeyData: client.KeyPEM}
	config.Contexts[name] = &clientcmdapi.Context{Cluster: name, AuthInfo: name}
	config.CurrentContext = name
	return clientcmd.Write(*config)
}

// adminTransport has the administrator's certificate of the CA that issues now.
type adminTransport struct {
	current atomic.Pointer[http.RoundTripper]
}

func (t *adminTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	return (*t.current.Load()).RoundTrip(r)
}

// Transport sends requests as the administrator. Unlike a kubeconfig, it still works after Reconfigure has replaced the CA.
func (a *API) Transport() http.RoundTripper { return &a.transport }

func (a *API) renewTransport() error {
	kubeconfig, err := a.Kubeconfig()
	if err != nil {
		return err
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		return fmt.Errorf("read our own kubeconfig: %w", err)
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return fmt.Errorf("connect to the Kubernetes API: %w", err)
	}
	a.transport.current.Store(&transport)
	return nil
}
