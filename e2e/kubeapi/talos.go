package kubeapi

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	talos "github.com/siderolabs/talos/pkg/machinery/config/config"
	"gopkg.in/yaml.v3"
)

// This file derives the flags and files of kube-apiserver from a machine config, as these controllers of Talos 1.14 do
// (internal/app/machined/pkg/controllers): secrets/root.go, and in k8s control_plane.go, control_plane_final.go,
// render_config_static_pods.go, render_secrets_static_pod.go and internal/k8stemplates/apiserver.go. Addresses and etcd
// stay those of the test. It uses machinery's accessors and nothing of the product.

// flags has the values of each flag by its name.
type flags map[string][]string

// object is a config file of kube-apiserver. A machine config has their parts without types.
type object = map[string]any

// Reconfigure replaces kube-apiserver with one that has the settings of a control plane's machine config. etcd keeps its
// data. It returns when the server is alive, because one that cannot decrypt a Secret never gets ready.
func (a *API) Reconfigure(ctx context.Context, cfg talos.Config) error {
	if err := a.server.stop(); err != nil {
		return err
	}
	o := a.options
	o.MachineConfig, o.Authority = cfg, cfg.K8sAPIServerCAConfig().IssuingCA()
	if err := a.makeKeys(o); err != nil {
		return err
	}
	if err := a.renewTransport(); err != nil {
		return err
	}
	if err := a.restartServer(o); err != nil {
		return err
	}
	return a.await(ctx, "/livez")
}

// restartServer does not wait for the new server.
func (a *API) restartServer(o Options) error {
	if err := a.server.stop(); err != nil {
		return err
	}

	server, err := startServer(a.server.command.Path, o, a.etcdPort)
	if err != nil {
		return err
	}

	a.server = server
	return nil
}

// talosFlags writes the files of a machine config into a folder, and returns the flags.
func talosFlags(cfg talos.Config, dir string) (flags, error) {
	server, accounts := cfg.K8sAPIServerConfig(), cfg.K8sServiceAccountConfig()
	all := flags{
		"api-audiences":               accounts.APIAudiences(),
		"service-account-issuer":      append([]string{accounts.IssuerURL()}, accounts.AcceptedIssuers()...),
		"requestheader-allowed-names": {"front-proxy-client"}, "requestheader-extra-headers-prefix": {"X-Remote-Extra-"},
		"requestheader-username-headers": {"X-Remote-User"}, "requestheader-group-headers": {"X-Remote-Group"},
		"enable-bootstrap-token-auth": {"true"},
	}
	files := map[string][]byte{"service-account-signing-key-file": accounts.IssuingKey().Key}
	for _, key := range accounts.AcceptedKeys() {
		files["service-account-key-file"] = append(files["service-account-key-file"], key.Key...)
	}
	for _, ca := range cfg.K8sAPIServerCAConfig().AcceptedCAs() {
		files["client-ca-file"] = append(files["client-ca-file"], ca.Crt...)
	}
	for _, ca := range cfg.K8sAggregatorCAConfig().AcceptedCAs() {
		files["requestheader-client-ca-file"] = append(files["requestheader-client-ca-file"], ca.Crt...)
	}
	objects := map[string]object{
		"encryption-provider-config": encryptionConfig(cfg), "authorization-config": authorizationConfig(cfg),
		"admission-control-config-file": admissionConfig(cfg), "audit-policy-file": cfg.K8sAuditPolicyConfig().Configuration(),
	}
	if server.UseAuthenticationConfig() {
		objects["authentication-config"] = authenticationConfig(cfg)
	} else {
		all["anonymous-auth"] = []string{"false"}
	}
	for name, o := range objects {
		text, err := yaml.Marshal(o)
		if err != nil {
			return nil, fmt.Errorf("encode the file of --%s: %w", name, err)
		}
		files[name] = text
	}
	for name, content := range files {
		all[name] = []string{filepath.Join(dir, name)}
		if err := os.WriteFile(all[name][0], content, 0o600); err != nil {
			return nil, fmt.Errorf("write the file of --%s: %w", name, err)
		}
	}
	maps.Copy(all, server.ExtraArgs())
	return all, nil
}

func typed(o object, apiVersion, kind string) object {
	all := object{}
	maps.Copy(all, o)
	all["apiVersion"], all["kind"] = apiVersion, kind
	return all
}

// encryptionConfig has fixed names for the keys of v1alpha1. Each stored Secret begins with its provider and that name.
func encryptionConfig(cfg talos.Config) object {
	if document := cfg.K8sEtcdEncryptionConfig(); document != nil {
		return typed(document.EtcdEncryptionConfig(), "v1", "EncryptionConfig")
	}
	var providers []object
	add := func(provider, name, secret string) {
		if secret != "" {
			providers = append(providers, object{provider: object{"keys": []object{{"name": name, "secret": secret}}}})
		}
	}
	add("secretbox", "key2", cfg.Cluster().SecretboxEncryptionSecret())
	add("aescbc", "key1", cfg.Cluster().AESCBCEncryptionSecret())
	resource := object{"resources": []string{"secrets"}, "providers": append(providers, object{"identity": object{}})}
	return typed(object{"resources": []object{resource}}, "v1", "EncryptionConfig")
}

func authenticationConfig(cfg talos.Config) object {
	if document := cfg.K8sAuthenticationConfig(); document != nil {
		return typed(document.Configuration(), "apiserver.config.k8s.io/v1beta1", "AuthenticationConfiguration")
	}
	return object{}
}

func authorizationConfig(cfg talos.Config) object {
	authorizers := []object{}
	for _, a := range cfg.K8sAuthorizerConfigs() {
		if authorizers = append(authorizers, object{"type": a.Type(), "name": a.Name()}); len(a.Webhook()) > 0 {
			authorizers[len(authorizers)-1]["webhook"] = a.Webhook()
		}
	}
	for i, standard := range []object{{"type": "Node", "name": "node"}, {"type": "RBAC", "name": "rbac"}} {
		if cfg.K8sAPIServerConfig().InjectDefaultAuthorizers() && !slices.ContainsFunc(authorizers, func(a object) bool { return a["type"] == standard["type"] }) {
			authorizers = slices.Insert(authorizers, i, standard)
		}
	}
	return typed(object{"authorizers": authorizers}, "apiserver.config.k8s.io/v1", "AuthorizationConfiguration") // since Kubernetes 1.32
}

func admissionConfig(cfg talos.Config) object {
	plugins := make([]object, 0, len(cfg.K8sAdmissionControlPluginConfigs()))
	for _, p := range cfg.K8sAdmissionControlPluginConfigs() {
		plugins = append(plugins, object{"name": p.Name(), "configuration": p.Configuration()})
	}
	return typed(object{"plugins": plugins}, "apiserver.config.k8s.io/v1", "AdmissionConfiguration")
}
