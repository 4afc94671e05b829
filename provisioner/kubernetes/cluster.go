// Package kubernetes is the client for the Kubernetes API of a cluster. It reads workloads, applies manifests, and
// cordons, drains and uncordons nodes. It only removes its own cordons.
package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/talos-provision/provision/internal/memo"
)

// manager is the name of this program in managedFields, and in the log of the API server.
const manager = "provision"

// Cluster is the Kubernetes API of one cluster. It is safe for concurrent use.
type Cluster struct {
	requests rest.Interface
	objects  dynamic.Interface // uses requests
	client   *http.Client      // of requests, for the headers of an answer
	endpoint string
	timeout  time.Duration // for a request, and for a change of a node with all its attempts
	evicting *sync.Map     // a lock for each workload
	identity memo.Key      // of its credentials
}

// question names a request whose answer the rest of a plan may use.
type question struct {
	request  string
	identity memo.Key
}

func (c *Cluster) question(request string) question { return question{request, c.identity} }

// Connect makes a Cluster from a kubeconfig. It sends nothing yet. The timeout is for each request, and
// for a cordon with all its attempts. Errors never contain a part of the kubeconfig.
func Connect(kubeconfig []byte, timeout time.Duration) (*Cluster, error) {
	return connect(kubeconfig, timeout, func(*rest.Config) {})
}

func connect(kubeconfig []byte, timeout time.Duration, adjust func(*rest.Config)) (*Cluster, error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		// The error of the parser quotes the kubeconfig, which has a private key.
		return nil, fmt.Errorf("read the kubeconfig: %w", ErrKubeconfig)
	}
	adjust(config)
	config.Timeout = timeout
	config.UserAgent = manager
	// A drain waits for all pods of a node at the same time. There may be 110.
	config.QPS, config.Burst = 50, 200
	config.WarningHandlerWithContext = warningCollector{}
	requests, err := rest.UnversionedRESTClientFor(dynamic.ConfigFor(config))
	if err != nil {
		return nil, fmt.Errorf("read the kubeconfig: %w", ErrKubeconfig)
	}
	return &Cluster{
		requests: requests, objects: dynamic.New(requests), client: cmp.Or(requests.Client, http.DefaultClient),
		endpoint: config.Host, timeout: timeout, evicting: new(sync.Map), identity: memo.KeyOf(kubeconfig),
	}, nil
}

// Endpoint returns the URL of the API, such as https://10.0.0.10:6443.
func (c *Cluster) Endpoint() string { return c.endpoint }

// ServerVersion returns the version of the API server that answers, such as v1.36.3.
func (c *Cluster) ServerVersion(ctx context.Context) (string, error) {
	body, err := c.requests.Get().AbsPath("/version").Do(ctx).Raw()
	if err != nil {
		return "", c.publicFailure(ctx, "read the Kubernetes version", err)
	}
	var info version.Info
	if err := json.Unmarshal(body, &info); err != nil || info.GitVersion == "" {
		return "", fmt.Errorf("read the Kubernetes version: %s is not an API server: check the server in the kubeconfig", c.endpoint)
	}
	return info.GitVersion, nil
}

// ServerTime returns the time by the API server's clock, which also sets the creationTimestamp of objects. Both are in
// whole seconds.
func (c *Cluster) ServerTime(ctx context.Context) (time.Time, error) {
	const what = "read the API server's clock"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, c.requests.Get().AbsPath("/version").URL().String(), http.NoBody)
	if err != nil {
		return time.Time{}, fmt.Errorf("%s: %w", what, err)
	}
	answer, err := c.client.Do(request)
	if err != nil {
		return time.Time{}, c.publicFailure(ctx, what, err)
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK { // it may be from a proxy, which has another clock
		return time.Time{}, c.publicFailure(ctx, what, apierrors.NewGenericServerResponse(answer.StatusCode, http.MethodGet, schema.GroupResource{}, "", "", 0, true))
	}
	now, err := http.ParseTime(answer.Header.Get("Date"))
	if err != nil {
		return time.Time{}, fmt.Errorf("%s: %s sends no valid Date header: check the proxy in front of it", what, c.endpoint)
	}
	return now, nil
}
