package talosnode_test

import (
	"bytes"
	"context"
	"crypto/tls"
	stdx509 "crypto/x509"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/api/machine"
	"github.com/siderolabs/talos/pkg/machinery/client"
	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"google.golang.org/grpc"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/talos-provision/provision/e2e/talosnode"
)

func edited(t *testing.T, data []byte, edit func(*v1alpha1.Config)) []byte {
	t.Helper()
	cfg, err := configloader.NewFromBytes(data)
	if err == nil {
		cfg, err = cfg.PatchV1Alpha1(func(c *v1alpha1.Config) error { edit(c); return nil })
	}
	if err == nil {
		data, err = cfg.Bytes()
	}
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// withTalosCAs returns the node's config with these CAs.
func withTalosCAs(t *testing.T, m member, issuing clusterPKI, accepted ...clusterPKI) []byte {
	t.Helper()
	return edited(t, m.node.ActiveConfig(), func(c *v1alpha1.Config) {
		ca := *issuing.input.Options.SecretsBundle.Certs.OS
		if c.MachineConfig.MachineType == "worker" {
			ca.Key = nil
		}
		c.MachineConfig.MachineCA, c.MachineConfig.MachineAcceptedCAs = &ca, nil
		for _, p := range accepted {
			c.MachineConfig.MachineAcceptedCAs = append(c.MachineConfig.MachineAcceptedCAs, &x509.PEMEncodedCertificate{Crt: p.input.Options.SecretsBundle.Certs.OS.Crt})
		}
	})
}

func (m member) take(t *testing.T, data []byte) {
	t.Helper()
	if _, err := m.admin.ApplyConfiguration(t.Context(), &machine.ApplyConfigurationRequest{Data: data, Mode: modeAuto}); err != nil {
		t.Fatal(err)
	}
}

// answers returns a check that a new connection works, with a client certificate of one CA and trust in another.
func (m member) answers(t *testing.T, issuer, user clusterPKI) func(context.Context) bool {
	t.Helper()
	settings := &tls.Config{Certificates: user.clientOf(t, stdx509.ExtKeyUsageClientAuth, "os:admin").Certificates, RootCAs: stdx509.NewCertPool()}
	settings.RootCAs.AppendCertsFromPEM(issuer.input.Options.SecretsBundle.Certs.OS.Crt)
	return func(ctx context.Context) bool {
		c, err := client.New(ctx, client.WithTLSConfig(settings), client.WithEndpoints(m.node.Addr().String()), client.WithGRPCDialOptions(grpc.WithNoProxy()))
		if err == nil {
			defer func() { _ = c.Close() }()
			_, err = c.Version(ctx)
		}
		return err == nil
	}
}

// runningCluster returns a control plane and a worker that are ready. Their clients keep their connections.
func runningCluster(t *testing.T, pki clusterPKI, clusters *talosnode.Clusters, net string) (cp, w member) {
	t.Helper()
	nodes := clusterOf(t, pki, clusters, net, controlPlane, worker)
	if err := bootstrap(t.Context(), nodes[0].admin); err != nil {
		t.Fatal(err)
	}
	for _, m := range nodes {
		eventually(t, "the node is ready", runs(m.admin, true))
	}
	return nodes[0], nodes[1]
}

func TestApidFollowsTheCAsOfItsConfigAndAWorkerThoseOfTrustd(t *testing.T) {
	t.Parallel()
	old, next, clusters := newPKI(t), newPKI(t), new(talosnode.Clusters)
	cp, w := runningCluster(t, old, clusters, "30.61")
	expect := func(step string, m member, issuer clusterPKI, takesOld, takesNext bool) {
		t.Helper()
		if gotOld, gotNext := m.answers(t, issuer, old)(t.Context()), m.answers(t, issuer, next)(t.Context()); gotOld != takesOld || gotNext != takesNext {
			t.Fatalf("%s: the old client gets an answer: %v, the new one: %v", step, gotOld, gotNext)
		}
	}
	workerAtFirst := w.node.ActiveConfig()
	w.take(t, withTalosCAs(t, w, old, next))
	expect("a worker accepts before its control plane", w, old, true, false)
	w.take(t, workerAtFirst)
	cp.take(t, withTalosCAs(t, cp, old, next))
	expect("the control plane accepts", cp, old, true, true)
	expect("the worker has not asked again", w, old, true, false)
	w.take(t, withTalosCAs(t, w, old, next))
	expect("the worker accepts", w, old, true, true)

	cp.take(t, withTalosCAs(t, cp, next, old))
	w.take(t, withTalosCAs(t, w, next, old))
	expect("the control plane uses", cp, next, true, true)
	expect("the worker uses", w, next, true, true)

	dropped := withTalosCAs(t, cp, next)
	tryConfig(t, cp.admin, dropped, time.Hour)
	expect("the control plane tries to drop", cp, next, false, true)
	tryConfig(t, cp.admin, withTalosCAs(t, cp, old), time.Millisecond)
	eventually(t, "the rollback", runsConfig(cp.node, dropped))
	eventually(t, "the certificate of the rollback", cp.answers(t, next, next))
	w.take(t, withTalosCAs(t, w, next))
	expect("the worker drops", w, next, false, true)
	if report := clusters.Report(); len(report) != 1 || len(report[0].Nodes) != 2 {
		t.Errorf("the clusters are %+v", report)
	}
}

func TestARunningWorkerKeepsItsCertificateUntilItTrustsAControlPlane(t *testing.T) {
	t.Parallel()
	old, next := newPKI(t), newPKI(t)
	cp, w := runningCluster(t, old, new(talosnode.Clusters), "30.62")
	w.take(t, withTalosCAs(t, w, next))
	if !w.answers(t, old, old)(t.Context()) {
		t.Fatal("the worker has lost its certificate")
	}
	cp.take(t, withTalosCAs(t, cp, next))
	eventually(t, "the worker has a new certificate", w.answers(t, next, next))
}

func TestAWorkerThatBootsWithAnotherTrustdTokenHasNoAPI(t *testing.T) {
	t.Parallel()
	pki, clusters := newPKI(t), new(talosnode.Clusters)
	cp := clusterOf(t, pki, clusters, "30.63", controlPlane)[0]
	token := func(c *v1alpha1.Config) { c.MachineConfig.MachineToken = "abcdef.0123456789abcdef" }
	w := member{node: booted(t, talosnode.Config{
		Address: "127.30.63.2:50000", UUID: "w", Disk: configuredDisk(edited(t, pki.config(t, worker), token)), FromDisk: true, Clusters: clusters,
	})}
	if isOpen(t.Context(), w.node.Addr().String()) {
		t.Fatal("trustd has signed")
	}
	cp.take(t, edited(t, cp.node.ActiveConfig(), token))
	eventually(t, "the worker answers", w.answers(t, pki, pki))
}

func TestNewKubernetesSecretsReachPodsKubeconfigManifestsAndSnapshots(t *testing.T) {
	t.Parallel()
	pki, clusters := newPKI(t), new(talosnode.Clusters)
	cp, _ := runningCluster(t, pki, clusters, "30.64")
	old, next := pki.input.Options.SecretsBundle.Certs.K8s, newPKI(t).input.Options.SecretsBundle.Certs.K8s
	report := func() talosnode.NodeReport {
		nodes := clusters.Report()[0].Nodes
		return nodes[slices.IndexFunc(nodes, func(n talosnode.NodeReport) bool { return n.ControlPlane })]
	}
	before := report().StaticPods
	cp.take(t, edited(t, cp.node.ActiveConfig(), func(c *v1alpha1.Config) {
		c.ClusterConfig.ClusterCA, c.ClusterConfig.ClusterAcceptedCAs = next, []*x509.PEMEncodedCertificate{{Crt: old.Crt}}
		c.ClusterConfig.BootstrapToken = "abcdef.0123456789abcdef"
	}))
	eventually(t, "all static pods are replaced", func(context.Context) bool {
		now := report().StaticPods
		return now[0] != before[0] && now[1] != before[1] && now[2] != before[2] && now[0].Ready()
	})
	if name := report().Objects.Manifests[0].GetName(); name != "bootstrap-token-abcdef" {
		t.Errorf("the first manifest is %s", name)
	}
	data, err := cp.admin.Kubeconfig(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	kubeconfig, err := clientcmd.RESTConfigFromKubeConfig(data)
	if err != nil || !bytes.Equal(kubeconfig.CAData, slices.Concat(next.Crt, old.Crt)) {
		t.Errorf("the kubeconfig lacks a CA: %v", err)
	}
	stream, err := cp.admin.EtcdSnapshot(t.Context(), &machine.EtcdSnapshotRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if snapshot, err := io.ReadAll(stream); err != nil || !bytes.Contains(snapshot, next.Crt) || bytes.Contains(snapshot, old.Crt) {
		t.Errorf("the snapshot does not have only the issuing CA: %v", err)
	}
}
