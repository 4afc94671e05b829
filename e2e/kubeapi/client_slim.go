//go:build slimclient

package kubeapi

import (
	"k8s.io/client-go/rest"

	"github.com/talos-provision/provision/e2e/internal/slimclient"
)

// admin spares the Makefile's builds and tests client-go's clientset. It takes a build tag, because
// the type of API.Client is released, and every emulated fleet imports this package.
type admin struct {
	// Client has the administrator's permissions.
	Client *slimclient.Clientset
}

func (a *admin) connect(config *rest.Config) (err error) {
	a.Client, err = slimclient.NewForConfig(config)
	return err
}
