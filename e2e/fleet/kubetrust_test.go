package fleet

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/talos-provision/provision/e2e/internal/slimclient"
)

func TestTheKubernetesAPIFollowsTheCAsAndTheTokenOfItsControlPlane(t *testing.T) {
	t.Parallel()
	f := kubernetesFleet(t, Config{Clusters: []Cluster{{Name: "prod", ControlPlanes: 1}}, Network: prefix("127.51.0.0/16"), ConfigureAPIServer: true})
	m := f.Machines()[0]
	ca, err := x509.NewSelfSignedCertificateAuthority(x509.ECDSA(true), x509.Organization("kubernetes"), x509.NotAfter(time.Now().Add(time.Hour)))
	if err != nil {
		t.Fatal(err)
	}
	first, err := configloader.NewFromBytes(m.ActiveConfig())
	if err != nil {
		t.Fatal(err)
	}
	readsToken := func(c *slimclient.Clientset, id string) bool {
		secret, err := c.CoreV1().RESTClient().Get().Namespace("kube-system").Resource("secrets").Name("bootstrap-token-" + id).DoRaw(t.Context())
		return err == nil && bytes.Contains(secret, []byte("token-secret"))
	}
	// issueAnew returns a client with the kubeconfig that the node has for a config with the new CA.
	issueAnew := func(accepted ...*x509.PEMEncodedCertificate) *slimclient.Clientset {
		next, err := first.PatchV1Alpha1(func(c *v1alpha1.Config) error {
			c.ClusterConfig.ClusterCA, c.ClusterConfig.ClusterAcceptedCAs = x509.NewCertificateAndKeyFromCertificateAuthority(ca), accepted //nolint:staticcheck // 1.13
			c.ClusterConfig.BootstrapToken = "abcdef.0123456789abcdef"
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		data, _ := next.Bytes()
		if _, err := f.admin(t, m).ApplyConfiguration(t.Context(), &machine.ApplyConfigurationRequest{Data: data, Mode: machine.ApplyConfigurationRequest_NO_REBOOT}); err != nil {
			t.Fatal(err)
		}
		return f.talosKubernetes(t, m)
	}
	until := func(what string, holds func() bool) {
		t.Helper()
		err := wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, 3*time.Minute, true, func(context.Context) (bool, error) { return holds(), nil })
		if err != nil {
			t.Fatalf("%s: %v", what, err)
		}
	}
	old, oldID := f.talosKubernetes(t, m), first.Cluster().Token().ID()
	if !readsToken(old, oldID) {
		t.Fatal("the bootstrap token has no Secret")
	}
	next := issueAnew(&x509.PEMEncodedCertificate{Crt: first.K8sAPIServerCAConfig().IssuingCA().Crt})
	until("the new kubeconfig reads both tokens", func() bool { return readsToken(next, "abcdef") && readsToken(next, oldID) })
	if readsToken(old, oldID) {
		t.Error("a client that trusts only the old CA still works")
	}
}
