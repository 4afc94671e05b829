//go:build !slimclient

package kubeapi

import (
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
)

// admin is the part of API that the build tag slimclient replaces.
type admin struct {
	// Client has the administrator's permissions.
	Client kubernetes.Interface
}

func (a *admin) connect(config *rest.Config) (err error) {
	a.Client, err = kubernetes.NewForConfig(config)
	return err
}
