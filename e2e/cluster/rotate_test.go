package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

const rotateProd = "provision cluster rotate prod --yes"

func TestARotationOnRealTalosSurvivesAKillInEachPassAndLocksOldCredentialsOut(t *testing.T) {
	slow(t)
	t.Parallel()
	taloslab.Run(t, 110*time.Minute, func(l *taloslab.Lab) {
		c := l.StartCluster(taloslab.Spec{Name: "prod", ControlPlanes: 3, Workers: 1})
		adopt(l, c)
		for _, step := range []step{prepareRotation, rotateWithKills, refuseOldCredentials, diffInAFreshClone, rebootRotated, loseQuorum, restoreOldSnapshot, joinNewWorker} {
			if step(t, l, c); t.Failed() {
				return
			}
		}
	})
}

func prepareRotation(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	client := l.Kubernetes(c.Kubeconfig)
	for path, object := range web {
		create(t, client, path, strings.Replace(object, "automountServiceAccountToken: false", "terminationGracePeriodSeconds: 1", 1))
	}
	create(t, client, secrets, "{apiVersion: v1, kind: Secret, metadata: {name: before}, stringData: {word: kept}}")
	awaitServing(l, client, 2)
	recipient := shell(l, "age-keygen -o ../backup.key && age-keygen -y ../backup.key")
	l.WriteFile("provision.yaml", fmt.Sprintf("state: /run/lab/home/state\nipxeDir: /run/lab/ipxe\ndhcp: {mode: off}\nupgrade: {poll: 2s}\nbudgets: {minRebootInterval: 1s}\nbackup: {recipients: [%s], folder: /run/lab/home/backups}\n", recipient))
	enter(l, "provision cluster backup take prod && provision cluster backup list prod | grep -o 'etcd-[^ ]*' > old-snapshot")
	create(t, client, secrets, "{apiVersion: v1, kind: Secret, metadata: {name: after}}")
	enter(l, "cp prod/talosconfig old-talosconfig && cp prod/kubeconfig old-kubeconfig && provision cluster rotate prod --dry-run")
}

// killRotation runs the rotation until its log has a text after another, and then kills it.
const killRotation = rotateProd + ` >>rotate.log 2>&1 & pid=$!
until awk 'index($0, "%s") {after=1} after && index($0, "%s") {found=1} END {exit !found}' rotate.log; do
	kill -0 $pid || { tail -40 rotate.log; exit 1; }
	sleep 0.5
done
kill -9 $pid; wait $pid; tail -20 rotate.log`

func rotateWithKills(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	const passTime = 40 * time.Minute
	for _, at := range [][2]string{{"pass 1 of 3 (accept) of the rotation", "Rebooting"}, {"pass 2 of 3 (use) of the rotation", "checking that it stays healthy"}, {"pass 3 of 3 (drop) of the rotation", "unless the change is confirmed"}} {
		l.Type("export TERM=dumb; "+fmt.Sprintf(killRotation, at[0], at[1]), passTime, lab.NewUser(""))
	}
	l.Type("export TERM=dumb; set -o pipefail; "+rotateProd+" 2>&1 | tee -a rotate.log", passTime, lab.NewUser(""))
	enter(l, "! grep -r -a -e 'PRIVATE KEY' -e UFJJVkFURSBLRV rotate.log ~/state && provision history")
	enter(l, "provision cluster kubeconfig prod --force --out "+c.Kubeconfig+" && provision cluster health prod")
	for _, n := range c.Nodes {
		if n.Boots() != 2 {
			t.Errorf("%s has booted %d times, want once more for the trustd token", n.Name, n.Boots())
		}
	}
}

func refuseOldCredentials(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	// The old clients get the new CAs, so that it is the server that refuses them.
	enter(l, "talosctl gen config prod https://"+c.Endpoint.String()+":6443 --with-secrets configs/prod/secrets.yaml --output-types talosconfig --force --output "+c.Talosconfig+" && "+
		`sed -i "s|^\( *\)ca: .*|\1$(grep -o 'ca: .*' `+c.Talosconfig+`)|" old-talosconfig && `+
		`sed -i "s|certificate-authority-data: .*|$(grep -o 'certificate-authority-data: .*' `+c.Kubeconfig+`)|" old-kubeconfig`)
	for _, n := range c.Nodes {
		call := fmt.Sprintf("talosctl -e %s -n %[1]s get hostname --talosconfig ", n.Address)
		enter(l, call+c.Talosconfig+" && ! "+call+"old-talosconfig")
	}
	var list corev1.SecretList
	if err := l.Kubernetes(lab.Folder + "/old-kubeconfig").Get().AbsPath(secrets).Do(t.Context()).Into(&list); !apierrors.IsUnauthorized(err) {
		t.Errorf("the old kubeconfig gets %v, want Unauthorized", err)
	}
	wantOneBootstrapToken(t, l, c)
	awaitServing(l, l.Kubernetes(c.Kubeconfig), 2)
}

func wantOneBootstrapToken(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	var list corev1.SecretList
	err := l.Kubernetes(c.Kubeconfig).Get().Namespace("kube-system").Resource("secrets").Param("fieldSelector", "type="+string(corev1.SecretTypeBootstrapToken)).Do(t.Context()).Into(&list)
	if err != nil || len(list.Items) != 1 || !strings.Contains(string(c.Nodes[0].Config()), string(list.Items[0].Data["token-id"])+".") {
		t.Errorf("want only the Secret of the nodes' bootstrap token, got %d (%v)", len(list.Items), err)
	}
}

func diffInAFreshClone(_ *testing.T, l *taloslab.Lab, _ *taloslab.Cluster) {
	enter(l, "git init -q . && git add -f nodes configs provision.yaml && git -c user.name=ada -c user.email=ada@example.com commit -qm rotated && "+
		"git clone -q . ../clone && cd ../clone && provision config diff --cluster prod --state ../other-state")
}

func rebootRotated(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	enter(l, "provision reboot --cluster prod --no-snapshot")
	l.AwaitReady(c.Kubeconfig, c.ControlPlanes, c.Workers)
	for _, n := range c.Nodes {
		if n.Boots() != 3 {
			t.Errorf("%s has booted %d times, want 3", n.Name, n.Boots())
		}
	}
}

func restoreOldSnapshot(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	began := time.Now()
	enter(l, restoreProd+" --snapshot $(cat old-snapshot)")
	hasOnlyWhatWasBackedUp(t, l, c)
	var pods corev1.PodList
	err := l.Kubernetes(c.Kubeconfig).Get().Resource("pods").Param("labelSelector", "!component").Do(t.Context()).Into(&pods)
	if err != nil || len(pods.Items) < len(c.Nodes) {
		t.Fatalf("want a kube-proxy on each node, got %d pods (%v)", len(pods.Items), err)
	}
	for _, pod := range pods.Items {
		if pod.CreationTimestamp.Time.Before(began) && pod.DeletionTimestamp == nil || pod.Namespace == "kube-system" && pod.DeletionTimestamp != nil {
			t.Errorf("%s on %s is still the pod of the snapshot", pod.Name, pod.Spec.NodeName)
		}
	}
	wantOneBootstrapToken(t, l, c)
}

// joinNewWorker wipes the worker, so that it needs both tokens and both CAs to come back.
func joinNewWorker(t *testing.T, l *taloslab.Lab, c *taloslab.Cluster) {
	t.Helper()
	worker := c.Nodes[c.ControlPlanes]
	old := nodesOf(t, l, c)[worker.Name].UID
	enter(l, "provision config render "+worker.Name+" --cluster prod --out worker.yaml && provision remove "+worker.Name+" --cluster prod")
	machine := c.Rack.Machines()[c.ControlPlanes]
	l.Await(taloslab.StartTimeout, func(context.Context) error {
		if machine.Disk.State().Device != "" {
			return fmt.Errorf("%s is not wiped", worker.Name)
		}
		return nil
	})
	if err := machine.PowerOff(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.BootImage(machine)
	enter(l, "until talosctl apply-config --insecure -n "+worker.Address.String()+" -f worker.yaml; do sleep 2; done")
	l.Await(taloslab.StartTimeout, func(context.Context) error {
		if node := nodesOf(t, l, c)[worker.Name]; node.UID == old || !taloslab.NodeReady(node) {
			return fmt.Errorf("%s has not joined", worker.Name)
		}
		return nil
	})
	enter(l, fmt.Sprintf("talosctl -e %s -n %[1]s get hostname --talosconfig %s", worker.Address, c.Talosconfig))
}
