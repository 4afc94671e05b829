package cli_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/talos-provision/provision/cmd/provision/settings"
	"github.com/talos-provision/provision/provisioner/state/store"
)

func TestI14ANewNodeGetsNoAddressThatIsKnownToBeUsed(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init("--control-planes n-[1-3] --addresses 192.0.2.21-192.0.2.39 --endpoint https://192.0.2.24:6443").says(t, exitDone)
	s.has("192.0.2.24", "controlplane 192.0.2.21 boot1", "controlplane 192.0.2.22 boot2", "controlplane 192.0.2.23 boot3", "worker 192.0.2.25 boot4")

	s.put("configs/prod/node/n-2/second.yaml", "apiVersion: v1alpha1\nkind: LinkConfig\nname: eno9\naddresses: [{address: 192.0.2.26/24}]\n")
	state, err := store.Connect(t.Context(), (&settings.File{State: s.path("state")}).StateLocation(), store.Options{})
	if err == nil {
		err = errors.Join(state.SaveMachines(store.Machine{ID: "deleted", Cluster: "prod", Node: "n-9", ConfiguredBy: "run-1", Address: "192.0.2.27"}), state.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	s.add(5)
	s.changesNothing("--vip 192.0.2.27", exitUsage, "prod/n-9")
	s.init("").says(t, exitDone)
	if ip := s.node(4).IP; ip != "192.0.2.28" {
		t.Errorf("the new node has %s", ip)
	}

	file := textOf(t, s.path("nodes/prod/n-5.yaml"))
	for _, used := range []string{"192.0.2.24", "192.0.2.26"} {
		s.put("nodes/prod/n-5.yaml", strings.Replace(file, "192.0.2.28", used, 1))
		provision(t, "inventory", "validate", "-o", "json", "--config", s.path("provision.yaml")).says(t, exitDone, "address-taken", used)
	}
}

func TestTheEndpointMayBeTheAddressOfTheFirstControlPlane(t *testing.T) {
	t.Parallel()
	s := newBootedSite(t)
	s.init("--control-planes n-2 --addresses 192.0.2.21-192.0.2.24 --endpoint https://192.0.2.21:6443").says(t, exitDone)
	s.has("192.0.2.21", "worker 192.0.2.22 boot1", "controlplane 192.0.2.21 boot2", "worker 192.0.2.23 boot3", "worker 192.0.2.24 boot4")
}
