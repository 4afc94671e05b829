package cluster_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/talos-provision/provision/e2e/internal/lab"
	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// Two cores do not carry further control planes beside a VM that runs an API server, so it is alone.
func TestAVirtualMachineAsControlPlaneSurvivesABrokenKernelAndAnUpgrade(t *testing.T) {
	runVM(t, taloslab.VMSpec{Talos: taloslab.PreviousTalos, BrokenKernel: true}, func(s *vmSite) {
		s.isControlPlane = true
		var before etcdContent
		s.runSteps(
			vmStep{"the README takes it from powered off to Ready", func(s *vmSite) {
				s.followReadme(func() {})
				s.writeMarkers()
				create(s.T, s.kubernetes(), "/api/v1/namespaces/default/configmaps", "{apiVersion: v1, kind: ConfigMap, metadata: {name: marker}}")
				before = s.readEtcd()
			}},
			vmStep{"the printed command brings it back from a kernel that cannot start", func(s *vmSite) {
				s.recoverFromBrokenKernel()
				s.expectEtcd(before)
			}},
			vmStep{"an upgrade to the next release keeps the data of etcd", func(s *vmSite) {
				s.upgradeControlPlane()
				s.expectEtcd(before)
			}},
		)
	})
}

// etcdContent has what a new member or a new cluster would not have.
type etcdContent struct{ memberID, markerUID string }

func (s *vmSite) readEtcd() etcdContent {
	s.Helper()
	var marker corev1.ConfigMap
	if err := s.kubernetes().Get().Namespace("default").Resource("configmaps").Name("marker").Do(s.Context()).Into(&marker); err != nil {
		s.Fatal(err)
	}
	return etcdContent{s.talosctl("get etcdmember local -o 'jsonpath={.spec.memberID}'"), string(marker.UID)}
}

func (s *vmSite) expectEtcd(want etcdContent) {
	s.Helper()
	if got := s.readEtcd(); got != want || got.memberID == "" {
		s.Errorf("etcd has %+v, want %+v", got, want)
	}
}

// reinstalledEntry is the UKI of a version that was installed for the second time.
const reinstalledEntry = taloslab.PreviousTalos + "~1"

func (s *vmSite) recoverFromBrokenKernel() {
	boots := len(s.vm.Boots())
	failure := s.lab.Type(upgradeVM+" --to "+taloslab.BrokenTalos+" --single-node --reboot-timeout 2m --yes -o json >events.json; test $? = 1 && jq -sr 'last | .hint' events.json",
		20*time.Minute, lab.NewUser(""))
	if !s.vm.LogContains("Kernel panic") {
		s.Fatal("the new kernel has not panicked")
	}
	printed := regexp.MustCompile("`(sudo )?(provision upgrade [^`]* --method pxe)`").FindStringSubmatch(failure)
	if printed == nil {
		s.Fatalf("no command is printed: %s", failure)
	}
	s.enter("sudo " + printed[2])
	s.expect(s.ready(taloslab.PreviousTalos, reinstalledEntry, taloslab.BrokenTalos))
	s.expectBoots(boots, "Pxe")
	s.expectData(true)

	s.enter("provision resume --cluster k8s-prod")
	s.awaitSteady()
	s.enter("provision reboot --cluster k8s-prod --single-node --powercycle")
	s.expect(s.ready(taloslab.PreviousTalos, reinstalledEntry, taloslab.BrokenTalos))
	s.expectBoots(boots, "Pxe", "")
}

func (s *vmSite) upgradeControlPlane() {
	s.lab.SetKeys("nodes/k8s-prod/_defaults.yaml", "talosVersion: "+taloslab.TalosVersion+"\n")
	s.enter(upgradeVM + " --single-node")
	s.expect(s.ready(taloslab.TalosVersion, reinstalledEntry, taloslab.TalosVersion))
	s.expectData(true)
	if status := s.talosctl("etcd status"); !strings.Contains(status, " 3.7.") {
		s.Errorf("it does not run the etcd of the new release:\n%s", status)
	}
	s.enter("provision cluster health k8s-prod")
}
