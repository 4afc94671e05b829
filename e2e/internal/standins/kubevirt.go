package standins

import (
	"context"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/talos-provision/provision/e2e/support/kubeapps"
)

// VMNamespace has the VMs.
const VMNamespace = "vms"

// migrationsOfNode is the default of parallelOutboundMigrationsPerNode (pkg/virt-config/virt-config.go).
const migrationsOfNode = 2

// Strategy is an evictionStrategy. Without one, a VM is shut down.
type Strategy string

// The strategies that move a VM.
const (
	LiveMigrate           Strategy = "LiveMigrate"
	LiveMigrateIfPossible Strategy = "LiveMigrateIfPossible"
)

// VM is a VirtualMachine.
type VM struct {
	Name string
	// Node is where it runs first. Afterwards the scheduler decides.
	Node     string
	Strategy Strategy
	// CannotMigrate means that it has a ReadWriteOnce disk.
	CannotMigrate, HasHotplugDisk, Stopped bool
}

// KubeVirt follows pkg/virt-controller of github.com/kubevirt/kubevirt.
type KubeVirt struct {
	cluster   *Cluster
	migration time.Duration
	state     kubevirtState
}

type kubevirtState struct {
	WebhookURL, WebhookCA string
	VMs                   []*virtualMachine
}

type virtualMachine struct {
	VM
	// Launcher is nil while the VM has no instance, and Target unless it migrates.
	Launcher, Target *launcher
	// Sources are the completed launchers of earlier migrations.
	Sources      []*launcher
	IsEvacuating bool

	shutdowns      int
	restart, moved time.Time
}

type launcher struct {
	Name, Suffix string
	// FirstNode is set if the scheduler has no say.
	FirstNode string
	// Node is set once it runs.
	Node string
}

// StartKubeVirt returns when the VMs run. Each migration takes the given time.
func (c *Cluster) StartKubeVirt(t testing.TB, migration time.Duration, vms ...VM) *KubeVirt {
	t.Helper()
	k := &KubeVirt{cluster: c, migration: migration}
	running := 0
	for _, vm := range vms {
		machine := &virtualMachine{VM: vm}
		if !vm.Stopped {
			machine.Launcher = machine.newLauncher(vm.Node)
			running++
		}
		k.state.VMs = append(k.state.VMs, machine)
	}

	webhook := httptest.NewTLSServer(http.HandlerFunc(k.serveEviction))
	t.Cleanup(webhook.Close)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: webhook.Certificate().Raw})
	k.state.WebhookURL, k.state.WebhookCA = webhook.URL, base64.StdEncoding.EncodeToString(authority)

	c.Apps.Set(VMNamespace, k.behave)
	c.run(t, &operator{namespace: VMNamespace, manifest: loadManifest(t, "kubevirt.yaml"), state: &k.state, step: k.step, leavesPods: true})
	c.await(t, "the VMs", func(view) bool { return k.countRunning() == running })

	return k
}

// Running returns how many VMs run.
func (k *KubeVirt) Running() int { return read(k.cluster, k.countRunning) }

func (k *KubeVirt) countRunning() (count int) {
	for _, vm := range k.state.VMs {
		if vm.Launcher != nil && vm.Launcher.Node != "" {
			count++
		}
	}

	return count
}

// ShutDown returns the VMs that have ever stopped running.
func (k *KubeVirt) ShutDown() (names []string) {
	k.cluster.change(func() {
		for _, vm := range k.state.VMs {
			if vm.shutdowns > 0 {
				names = append(names, vm.Name)
			}
		}
	})

	return names
}

// behave completes the launcher that a VM has left.
func (k *KubeVirt) behave(pod *corev1.Pod, _ int) kubeapps.State {
	isSource := func() bool {
		vm := k.findVM(pod.Annotations["kubevirt.io/domain"])
		return vm != nil && slices.ContainsFunc(vm.Sources, func(source *launcher) bool { return source.Name == pod.Name })
	}
	if read(k.cluster, isSource) {
		return kubeapps.Completed
	}

	return kubeapps.Ready
}

func (k *KubeVirt) findVM(name string) *virtualMachine {
	if i := slices.IndexFunc(k.state.VMs, func(vm *virtualMachine) bool { return vm.Name == name }); i >= 0 {
		return k.state.VMs[i]
	}

	return nil
}

func (k *KubeVirt) step(_ context.Context, v view) {
	for _, vm := range k.state.VMs {
		vm.followLauncher(v)
		if vm.IsEvacuating {
			k.migrate(v, vm)
		}
	}
}

// followLauncher is runStrategy Always: an instance whose pod has ended is deleted, and after a backoff there is a new one.
func (vm *virtualMachine) followLauncher(v view) {
	if vm.Launcher == nil {
		if !vm.Stopped && v.now.After(vm.restart) {
			vm.Launcher = vm.newLauncher("")
		}
		return
	}

	pod := v.findPod(VMNamespace, vm.Launcher.Name)
	hasRun := vm.Launcher.Node != ""

	switch {
	case v.isServing(pod):
		vm.Launcher.Node = pod.Spec.NodeName
	case hasRun || hasFailed(pod):
		vm.shutdowns++
		vm.Launcher, vm.Target, vm.Sources, vm.IsEvacuating = nil, nil, nil, false
		vm.restart = v.now.Add(time.Second)
	}
}

// migrate follows watch/drain/evacuation/evacuation.go.
func (k *KubeVirt) migrate(v view, vm *virtualMachine) {
	if vm.Target == nil {
		if k.countMigrations(vm.Launcher.Node) < migrationsOfNode {
			vm.Target = vm.newLauncher("")
		}
		return
	}

	switch pod := v.findPod(VMNamespace, vm.Target.Name); {
	case !v.isServing(pod):
	case vm.Target.Node == "":
		vm.Target.Node, vm.moved = pod.Spec.NodeName, v.now.Add(k.migration)
	case v.now.After(vm.moved):
		vm.Sources = append(vm.Sources, vm.Launcher)
		vm.Launcher, vm.Target, vm.IsEvacuating = vm.Target, nil, false
	}
}

func (k *KubeVirt) countMigrations(from string) (count int) {
	for _, vm := range k.state.VMs {
		if vm.Target != nil && vm.Launcher.Node == from {
			count++
		}
	}

	return count
}

func (vm *virtualMachine) newLauncher(node string) *launcher {
	suffix := rand.String(5)

	return &launcher{Name: fmt.Sprintf("virt-launcher-%s-%s", vm.Name, suffix), Suffix: suffix, FirstNode: node}
}

// Pods returns all launchers of the instance.
func (vm *virtualMachine) Pods() []*launcher { return slices.Concat(vm.Sources, vm.ActivePods()) }

// ActivePods returns those that have not completed.
func (vm *virtualMachine) ActivePods() []*launcher {
	if vm.Target == nil {
		return []*launcher{vm.Launcher}
	}

	return []*launcher{vm.Launcher, vm.Target}
}
