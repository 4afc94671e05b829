package cluster_test

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/talos-provision/provision/e2e/internal/contract"
	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// upgradeVM leaves out the control plane, because Talos refuses to upgrade a container.
const upgradeVM = "provision upgrade --cluster k8s-prod --node " + vmName

// killBrokenUpgrade shows that --continue does not run the installer again. That would delete the running
// version, and Talos would have nothing to roll back to (I8).
func (s *vmSite) killBrokenUpgrade() {
	boots, upgrade := len(s.vm.Boots()), upgradeVM+" --to "+taloslab.BrokenTalos
	s.enter(fmt.Sprintf("%s --yes & until %s 2>/dev/null | grep -q 'installer install'; do kill -0 $! || exit 1; sleep 1; done; kill -9 $!",
		upgrade, s.talosctlLine("processes")))
	s.enter("while " + s.talosctlLine("processes") + " 2>/dev/null | grep -q 'installer install'; do sleep 1; done")
	both := s.ready(taloslab.PreviousTalos, taloslab.PreviousTalos, taloslab.BrokenTalos)
	both.Cordoned = true
	s.expect(both)

	// Without an entry to roll back to, the command would wait for its timeout.
	stop := sample(s.T, func(context.Context) {
		if entries, err := s.vm.BootEntries(); err == nil && !slices.Equal(entries, both.BootEntries) && !s.Failed() {
			s.Errorf("the ESP has %q, want %q", entries, both.BootEntries)
		}
	})
	s.enter(upgrade + ` --continue -o json --yes >events.json; test $? = 1 && jq -se 'last | .state == "Failed" and .message == "rolled back"' events.json`)
	stop()
	s.expectBoots(boots, "")
	s.lab.Await(taloslab.StartTimeout, func(ctx context.Context) error { return s.compare(ctx, both) })
	s.enter("provision upgrade --cluster k8s-prod --abandon")
	uncordon := s.kubernetes().Patch(types.MergePatchType).Resource("nodes").Name(vmName).Body([]byte(`{"spec": {"unschedulable": false}}`))
	if err := uncordon.Do(s.Context()).Error(); err != nil {
		s.Fatal(err)
	}
}

// upgrade follows docs/upgrades.md.
func (s *vmSite) upgrade() {
	pod, boots := awaitServing(s.lab, s.kubernetes(), 1), len(s.vm.Boots())
	s.lab.SetKeys("nodes/k8s-prod/_defaults.yaml", "talosVersion: "+taloslab.TalosVersion+"\n")
	s.enter(upgradeVM + " --dry-run")
	s.enter(upgradeVM)
	s.expect(s.ready(taloslab.TalosVersion, taloslab.PreviousTalos, taloslab.TalosVersion))
	s.expectBoots(boots)
	s.expectData(true)
	s.expectEvicted(pod)
}

func (s *vmSite) upgradeByPXE() {
	boots := len(s.vm.Boots())
	s.lab.SetKeys(vmFile, "talosVersion: "+taloslab.TalosVersion+"\n")
	s.enter("sudo " + upgradeVM + " --method pxe")
	s.expect(s.ready(taloslab.TalosVersion, taloslab.PreviousTalos, taloslab.TalosVersion))
	s.expectBoots(boots, "Pxe")
	s.expectData(true)
}

// runContract runs the tests that the emulator passes in e2e/internal/contract.
func (s *vmSite) runContract() {
	shown := s.lab.Type("provision inventory show --node "+vmName, time.Minute, lab.NewUser(""))
	network := regexp.MustCompile(`\b(ip|bond|vlan)=\S+`).FindAllString(shown, -1)
	contract.RunMachine(s.T, contract.Machine{
		Talosconfig: filepath.Join(lab.Folder, talosconfig), Address: netip.MustParseAddr(s.address),
		Version: taloslab.TalosVersion, OtherVersion: taloslab.PreviousTalos, BrokenVersion: taloslab.BrokenTalos,
		Installer: taloslab.InstallerImage, BootEntries: s.vm.BootEntries, Poll: time.Second,
		BootFromNetwork: func(args ...string) {
			s.vm.BootKernel(taloslab.TalosVersion, strings.Join(append(network, taloslab.KernelArgs), " "), args...)
		},
	})
}
