package managed_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strings"
	"sync"
	"testing"

	"github.com/talos-provision/provision/e2e/internal/lab"
)

// stranger is an HTTPS device in the network of the BMCs. It keeps all that it is sent.
type stranger struct {
	address string
	// root is its answer for the Redfish service root. Without one, it asks for a login there too.
	root string

	mutex    sync.Mutex
	requests []string
}

const (
	rootOfPDU = `{"@odata.id": "/redfish/v1", "RedfishVersion": "1.15.0", "PowerEquipment": {"@odata.id": "/redfish/v1/PowerEquipment"},
"Links": {"Sessions": {"@odata.id": "/redfish/v1/SessionService/Sessions"}}}`
	rootOfServer = `{"@odata.id": "/redfish/v1", "RedfishVersion": "1.15.0", "Systems": {"@odata.id": "/redfish/v1/Systems"},
"Links": {"Sessions": {"@odata.id": "/redfish/v1/SessionService/Sessions"}}}`
)

func startStranger(t *testing.T, l *lab.Lab, address, root string) *stranger {
	t.Helper()

	l.Shell("ip address add " + address + "/32 dev lo")

	listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address+":443")
	if err != nil {
		t.Fatal(err)
	}

	s := &stranger{address: address, root: root}
	server := &httptest.Server{Listener: countingListener{listener, s}, Config: &http.Server{Handler: s, ReadHeaderTimeout: commandTime}}
	server.StartTLS()
	t.Cleanup(server.Close)

	return s
}

// countingListener also notes a client that leaves after it has seen the certificate.
type countingListener struct {
	net.Listener

	of *stranger
}

func (c countingListener) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err == nil {
		c.of.note("connection")
	}

	return conn, err
}

func (s *stranger) note(request string) {
	s.mutex.Lock()
	defer s.mutex.Unlock()

	s.requests = append(s.requests, request)
}

func (s *stranger) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	request, _ := httputil.DumpRequest(r, true) // one that was cut off has no password
	_, password, _ := r.BasicAuth()
	s.note(string(request) + password)

	if s.root != "" && strings.TrimSuffix(r.URL.Path, "/") == "/redfish/v1" {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(s.root))

		return
	}

	w.Header().Set("WWW-Authenticate", `Basic realm="device"`)
	w.WriteHeader(http.StatusUnauthorized)
}

func (s *stranger) received() string {
	s.mutex.Lock()
	defer s.mutex.Unlock()

	return strings.Join(s.requests, "\n")
}
