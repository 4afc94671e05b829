package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	minio "github.com/minio/minio-go/v7"
	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/e2e/support/s3server"
)

const (
	secrets     = "/api/v1/namespaces/default/secrets" //nolint:gosec // a path
	restoreProd = "provision cluster restore prod --identity ../backup.key"
)

func TestOneCommandRestoresRealTalosFromAScheduledBackupInS3(t *testing.T) {
	slow(t)
	t.Parallel()
	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 3, Workers: 1}, backUpWorkloads, loseQuorum, restoreEtcd, rebootRestored)
}

func backUpWorkloads(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	client := l.Kubernetes(c.Kubeconfig)
	for path, object := range web {
		create(t, client, path, object)
	}
	create(t, client, secrets, "{apiVersion: v1, kind: Secret, metadata: {name: before}, stringData: {word: kept}}")
	awaitServing(l, client, 2)

	s3, recipient := l.StartS3(), shell(l, "age-keygen -o ../backup.key && age-keygen -y ../backup.key")
	l.WriteFile("provision.yaml", fmt.Sprintf("ipxeDir: /run/lab/ipxe\ndhcp: {mode: off}\nbackup: {recipients: [%s], s3: %s}\n", recipient, s3.Settings()))
	enter(l, serve+" && until provision cluster backup list prod | grep etcd-; do sleep 1; done")
	enter(l, "provision cluster backup verify prod --identity ../backup.key")
	if object := <-s3.Client.ListObjects(t.Context(), s3server.Bucket, minio.ListObjectsOptions{Prefix: "prod/etcd-"}); !strings.HasSuffix(object.Key, ".age") {
		t.Fatalf("the bucket has %+v", object)
	}
	create(t, client, secrets, "{apiVersion: v1, kind: Secret, metadata: {name: after}}")
}

// loseQuorum cuts the power of two control planes, and starts them with an empty /var.
func loseQuorum(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	enter(l, restoreProd+" --yes; test $? = 3")
	for i, m := range c.Rack.Machines()[:2] {
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}
		l.Await(time.Minute, func(context.Context) error { return c.Nodes[i].WipeEphemeral() })
	}
	for _, m := range c.Rack.Machines()[:2] {
		if err := m.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
			t.Fatal(err)
		}
	}
	enter(l, "for i in $(seq 20); do "+restoreProd+" --dry-run && exit; sleep 5; done; false")
}

func restoreEtcd(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	enter(l, "until provision status --cluster prod | grep -i etcd; do sleep 2; done")
	enter(l, restoreProd)
	hasOnlyWhatWasBackedUp(t, l, c)
}

func rebootRestored(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	boots := c.Nodes[2].Boots()
	enter(l, "provision reboot --cluster prod && provision resume --cluster prod && provision cluster backup take prod")
	enter(l, "provision status --cluster prod; provision history; ! sudo grep -r AGE-SECRET-KEY . /var/lib/provision")
	if c.Nodes[2].Boots() != boots+1 {
		t.Error("the control planes have not rebooted")
	}
	hasOnlyWhatWasBackedUp(t, l, c)
}

func hasOnlyWhatWasBackedUp(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	l.AwaitReady(c.Kubeconfig, c.ControlPlanes, c.Workers)
	client := l.Kubernetes(c.Kubeconfig)
	var list corev1.SecretList
	if err := client.Get().AbsPath(secrets).Do(t.Context()).Into(&list); err != nil || len(list.Items) != 1 || string(list.Items[0].Data["word"]) != "kept" {
		t.Fatalf("want only the Secret from before the backup, got %d (%v)", len(list.Items), err)
	}
	if err := client.Get().AbsPath("/apis/apps/v1/namespaces/default/deployments/web").Do(t.Context()).Error(); err != nil {
		t.Fatal(err)
	}
	awaitServing(l, client, 2)
	for _, n := range c.Nodes[:c.ControlPlanes] {
		if members := c.Type(fmt.Sprintf("talosctl -e %s -n %[1]s etcd members", n.Address), time.Minute); strings.Count(members, ":2380") != c.ControlPlanes {
			t.Errorf("%s does not see all members of etcd", n.Name)
		}
	}
}

func TestI24TheDiagnosisOfRealTalosAdvisesARestoreBeforeAnInterruptedRollout(t *testing.T) {
	slow(t)
	t.Parallel()

	runSteps(t, taloslab.Spec{Name: "prod", ControlPlanes: 1}, func(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
		t.Helper()

		recipient := shell(l, "age-keygen -o ../backup.key && age-keygen -y ../backup.key")
		l.WriteFile("provision.yaml", "state: /run/lab/home/state\nipxeDir: /run/lab/ipxe\ndhcp: {mode: off}\nbackup: {recipients: ["+recipient+"]}\n")
		enter(l, "provision cluster backup take prod")

		l.WriteFile("configs/prod/all/50-sysctl.yaml", "{apiVersion: v1alpha1, kind: SysctlConfig, params: {net.core.somaxconn: '8192'}}\n")
		enter(l, "provision config apply --cluster prod --yes >apply.log 2>&1 & "+
			"until grep -q Verifying apply.log; do kill -0 $! || exit 1; sleep 0.2; done; kill -9 $!; wait $!; test $? = 137")

		m := c.Rack.Machines()[0]
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}

		l.Await(time.Minute, func(context.Context) error { return c.Nodes[0].WipeEphemeral() })

		if err := m.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
			t.Fatal(err)
		}

		enter(l, "until provision cluster health prod | grep 'provision cluster restore prod --identity FILE'; do sleep 2; done")
		enter(l, restoreProd)
		enter(l, "provision resume --cluster prod && until provision cluster health prod; do sleep 2; done")
	})
}
