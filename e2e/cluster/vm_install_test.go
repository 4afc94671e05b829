package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

const userVolume = `apiVersion: v1alpha1
kind: UserVolumeConfig
name: data
provisioning:
  diskSelector:
    match: disk.dev_path == "/dev/vdb"
  minSize: 1GiB
  maxSize: 1GiB
`

// writer leaves a file in the user volume and one on EPHEMERAL. Only kube-system may mount a host path.
const writer = `
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  nodeName: ` + vmName + `
  restartPolicy: Never
  automountServiceAccountToken: false
  volumes: [{name: data, hostPath: {path: /var/mnt/data}}, {name: log, hostPath: {path: /var/log}}]
  containers:
  - name: writer
    image: "` + taloslab.WorkloadImage + `"
    command: [sh, -c, 'echo kept >/data/marker; echo kept >/log/marker; busybox sync; echo >/log/written']
    volumeMounts: [{name: data, mountPath: /data}, {name: log, mountPath: /log}]
`

// followReadme calls inMaintenance between the first installation and the cluster's config.
func (s *vmSite) followReadme(inMaintenance func()) {
	s.enterReadme(s.readme, inMaintenance)
	s.expect(s.ready(s.lab.Talos, s.lab.Talos))
}

func (s *vmSite) enterReadme(commands []string, inMaintenance func()) {
	configured := false
	controlPlane := "node-01"
	if s.isControlPlane {
		controlPlane, s.address = vmName, "10.40.0.11"
	}
	for _, command := range commands {
		command = regexp.MustCompile(`--control-planes \S+`).ReplaceAllString(command, "--control-planes "+controlPlane)
		if configured {
			// The run from powered off to Ready is typed in its short form, so that both forms are covered.
			command = strings.Replace(command, "provision install ", "provision ", 1)
		}
		if strings.HasPrefix(command, "provision cluster init") {
			configured = true
			inMaintenance()
		}
		s.enter(command)
		s.fitInventory(command)
	}
}

// bootWithAddress follows the README until the inventory has addresses, and then boots both machines into maintenance mode.
func (s *vmSite) bootWithAddress() {
	configs := slices.IndexFunc(s.readme, func(command string) bool { return strings.HasPrefix(command, "provision cluster init") })
	s.enterReadme(s.readme[:configs+1], func() {})
	s.enter("sudo provision install --cluster k8s-prod --yes --until maintenance")
}

func (s *vmSite) install() {
	s.followReadme(func() {})
	s.expectBoots(0, "Pxe", "Pxe", "")
	if got := s.talosctl("read /sys/devices/system/cpu/online"); got != "0-1" {
		s.Errorf("the CPUs %q are online, want 0-1", got)
	}

	create(s.T, s.kubernetes(), "/apis/apps/v1/namespaces/default/deployments", onlyPod)
	s.writeMarkers()
	s.enter("provision config diff --cluster k8s-prod")
}

func (s *vmSite) writeMarkers() {
	create(s.T, s.kubernetes(), "/api/v1/namespaces/kube-system/pods", writer)
	s.enter("until " + s.talosctlLine("read /var/log/written") + " 2>/dev/null; do sleep 3; done")
	if err := s.kubernetes().Delete().Namespace("kube-system").Resource("pods").Name("writer").Param("gracePeriodSeconds", "0").Do(s.Context()).Error(); err != nil {
		s.Fatal(err)
	}
}

// fitInventory makes the edits after a command that real servers do not need.
func (s *vmSite) fitInventory(command string) {
	switch l := s.lab; {
	case strings.HasPrefix(command, "provision init"):
		if l.Talos != taloslab.TalosVersion {
			l.SetKeys("nodes/k8s-prod/_defaults.yaml", "talosVersion: "+l.Talos+"\n")
		}
		l.SetKeys("nodes/_defaults.yaml", "kernelArgs: "+taloslab.KernelArgs+"\n")
		l.SetKeys("provision.yaml", "budgets: {minRebootInterval: 1s}\n")
	case strings.HasPrefix(command, "provision inventory discover") && s.isControlPlane:
		s.enter("rm nodes/k8s-prod/node-01.yaml")
	case strings.HasPrefix(command, "provision cluster init"):
		l.SetKeys("nodes/k8s-prod/_defaults.yaml", "kubernetesVersion: "+taloslab.NewKubernetes+"\n")
		patches := l.Patches(l.Contract())
		if s.isControlPlane {
			l.SetKeys("nodes/k8s-prod/_defaults.yaml", "legacySections: [cluster.apiServer, cluster.controllerManager, cluster.scheduler]\n")
			l.WriteFile("configs/k8s-prod/controlplane/lab-vm.yaml", taloslab.VMControlPlanePatch)
		} else {
			l.SetKeys("nodes/k8s-prod/node-01.yaml", "interface: "+taloslab.NIC+"\n")
			l.WriteFile("configs/k8s-prod/node/node-01/lab.yaml", patches.Container)
		}
		l.WriteFile("configs/k8s-prod/controlplane/lab.yaml", patches.ControlPlane)
		l.WriteFile("configs/k8s-prod/controlplane/lab-cni.yaml", patches.CNI)
		l.WriteFile("configs/k8s-prod/node/"+vmName+"/lab.yaml", patches.VM)
		l.WriteFile("configs/k8s-prod/node/"+vmName+"/volume.yaml", userVolume)
		for name, text := range s.patches {
			l.WriteFile("configs/k8s-prod/"+name, text)
		}
		if s.editConfig != nil {
			s.useCompleteConfig()
		}
		// Then one run goes the whole way, from powered off to Ready.
		if err := s.vm.PowerOff(s.Context()); err != nil {
			s.Fatal(err)
		}
	}
}

func (s *vmSite) useCompleteConfig() {
	const file = "configs/k8s-prod/" + vmName + ".yaml"

	s.enter("provision config render " + vmName + " --cluster k8s-prod --out " + file)

	generated, err := os.ReadFile(filepath.Join(lab.Folder, file))
	if err != nil {
		s.Fatal(err)
	}

	s.lab.WriteFile(file, s.editConfig(string(generated)))
	s.lab.SetKeys(vmFile, "machineConfig: ../../"+file+"\nconfigPatches: []\n")
}

// expectData checks that the user volume has its file, and whether EPHEMERAL has.
func (s *vmSite) expectData(onEphemeral bool) {
	s.Helper()
	if got := s.talosctl("read /var/mnt/data/marker"); got != "kept" {
		s.Errorf("the file in the user volume has %q", got)
	}
	if got := strings.Contains(s.talosctl("list /var/log"), "marker"); got != onEphemeral {
		s.Errorf("EPHEMERAL has its file: %t, want %t", got, onEphemeral)
	}
}

// resetToMaintenance follows docs/nodes.md.
func (s *vmSite) resetToMaintenance() {
	powerOns := s.vm.BMC.PowerOns()
	s.enter("sudo provision remove " + vmName + " --cluster k8s-prod --to-maintenance --accept-dhcp")
	s.enter("provision release " + vmName + " --cluster k8s-prod")
	s.enter("sudo provision install " + vmName + " --cluster k8s-prod")
	s.expect(s.ready(taloslab.TalosVersion, taloslab.PreviousTalos, taloslab.TalosVersion))
	s.expectData(false)
	if s.vm.BMC.PowerOns() != powerOns {
		s.Error("the VM was power cycled")
	}
}

// reinstallOnBond follows docs/nodes.md, after an edit of the node's network and version.
func (s *vmSite) reinstallOnBond() {
	pod, boots := awaitServing(s.lab, s.kubernetes(), 1), len(s.vm.Boots())
	s.address = "10.40.41.12"
	s.lab.SetKeys(vmFile, fmt.Sprintf("talosVersion: %s\nip: %s/24\ngateway: %s\nvlan: %d\nbond: {mode: active-backup, members: [%q, %q]}\n",
		taloslab.PreviousTalos, s.address, taloslab.VLANGateway, taloslab.VLAN, taloslab.FirstMAC, taloslab.SecondMAC))
	s.enter("provision plan --cluster k8s-prod --node " + vmName + " --reinstall " + vmName)
	s.enter("sudo provision install --cluster k8s-prod --node " + vmName + " --reinstall " + vmName)
	s.expect(s.ready(taloslab.PreviousTalos, taloslab.PreviousTalos))
	s.expectBoots(boots, "Pxe", "Pxe", "")
	s.expectData(false)
	s.expectEvicted(pod)

	s.expectBond(fmt.Sprintf("bond0.%d", taloslab.VLAN), s.address+"/24")
	s.writeMarkers()
}

// expectEvicted waits for a pod with another name. A kubelet starts a pod that was not evicted again, under its old one.
func (s *vmSite) expectEvicted(before []string) {
	s.Helper()
	if after := awaitServing(s.lab, s.kubernetes(), 1); after[0] == before[0] {
		s.Errorf("the pod %s was not evicted", before[0])
	}
}
