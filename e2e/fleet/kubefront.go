package fleet

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/version"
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
	if k.fleet.config.Rack == nil {
		if _, err := k.firstConfig(); err != nil {
			return err
		}
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: k.frontTLS}
	proxy, err := k.proxy()
	if err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /version", k.serveVersion)
	mux.Handle("/", proxy)
	k.front = &http.Server{
		Handler: k.whileServed(mux), TLSConfig: config, ConnState: k.conns.track,
		ErrorLog: slog.NewLogLogger(k.fleet.config.Log.Handler(), slog.LevelDebug), ReadHeaderTimeout: 10 * time.Second,
	}
	return k.serveAt(ctx, address)
}

// proxy forwards requests with the user and groups of the client's certificate.
func (k *kubernetes) proxy() (http.Handler, error) {
	backend, err := url.Parse(k.api.Endpoint)
	if err != nil {
		return nil, fmt.Errorf("connect to the API: %w", err)
	}
	return &httputil.ReverseProxy{
		Transport: k.api.Transport(), FlushInterval: -1,
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }, // it is restarting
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
