package kubernetes

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/constants"
	"k8s.io/client-go/rest"
)

// OwnAPI returns the host and port at which the API server of a control plane listens.
func OwnAPI(host string) string {
	return net.JoinHostPort(host, strconv.Itoa(constants.DefaultControlPlanePort))
}

// Reach is Connect for another endpoint than the kubeconfig's. It returns an error unless an API server with the
// cluster's CA answers there.
func Reach(ctx context.Context, kubeconfig []byte, endpoint string, timeout time.Duration) (*Cluster, error) {
	as := func(serverName string) (*Cluster, error) {
		cluster, err := connect(kubeconfig, timeout, func(c *rest.Config) { c.Host, c.ServerName = endpoint, serverName })
		if err == nil {
			_, err = cluster.ServerVersion(ctx)
		}
		if err != nil {
			return nil, err
		}
		return cluster, nil
	}
	cluster, err := as("")
	if _, unnamed := errors.AsType[x509.HostnameError](err); unnamed {
		// Talos only adds an endpoint to the certificate when it is in the config. This name is always there
		// (controllers/secrets/kubernetes_cert_sans.go).
		return as("kubernetes")
	}
	return cluster, err
}
