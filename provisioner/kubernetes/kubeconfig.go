package kubernetes

import (
	"errors"
	"fmt"

	"k8s.io/client-go/tools/clientcmd"
)

var errNotSelfContained = errors.New("it references a local command or file, which a kubeconfig from Talos never does: check the node's ip and its talosconfig")

// SelfContained returns an error if a kubeconfig would run a program or read a file of this host. One
// from a node must not, because the inventory decides which machine is asked for it.
func SelfContained(kubeconfig []byte) error {
	config, err := clientcmd.Load(kubeconfig)
	if err != nil {
		return fmt.Errorf("read the node's kubeconfig: %w", ErrKubeconfig) // the parser's error quotes it
	}
	reaches := false
	for _, user := range config.AuthInfos {
		reaches = reaches || user.Exec != nil || user.AuthProvider != nil
	}
	for _, file := range clientcmd.GetConfigFileReferences(config) {
		reaches = reaches || *file != ""
	}
	if reaches {
		return fmt.Errorf("read the node's kubeconfig: %w", errNotSelfContained)
	}
	return nil
}
