// Package kubeapi runs a real kube-apiserver with a real etcd on loopback. It also replaces the
// kubelets and the controllers that a drain needs.
package kubeapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/siderolabs/crypto/x509"
	talos "github.com/siderolabs/talos/pkg/machinery/config/config"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// Options are the settings for Start.
type Options struct {
	// Dir is the folder for etcd's data, keys and logs. It must exist.
	Dir string
	// Address is an IP address of loopback, by default 127.0.0.1.
	Address string
	// Port is the port of the API. 0 chooses a free one.
	Port int
	// Authority signs the certificates of the server and of its clients. If it is nil, Start makes
	// one. With the authority of a Talos cluster, the API accepts the kubeconfig that its nodes
	// return.
	Authority *x509.PEMEncodedCertificateAndKey
	// MachineConfig, if set, is that of a control plane. The server gets its CAs, keys, encryption, authentication,
	// authorization and admission, as on Talos.
	MachineConfig talos.Config
	// Programs is the folder that e2e/deps.sh fills. If it is empty, its default is used.
	Programs string

	// egress is the file that sends the server's connections into the cluster through a proxy.
	egress string
}

// API is a running Kubernetes API. Its field Client has the administrator's permissions.
type API struct {
	admin
	// Endpoint is the URL, such as https://127.0.0.1:6443.
	Endpoint string

	options    Options
	etcdPort   int
	authority  atomic.Pointer[x509.CertificateAuthority]
	transport  adminTransport
	server     *process
	etcd       *process
	kubelet    *kubelet
	daemonSets cache.Store
	// stopping is the context of the kubelet and the controllers. Stop cancels it.
	stopping context.Context
	stop     context.CancelFunc
}

// ready is how long etcd and the server may take to start on a busy machine.
const ready = 4 * time.Minute

// ErrNotBuilt means that e2e/deps.sh has not been run.
var ErrNotBuilt = errors.New("there is no kube-apiserver or etcd: run e2e/deps.sh")

// Start runs etcd and kube-apiserver until Stop, and returns when the API is ready. The programs
// end with this process, even if it is killed.
func Start(ctx context.Context, o Options) (api *API, err error) {
	o.Address = cmp.Or(o.Address, "127.0.0.1")
	if o.MachineConfig != nil {
		o.Authority = o.MachineConfig.K8sAPIServerCAConfig().IssuingCA()
	}
	programs, err := findPrograms(o.Programs)
	if err != nil {
		return nil, err
	}
	api = &API{}
	api.stopping, api.stop = context.WithCancel(context.Background())
	defer func() {
		if err != nil {
			err = errors.Join(err, api.Stop())
			api = nil
		}
	}()
	if err := api.makeKeys(o); err != nil {
		return api, err
	}
	ports, err := freePorts(o.Address, 3)
	if err != nil {
		return api, err
	}
	if api.etcd, err = startEtcd(programs.etcd, o, ports[0], ports[1]); err != nil {
		return api, err
	}
	o.Port = cmp.Or(o.Port, ports[2])
	api.options, api.etcdPort = o, ports[0]
	if api.server, err = startServer(programs.server, o, ports[0]); err != nil {
		return api, err
	}
	api.Endpoint = fmt.Sprintf("https://%s", net.JoinHostPort(o.Address, fmt.Sprint(o.Port)))
	if err := api.renewTransport(); err != nil {
		return api, err
	}
	if err := api.connect(&rest.Config{Host: api.Endpoint, Transport: api.Transport(), QPS: -1, WarningHandler: rest.NoWarnings{}}); err != nil {
		return api, fmt.Errorf("connect to the Kubernetes API: %w", err)
	}
	if err := api.await(ctx, "/readyz"); err != nil {
		return api, err
	}
	api.startKubelet()
	api.startDaemonSets()
	return api, nil
}

// Stop ends the programs and waits for them.
func (a *API) Stop() error {
	a.stop()
	if a.kubelet != nil {
		a.kubelet.wait()
	}
	return errors.Join(a.server.stop(), a.etcd.stop())
}

// await polls until a health check passes or a program ends.
func (a *API) await(ctx context.Context, check string) error {
	ctx, cancel := context.WithTimeout(ctx, ready)
	defer cancel()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		status := 0
		err := a.Client.Discovery().RESTClient().Get().AbsPath(check).Timeout(10 * time.Second).Do(ctx).StatusCode(&status).Error()
		if err == nil && status == http.StatusOK {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the Kubernetes API is not ready after %v: %s: %w", ready, a.server.keepLog(), errors.Join(ctx.Err(), err))
		case <-a.server.done:
			return fmt.Errorf("kube-apiserver exited (%w): %s", a.server.err, a.server.keepLog())
		case <-a.etcd.done:
			return fmt.Errorf("etcd exited (%w): %s", a.etcd.err, a.etcd.keepLog())
		case <-tick.C:
		}
	}
}

type programs struct{ etcd, server string }

// Installed reports whether this host has the programs that Start needs.
func Installed() bool {
	_, err := findPrograms("")
	return err == nil
}

// findPrograms returns the programs that e2e/deps.sh has built.
func findPrograms(dir string) (programs, error) {
	if dir == "" {
		cache, err := os.UserCacheDir()
		if err != nil {
			return programs{}, fmt.Errorf("find the cache directory: %w", err)
		}
		dir = filepath.Join(cache, "talos-provision")
	}
	found := programs{
		etcd:   filepath.Join(dir, "etcd", "usr", "bin", "etcd"),
		server: filepath.Join(dir, "kube-apiserver", "kube-apiserver"),
	}
	for _, program := range []string{found.etcd, found.server} {
		if _, err := os.Stat(program); err != nil {
			return programs{}, fmt.Errorf("%w: %w", ErrNotBuilt, err)
		}
	}
	return found, nil
}

// freePorts asks the kernel for free ports, all at the same time so that they differ.
func freePorts(address string, n int) ([]int, error) {
	ports := make([]int, 0, n)
	for range n {
		listener, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", net.JoinHostPort(address, "0"))
		if err != nil {
			return nil, fmt.Errorf("find a free port: %w", err)
		}
		defer func() { _ = listener.Close() }()
		ports = append(ports, listener.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}
