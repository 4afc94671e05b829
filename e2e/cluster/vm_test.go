package cluster_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
	"github.com/talos-provision/provision/internal/clock"
)

// A boot under TCG takes minutes, so one machine goes through all steps, each from where the last has left it.
func TestAVirtualMachineIsInstalledUpgradedAndWiped(t *testing.T) {
	runVM(t, taloslab.VMSpec{Talos: taloslab.PreviousTalos}, func(s *vmSite) {
		s.runSteps(
			vmStep{"the README takes it from powered off to Ready", (*vmSite).install},
			vmStep{"a broken version is rolled back, although the upgrade was killed during the installation", (*vmSite).killBrokenUpgrade},
			vmStep{"an upgrade to the next release drains it and keeps the previous version", (*vmSite).upgrade},
			vmStep{"a reset to maintenance mode keeps the user volume", (*vmSite).resetToMaintenance},
			vmStep{"a reinstallation keeps the user volume, and moves it to a bond with a VLAN", (*vmSite).reinstallOnBond},
			vmStep{"an upgrade by PXE keeps its data", (*vmSite).upgradeByPXE},
			vmStep{"it keeps the contract of the emulator", (*vmSite).runContract},
		)
	})
}

// runVM runs a test in a new user's folder. All machines get the spec's version of Talos, with its version contract.
func runVM(t *testing.T, spec taloslab.VMSpec, test func(*vmSite)) {
	t.Helper()
	if os.Getenv("CLUSTER") != "vm" {
		t.Skip("left to `make e2e-vm`: the test runs real Talos in QEMU for many minutes")
	}
	readme := lab.ReadmeCommands(t, "../../README.md", false)
	taloslab.RunVM(t, spec, 110*time.Minute, func(l *taloslab.Lab, vm *taloslab.VM) {
		test(&vmSite{T: t, lab: l, vm: vm, readme: readme, address: "10.40.0.12"})
	})
}

type vmStep struct {
	name string
	run  func(*vmSite)
}

func (s *vmSite) runSteps(steps ...vmStep) {
	s.Helper()
	for i, step := range steps {
		start := time.Now()
		if i > 0 {
			s.awaitSettled()
		}
		step.run(s)
		if s.Failed() {
			s.Fatalf("failed: %s", step.name)
		}
		s.Logf("passed in %s: %s", time.Since(start).Round(time.Second), step.name)
	}
}

// Beside one container, which is the control plane, the VM is the only worker and has this name.
const (
	vmName      = "node-02"
	vmFile      = "nodes/k8s-prod/" + vmName + ".yaml"
	talosconfig = "configs/k8s-prod/talosconfig"
)

// vmSite is the user's folder with a cluster of one container and the VM.
type vmSite struct {
	*testing.T
	lab    *taloslab.Lab
	vm     *taloslab.VM
	readme []string
	// address is where the VM answers now.
	address string
	// isControlPlane means that the VM is the cluster's only node.
	isControlPlane bool
	// patches are further config patches for the installation, by their paths in the folder of the cluster.
	patches map[string]string
	// editConfig, if set, turns the VM's generated machine config into the complete one that it is installed with.
	editConfig func(string) string
}

func (s *vmSite) enter(line string) { enter(s.lab, line) }

func (s *vmSite) talosctlLine(args string) string {
	return fmt.Sprintf("talosctl --talosconfig %s -e %s -n %[2]s %s", talosconfig, s.address, args)
}

// talosctl returns what a command for the VM prints, without the warning about its older version.
func (s *vmSite) talosctl(args string) string {
	s.Helper()
	return strings.TrimSpace(s.lab.Type(s.talosctlLine(args)+" 2>/dev/null", time.Minute, lab.NewUser("")))
}

func (s *vmSite) kubernetes() *rest.RESTClient {
	return s.lab.Kubernetes(lab.Folder + "/k8s-prod.kubeconfig")
}

// awaitSettled waits for the workload, and then for Talos.
func (s *vmSite) awaitSettled() {
	s.Helper()
	if !s.isControlPlane {
		awaitServing(s.lab, s.kubernetes(), 1)
	}
	s.awaitSteady()
}

// awaitSteady waits until Talos has stayed ready for several health checks. While pods start or
// stop under TCG, the kubelet can miss the 500 ms of such a check, and a preflight then rightly refuses the node.
func (s *vmSite) awaitSteady() {
	s.Helper()
	const healthCheckPeriod = 5 * time.Second
	// Each change of the resource raises its version.
	const query = `get machinestatus -o json 2>/dev/null | jq -cM '[.metadata.version, .spec.status.ready]'`
	s.lab.Await(taloslab.StartTimeout, func(ctx context.Context) error {
		before := s.talosctl(query)
		if err := clock.Sleep(ctx, 4*healthCheckPeriod); err != nil {
			return err
		}
		if after := s.talosctl(query); after != before || !strings.HasSuffix(after, ",true]") {
			return fmt.Errorf("the version and readiness of the VM's MachineStatus went from %s to %s", before, after)
		}
		return nil
	})
}

// vmState is what Kubernetes and the ESP say about the VM.
type vmState struct {
	OS, Address     string
	Ready, Cordoned bool
	BootEntries     []string
}

func (s *vmSite) observe(ctx context.Context) (state vmState, err error) {
	var node corev1.Node
	if err := s.kubernetes().Get().Resource("nodes").Name(vmName).Do(ctx).Into(&node); err != nil {
		return state, err
	}
	state = vmState{OS: node.Status.NodeInfo.OSImage, Ready: taloslab.NodeReady(node), Cordoned: node.Spec.Unschedulable}
	if len(node.Status.Addresses) > 0 {
		state.Address = node.Status.Addresses[0].Address
	}
	state.BootEntries, err = s.vm.BootEntries()
	return state, err
}

// ready is the state of a schedulable node that runs a version, and has these on its ESP.
func (s *vmSite) ready(version string, installed ...string) vmState {
	state := vmState{OS: "Talos (" + version + ")", Address: s.address, Ready: true}
	for _, v := range installed {
		state.BootEntries = append(state.BootEntries, "Talos-"+v+".efi")
	}
	slices.Sort(state.BootEntries)
	return state
}

func (s *vmSite) compare(ctx context.Context, want vmState) error {
	got, err := s.observe(ctx)
	if diff := cmp.Diff(want, got); err == nil && diff != "" {
		return fmt.Errorf("the VM (-want +got):\n%s", diff)
	}
	return err
}

// expect does not wait: when a command has reported success, its effect must be there (I21).
func (s *vmSite) expect(want vmState) {
	s.Helper()
	if err := s.compare(s.Context(), want); err != nil {
		s.Fatal(err)
	}
}

// expectBoots compares the boot targets of the firmware since it had booted so often. A kexec is none.
func (s *vmSite) expectBoots(since int, want ...string) {
	s.Helper()
	boots := s.vm.Boots()[since:]
	got := make([]string, 0, len(boots))
	for _, boot := range boots {
		got = append(got, boot.Target)
	}
	if !slices.Equal(got, want) {
		s.Errorf("the firmware has booted with the targets %q, want %q", got, want)
	}
}
