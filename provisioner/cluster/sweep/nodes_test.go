package sweep

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/talos"
)

// issuing is a control plane that hands out a kubeconfig.
type issuing struct {
	Directory
	server *httptest.Server
	token  string
}

func (i *issuing) Kubeconfig(context.Context, string) ([]byte, error) {
	ca := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: i.server.Certificate().Raw}))
	return fmt.Appendf(nil, `{apiVersion: v1, kind: Config, current-context: a, contexts: [{name: a, context: {cluster: a, user: a}}],
  clusters: [{name: a, cluster: {server: %q, certificate-authority-data: %s}}], users: [{name: a, user: {token: %s}}]}`, i.server.URL, ca, i.token), nil
}

func TestARejectedKubeconfigIsFetchedAgainInEachSweep(t *testing.T) {
	t.Parallel()
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer new" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_, _ = io.WriteString(w, `{"items": [{"metadata": {"name": "n0"}}]}`)
	}))
	defer server.Close()
	controlPlane := &issuing{server: server, token: "old"}
	c := &Cluster{Timeout: time.Minute, Members: []*Member{{Directory: controlPlane, ControlPlane: true, Running: talos.Running{Reached: true}}}}
	for range 3 {
		if c.ReadNodes(t.Context()); !errors.Is(c.NodesErr, kubernetes.ErrUnauthorized) {
			t.Fatalf("the old kubeconfig gets the error %v", c.NodesErr)
		}
	}
	controlPlane.token = "new"
	if c.ReadNodes(t.Context()); len(c.Nodes) != 1 {
		t.Errorf("the Nodes are not listed with the new kubeconfig: %v", c.NodesErr)
	}
}
