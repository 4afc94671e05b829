package cluster_test

import (
	"context"
	"fmt"
	"regexp"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/bmc/redfishtest"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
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

		followPrinted(t, l, "provision cluster health k8s-prod", `cp \S+ \S+`)
		followPrinted(t, l, "provision cluster health k8s-prod", `provision cluster restore k8s-prod.*`)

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

// followPrinted repeats a command until it prints a line like step, and then types that line.
func followPrinted(t *testing.T, l *taloslab.Lab, command, step string) {
	t.Helper()

	printed, line := regexp.MustCompile(`(?m)^ +(?:next: )?(`+step+`)$`), ""

	l.Await(10*time.Minute, func(context.Context) error {
		match := printed.FindStringSubmatch(l.Type("export TERM=dumb; "+command+"; true", commandTime, nil))
		if match == nil {
			return fmt.Errorf("%s prints no step like %s", command, step)
		}

		line = match[1]

		return nil
	})

	enter(l, line)
}
