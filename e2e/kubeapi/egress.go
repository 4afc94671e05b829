package kubeapi

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// egressConfig is described in https://kubernetes.io/docs/tasks/extend-kubernetes/setup-konnectivity/.
const egressConfig = `apiVersion: apiserver.k8s.io/v1beta1
kind: EgressSelectorConfiguration
egressSelections:
  - name: cluster
    connection: {proxyProtocol: HTTPConnect, transport: {uds: {udsName: %q}}}
`

// ServePods restarts kube-apiserver, so that a handler answers whatever it sends to a Service, a pod or a kubelet until
// the test ends. No packet goes to their addresses.
func (a *API) ServePods(t testing.TB, handler http.Handler) {
	t.Helper()
	dir, err := os.MkdirTemp("", "egress") //nolint:usetesting // the name of a test is too long for the path of a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })

	socket := filepath.Join(dir, "socket")
	listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}

	server := &http.Server{Handler: handler, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(tunnels{listener}) }()
	t.Cleanup(func() { _ = server.Close() })

	a.options.egress = filepath.Join(a.options.Dir, "egress.yaml")
	if err := os.WriteFile(a.options.egress, fmt.Appendf(nil, egressConfig, socket), 0o600); err != nil {
		t.Fatal(err)
	}

	if err := a.restartServer(a.options); err != nil {
		t.Fatal(err)
	}
	if err := a.await(t.Context(), "/readyz"); err != nil {
		t.Fatal(err)
	}
}

// tunnels accepts connections that begin with HTTP's CONNECT.
type tunnels struct{ net.Listener }

func (l tunnels) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}

		if openTunnel(conn) == nil {
			return conn, nil
		}
		_ = conn.Close()
	}
}

// openTunnel loses nothing in its buffer, because the API server sends no more before it has the answer.
func openTunnel(conn net.Conn) error {
	if err := conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}

	if _, err := http.ReadRequest(bufio.NewReader(conn)); err != nil {
		return err
	}

	if _, err := io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n"); err != nil {
		return err
	}

	return conn.SetDeadline(time.Time{})
}
