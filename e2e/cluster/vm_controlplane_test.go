package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/internal/taloslab"
)

// The other two control planes are containers, which Talos cannot upgrade. So etcd ends with two minor versions.
func TestAVirtualMachineIsUpgradedAsAMemberOfEtcd(t *testing.T) {
	runVM(t, taloslab.VMSpec{Containers: 2, Talos: taloslab.PreviousTalos}, func(s *vmSite) {
		s.followReadme(func() {})
		s.awaitSteady()
		before := s.etcdMembers()

		client := s.kubernetes()
		create(s.T, client, secrets, "{apiVersion: v1, kind: Secret, metadata: {name: before}}")
		s.lab.SetKeys("nodes/k8s-prod/"+s.name+".yaml", "talosVersion: "+taloslab.TalosVersion+"\n")
		s.enter("provision upgrade --cluster k8s-prod --node " + s.name)
		s.expect(s.ready(taloslab.TalosVersion, taloslab.PreviousTalos, taloslab.TalosVersion))

		if diff := cmp.Diff(before, s.etcdMembers()); diff != "" || len(before) != 3 {
			s.Errorf("etcd must keep its three members %q (-before +after):\n%s", before, diff)
		}
		if status := s.talosctl("etcd status"); !strings.Contains(status, " 3.7.") {
			s.Errorf("the VM does not run etcd 3.7:\n%s", status)
		}
		s.enter(fmt.Sprintf("kubectl --kubeconfig k8s-prod.kubeconfig --server https://%s:6443 get secret before", s.address))
		s.enter("provision cluster health k8s-prod")
	})
}

// etcdMembers returns the ID, the hostname and whether it is a learner, for each member that the VM knows.
func (s *vmSite) etcdMembers() []string {
	return strings.Fields(s.talosctl(`etcd members | awk 'NR > 1 {print $2 "/" $3 "/" $NF}' | sort`))
}
