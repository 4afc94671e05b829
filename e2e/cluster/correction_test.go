package cluster_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// Without a kubelet there is no VIP, so the worker gets no certificate, and is silent during the second plan.
func TestARerunCorrectsTheKubernetesVersionOfANewCluster(t *testing.T) {
	slow(t)
	t.Parallel()
	commands := lab.ReadmeCommands(t, "../../README.md", false)
	taloslab.Run(t, 20*time.Minute, func(l *taloslab.Lab) {
		l.StartRack(2)
		for _, command := range commands {
			command = regexp.MustCompile(`--control-planes \S+`).ReplaceAllString(command, "--control-planes node-01")
			enter(l, command)
			fitToTheLab(l, command, taloslab.NewKubernetes+"3")
			if strings.HasPrefix(command, "provision cluster init") {
				break
			}
		}
		const install = "sudo provision install --cluster k8s-prod --yes"
		l.SetKeys("provision.yaml", "budgets: {installTimeout: 40s, readyTimeout: 40s}\n")
		wantOutput(t, l, install, 1)

		l.SetKeys("provision.yaml", "budgets: {installTimeout: 5m, readyTimeout: 5m}\n")
		l.SetKeys("nodes/k8s-prod/_defaults.yaml", "kubernetesVersion: "+taloslab.NewKubernetes+"\n")
		enter(l, install)
		enter(l, "provision cluster kubeconfig k8s-prod")
		l.AwaitReady(lab.Folder+"/k8s-prod.kubeconfig", 1, 1)
		enter(l, "provision config diff --cluster k8s-prod")
	})
}
