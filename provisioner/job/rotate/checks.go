package rotate

import (
	"context"
	stdx509 "crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"golang.org/x/sync/errgroup"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/talos-provision/provision/provisioner/kubernetes"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	"github.com/talos-provision/provision/provisioner/state/record"
	"github.com/talos-provision/provision/provisioner/talos"
)

var checks = map[rotation.Check]func(*Pass, context.Context) error{
	rotation.AcceptsTalosClient: func(p *Pass, ctx context.Context) error {
		return p.callMembers(ctx, p.other(rotation.TalosCA), p.Bundle.Value(rotation.TalosCA), true)
	},
	rotation.ServesTalosCA: func(p *Pass, ctx context.Context) error {
		return p.callMembers(ctx, p.Bundle.Value(rotation.TalosCA), rotation.Value{}, true)
	},
	rotation.RefusesTalosClient: func(p *Pass, ctx context.Context) error {
		return p.callMembers(ctx, p.other(rotation.TalosCA), p.Bundle.Value(rotation.TalosCA), false)
	},
	rotation.AcceptsKubernetesClient: func(p *Pass, ctx context.Context) error { return p.callKubernetes(ctx, true) },
	rotation.RefusesKubernetesClient: func(p *Pass, ctx context.Context) error { return p.callKubernetes(ctx, false) },
	rotation.ResetsExtensionCAs:      (*Pass).resetExtensionCAs,
	rotation.RestartsMetrics:         (*Pass).finishRestarts,
	rotation.HasBootstrapToken:       (*Pass).findBootstrapToken,
	rotation.RevokesBootstrapToken:   (*Pass).revokeBootstrapToken,
}

func (p *Pass) other(name string) rotation.Value { return p.state().Other[name] }

// Verify implements rollout.Rotation.
func (p *Pass) Verify(ctx context.Context, progress func(string) error) error {
	var due []rotation.Check
	for _, s := range rotation.Secrets {
		if p.state().Has(s.Name) {
			due = append(due, slices.DeleteFunc(slices.Clone(s.Checks[p.state().Pass]), func(c rotation.Check) bool { return slices.Contains(due, c) })...)
		}
	}
	for _, check := range due {
		if err := progress("checking that " + string(check)); err != nil {
			return err
		}
		if err := p.retry(ctx, tellWith(progress), func() error { return checks[check](p, ctx) }); err != nil {
			return fmt.Errorf("check that %s: %w", check, err)
		}
	}
	return p.update(func(now *record.Rotation) { now.Done = true })
}

const parallelCalls = 16

var errAccepted = errors.New("it accepts the client")

// callMembers calls every member as a client of a CA, which trusts that and a further one. A failed call only counts as a refusal
// if the member answers the cluster's own client (I14).
func (p *Pass) callMembers(ctx context.Context, ca, trusted rotation.Value, accepted bool) error {
	access, err := talos.IssueAccess(p.Cluster.Name, []byte(ca.Crt), []byte(ca.Key), nil)
	if err != nil {
		return err
	}
	access = access.Trusting([]byte(trusted.Crt))
	call := func(access *talos.Access, host string) error {
		_, _, err := talos.Admin{Access: access, Timeout: p.Timeouts.Call}.Configs(ctx, host)
		return err
	}
	members, err := p.Members(ctx)
	if err != nil {
		return err
	}
	issuing := p.Bundle.Value(rotation.TalosCA)
	own, err := talos.IssueAccess(p.Cluster.Name, []byte(issuing.Crt), []byte(issuing.Key), nil)
	if err != nil {
		return err
	}
	var group errgroup.Group
	group.SetLimit(parallelCalls)
	for _, m := range members {
		group.Go(func() error {
			if err := judgeCall(accepted, call(access, m.Host), func() error { return call(own, m.Host) }); err != nil {
				return fmt.Errorf("%s: %w", m.Name, err)
			}
			return nil
		})
	}
	return group.Wait()
}

func judgeCall(accepted bool, result error, control func() error) error {
	switch {
	case accepted:
		return result
	case result == nil:
		return errAccepted
	}
	return control()
}

// callKubernetes calls the cluster's endpoint as a client of the CA that does not issue.
func (p *Pass) callKubernetes(ctx context.Context, accepted bool) error {
	own, err := p.Cluster.Kubeconfig(ctx)
	if err != nil {
		return err
	}
	other, err := withClientOf(own, p.other(rotation.KubernetesCA))
	if err != nil {
		return err
	}
	call := func(kubeconfig []byte) error {
		api, err := kubernetes.Connect(kubeconfig, p.Timeouts.Call)
		if err == nil {
			_, err = api.HasBootstrapToken(ctx, rotation.TokenID(p.Bundle.Value(rotation.BootstrapToken))) // any call that needs a login
		}
		return err
	}
	return judgeCall(accepted, call(other), func() error { return call(own) })
}

// withClientOf gives a kubeconfig a short-lived admin certificate of a CA. The original errors may contain bytes of a key (I9).
func withClientOf(kubeconfig []byte, ca rotation.Value) ([]byte, error) {
	config, errConfig := clientcmd.Load(kubeconfig)
	authority, errCA := x509.NewCertificateAuthorityFromCertificateAndKey(&x509.PEMEncodedCertificateAndKey{Crt: []byte(ca.Crt), Key: []byte(ca.Key)})
	if errConfig != nil || errCA != nil {
		return nil, errors.New("the node's kubeconfig or the bundle's second Kubernetes CA cannot be read")
	}
	pair, err := x509.NewKeyPair(authority,
		x509.CommonName(constants.KubernetesAdminCertCommonName), x509.Organization(constants.KubernetesAdminCertOrganization),
		x509.NotBefore(time.Now().Add(-time.Hour)), x509.NotAfter(time.Now().Add(time.Hour)),
		x509.KeyUsage(stdx509.KeyUsageDigitalSignature), x509.ExtKeyUsage([]stdx509.ExtKeyUsage{stdx509.ExtKeyUsageClientAuth}),
	)
	if err != nil {
		return nil, errors.New("the bundle's second Kubernetes CA cannot issue a certificate")
	}
	for _, user := range config.AuthInfos {
		*user = clientcmdapi.AuthInfo{ClientCertificateData: pair.CrtPEM, ClientKeyData: pair.KeyPEM}
	}
	return clientcmd.Write(*config)
}

func (p *Pass) resetExtensionCAs(ctx context.Context) error {
	api, err := p.Cluster.Kubernetes(ctx)
	if err != nil {
		return err
	}
	return api.ResetExtensionCAs(ctx)
}

// finishRestarts replaces the pods that restartPods has left until every kubelet has a certificate of the issuing CA.
func (p *Pass) finishRestarts(ctx context.Context) error {
	now, err := p.progress()
	if err != nil || now.Switched.IsZero() || p.state().KeepPods {
		return err
	}
	api, err := p.Cluster.Kubernetes(ctx)
	if err != nil {
		return err
	}
	if _, err := api.RestartPods(ctx, now.Switched, kubernetes.RestartOptions{Timeout: p.Timeouts.Drain, Poll: p.Timeouts.Poll}); err != nil {
		return fmt.Errorf("%w; `kubectl get csr` shows whether the kubelets' new certificates wait for approval", err)
	}
	return nil
}

func (p *Pass) findBootstrapToken(ctx context.Context) error {
	api, err := p.Cluster.Kubernetes(ctx)
	if err != nil {
		return err
	}
	has, err := api.HasBootstrapToken(ctx, rotation.TokenID(p.Bundle.Value(rotation.BootstrapToken)))
	if err == nil && !has {
		return errors.New("there is none in kube-system: see `talosctl logs controller-runtime` of a control plane")
	}
	return err
}

// revokeBootstrapToken waits for the last pass, because Talos does not create a manifest's object a second time
// (controllers/k8s/manifest_apply.go), and a revert needs it.
func (p *Pass) revokeBootstrapToken(ctx context.Context) error {
	api, err := p.Cluster.Kubernetes(ctx)
	if err != nil {
		return err
	}
	return api.DeleteBootstrapToken(ctx, rotation.TokenID(p.other(rotation.BootstrapToken)))
}
