package cluster_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

const (
	installProd = "sudo provision install --cluster k8s-prod --yes"
	// installContinues is the step that the condition has for an installation that has failed.
	installContinues = "`sudo provision install --cluster k8s-prod` continues"
)

// prepareRack follows the README until a control plane and a worker wait for their configs.
func prepareRack(l *taloslab.Lab, readme []string, kubernetesVersion string) {
	l.StartRack(2)
	for _, command := range readme {
		command = regexp.MustCompile(`--control-planes \S+`).ReplaceAllString(command, "--control-planes node-01")
		enter(l, command)
		fitToTheLab(l, command, kubernetesVersion)
		if strings.HasPrefix(command, "provision cluster init") {
			return
		}
	}
}

func wantRerunToReachReady(l *taloslab.Lab) {
	l.SetKeys("provision.yaml", "budgets: {installTimeout: 5m, readyTimeout: 5m}\n")
	enter(l, installProd)
	enter(l, "provision cluster kubeconfig k8s-prod")
	l.AwaitReady(lab.Folder+"/k8s-prod.kubeconfig", 1, 1)
	enter(l, "provision config diff --cluster k8s-prod")
}

// Without a kubelet there is no VIP, so the worker gets no certificate, and is silent during the second plan.
func TestARerunCorrectsTheKubernetesVersionOfANewCluster(t *testing.T) {
	slow(t)
	t.Parallel()
	readme := lab.ReadmeCommands(t, "../../README.md", false)
	taloslab.Run(t, 20*time.Minute, func(l *taloslab.Lab) {
		prepareRack(l, readme, taloslab.NewKubernetes+"3")
		l.SetKeys("provision.yaml", "budgets: {installTimeout: 40s, readyTimeout: 40s}\n")
		wantOutput(t, l, installProd, 1, "kubernetesVersion")

		l.SetKeys("nodes/k8s-prod/_defaults.yaml", "kubernetesVersion: "+taloslab.NewKubernetes+"\n")
		wantOutput(t, l, "sudo provision plan", 0, installContinues)
		wantRerunToReachReady(l)
	})
}

func TestARerunCorrectsTheFlagThatANewAPIServerRejects(t *testing.T) {
	slow(t)
	t.Parallel()
	const (
		file  = "configs/k8s-prod/controlplane/90-events.yaml"
		patch = "apiVersion: v1alpha1\nkind: KubeAPIServerConfig\nextraArgs:\n  "
	)
	readme := lab.ReadmeCommands(t, "../../README.md", false)
	taloslab.Run(t, 20*time.Minute, func(l *taloslab.Lab) {
		prepareRack(l, readme, taloslab.NewKubernetes)
		l.WriteFile(file, patch+"event-tll: 2h\n")
		l.SetKeys("provision.yaml", "budgets: {installTimeout: 40s, readyTimeout: 90s}\n")
		const export = "export TALOSCONFIG=configs/k8s-prod/talosconfig"
		wantOutput(t, l, installProd, 1, "unknown flag", export, "talosctl logs controller-runtime --nodes 10.40.0.11")
		enter(l, export+" && talosctl logs controller-runtime --nodes 10.40.0.11")

		l.WriteFile(file, patch+"event-ttl: 2h\n")
		wantOutput(t, l, "sudo provision plan", 0, installContinues)
		wantRerunToReachReady(l)
	})
}

func TestARerunCorrectsTheMirrorOfANewCluster(t *testing.T) {
	slow(t)
	t.Parallel()

	const file = "configs/k8s-prod/all/lab.yaml"

	readme := lab.ReadmeCommands(t, "../../README.md", false)
	taloslab.Run(t, 20*time.Minute, func(l *taloslab.Lab) {
		prepareRack(l, readme, taloslab.NewKubernetes)
		enter(l, "sed -i s/:5000/:5009/ "+file)
		l.SetKeys("provision.yaml", "budgets: {installTimeout: 40s, readyTimeout: 40s}\n")
		wantOutput(t, l, installProd, 1, "ghcr.io/siderolabs/kubelet", "connection refused")

		enter(l, "sed -i s/:5009/:5000/ "+file)
		wantRerunToReachReady(l)
	})
}
