package cluster_test

import (
	"context"
	"errors"
	"regexp"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/e2e/support/clitest"
)

func TestI31TheReadmesClusterOfRealTalosSurvivesTheLossOfEtcdAndOfItsIgnoredFiles(t *testing.T) {
	slow(t)
	t.Parallel()

	commands := lab.ReadmeCommands(t, "../../README.md", false)

	const kubeconfig = lab.Folder + "/k8s-prod.kubeconfig"

	taloslab.Run(t, 60*time.Minute, func(l *taloslab.Lab) {
		rack := l.StartRack(4)

		for _, command := range commands {
			enter(l, command)
			fitToTheLab(l, command, taloslab.OldKubernetes)
		}

		create(t, l.Kubernetes(kubeconfig), secrets, "{apiVersion: v1, kind: Secret, metadata: {name: before}, stringData: {word: kept}}")

		l.SetKeys("nodes/k8s-prod/_defaults.yaml", "kubernetesVersion: "+taloslab.NewKubernetes+"\n")
		enter(l, "provision upgrade --cluster k8s-prod --kubernetes inventory")

		enter(l, "git init -q && git add -A && git -c user.name=Ada -c user.email=ada@example.com commit -qm 'Create k8s-prod' && git clean -xdf")
		loseEtcd(t, l, rack)

		for _, line := range clitest.FindPrintedSteps(readHealth(l), "cp") {
			enter(l, line)
		}

		enter(l, awaitAdvisedRestore(l))

		enter(l, "provision cluster kubeconfig k8s-prod")
		l.AwaitReady(kubeconfig, 3, 1)

		var secret corev1.Secret
		if err := l.Kubernetes(kubeconfig).Get().AbsPath(secrets, "before").Do(t.Context()).Into(&secret); err != nil || string(secret.Data["word"]) != "kept" {
			t.Errorf("the Secret from before the upgrade is not back: %v", err)
		}

		enter(l, "provision resume --cluster k8s-prod && until provision cluster health k8s-prod; do sleep 5; done")
	})
}

// loseEtcd starts all control planes again with an empty /var.
func loseEtcd(t *testing.T, l *taloslab.Lab, rack *taloslab.Rack) {
	t.Helper()

	for i, m := range rack.Machines()[:3] {
		if err := m.PowerOff(t.Context()); err != nil {
			t.Fatal(err)
		}

		l.Await(time.Minute, func(context.Context) error { return rack.Nodes[i].WipeEphemeral() })
	}

	for _, m := range rack.Machines()[:3] {
		if err := m.PowerOn(t.Context(), redfishtest.Boot{}); err != nil {
			t.Fatal(err)
		}
	}
}

func readHealth(l *taloslab.Lab) string {
	return l.Type("export TERM=dumb; provision cluster health k8s-prod; true", commandTime, nil)
}

var advisedRestore = regexp.MustCompile(`next: (provision cluster restore .*)`)

// awaitAdvisedRestore returns the printed command. The nodes have to start before the diagnosis can know that their data is gone.
func awaitAdvisedRestore(l *taloslab.Lab) (line string) {
	l.Await(10*time.Minute, func(context.Context) error {
		match := advisedRestore.FindStringSubmatch(readHealth(l))
		if match == nil {
			return errors.New("the next step is no restore")
		}

		line = match[1]

		return nil
	})

	return line
}
