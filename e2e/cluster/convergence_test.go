package cluster_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// wantOutput runs a line that must end with a status, and print each of the texts.
func wantOutput(t *testing.T, l *taloslab.Lab, line string, status int, texts ...string) {
	t.Helper()
	out := shell(l, fmt.Sprintf("%s 2>&1; test $? = %d", line, status))
	for _, text := range texts {
		if !strings.Contains(out, text) {
			t.Errorf("%s does not print %q", line, text)
		}
	}
}

// wantRollback applies a patch that only the node gets. The failure must name its causes.
func wantRollback(t *testing.T, l *taloslab.Lab, n *taloslab.Node, content string, causes ...string) {
	t.Helper()
	patch, before := "configs/prod/node/"+n.Name+"/63-broken.yaml", n.Config()
	l.WriteFile(patch, content)
	wantOutput(t, l, applyConfigs+" --yes", 1, append(causes, "rolled back")...)
	if !bytes.Equal(n.Config(), before) {
		t.Errorf("%s has stored the config", n.Name)
	}
	revert(l, patch)
}

// The old kubelet keeps running, so only the controller's log shows the typo. Talos creates the ConfigMap all the same.
func failingControllerBesideANewManifest(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const typo = "machine: {kubelet: {extraConfig: {maxPod: 250}}}\n"
	wantRollback(t, l, c.Nodes[0], configMaps("x", "leftover")+typo, "k8s.KubeletSpecController", "ConfigMap default/leftover", "--manifests prune")
}

// The mirror answers "not found", which Talos does not retry. A dead name server would show nothing here, because Talos in a
// container keeps the resolv.conf that it was started with.
func mirrorWithoutImages(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	wantRollback(t, l, c.Nodes[1], "apiVersion: v1alpha1\nkind: RegistryMirrorConfig\nname: registry.k8s.io\nskipFallback: true\n"+
		"endpoints: [{url: 'http://10.40.0.1:5000/wrong', overridePath: true}]\n", "can no longer pull from registry.k8s.io")
}

func kubeletCertificateWithoutApprover(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	wantRollback(t, l, c.Nodes[1], "machine: {kubelet: {extraArgs: {rotate-server-certificates: 'true'}}}\n", "kubelet-csr")
}

func etcdWithoutSpace(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	raiseNoSpace(t, c.Nodes[0])
	wantOutput(t, l, "provision cluster health prod --timeout 5s", 1, "prod is unhealthy", "NOSPACE", "provision cluster defrag")
	enter(l, "sudo provision cluster defrag prod")
	create(t, l.Kubernetes(c.Kubeconfig), secrets, "{apiVersion: v1, kind: Secret, metadata: {name: after-defrag}}")
	enter(l, "until provision cluster health prod; do sleep 2; done")
}

// raiseNoSpace raises the alarm as a full member does, because a quota that can be filled would cost a reboot.
func raiseNoSpace(t *testing.T, n *taloslab.Node) {
	t.Helper()
	must := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	config, err := configloader.NewFromBytes(n.Config())
	must(err)
	// The CA signs its own certificate, which may also be that of a client.
	ca, roots := config.EtcdCAConfig().IssuingCA(), x509.NewCertPool()
	client, err := tls.X509KeyPair(ca.Crt, ca.Key)
	must(err)
	roots.AppendCertsFromPEM(ca.Crt)
	conn, err := grpc.NewClient(net.JoinHostPort(n.Address.String(), fmt.Sprint(constants.EtcdClientPort)), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(credentials.NewTLS(&tls.Config{Certificates: []tls.Certificate{client}, RootCAs: roots, MinVersion: tls.VersionTLS13})))
	must(err)
	defer func() { _ = conn.Close() }()
	etcd := etcdserverpb.NewMaintenanceClient(conn)
	status, err := etcd.Status(t.Context(), &etcdserverpb.StatusRequest{})
	must(err)
	_, err = etcd.Alarm(t.Context(), &etcdserverpb.AlarmRequest{
		Action: etcdserverpb.AlarmRequest_ACTIVATE, MemberID: status.GetHeader().GetMemberId(), Alarm: etcdserverpb.AlarmType_NOSPACE,
	})
	must(err)
}
