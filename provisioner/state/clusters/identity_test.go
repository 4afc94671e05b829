package clusters_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/state/clusters"
	"github.com/talos-provision/provision/provisioner/state/record"
)

func TestTheIdentityOfAClusterIsTheSameInEveryFormOfItsFiles(t *testing.T) {
	t.Parallel()
	source := machineconfig.Source{Inventory: t.TempDir()}
	bundle := must[*secrets.Bundle](t)(secrets.NewBundle(secrets.NewFixedClock(time.Now()), config.TalosVersion1_13))
	write := func(name string, data []byte) string {
		path := filepath.Join(source.Inventory, name)
		if err := os.WriteFile(path, data, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	read := func(n inventory.Node) record.Identity {
		return clusters.ReadIdentity(source, []inventory.Node{n}, source.Read)
	}
	identities := make([]record.Identity, 0, 4)
	var talosconfig string
	for _, contract := range []*config.VersionContract{config.TalosVersion1_13, config.TalosVersion1_14} {
		input := must[*generate.Input](t)(generate.NewInput("prod", "https://10.0.0.1:6443", "1.34.0", generate.WithSecretsBundle(bundle), generate.WithVersionContract(contract)))
		for _, role := range []machine.Type{machine.TypeControlPlane, machine.TypeWorker} {
			data := must[[]byte](t)(must[config.Provider](t)(input.Config(role)).Bytes())
			identities = append(identities, read(inventory.Node{MachineConfig: write("config.yaml", data)}))
		}
		client, err := input.Talosconfig()
		if err != nil {
			t.Fatal(err)
		}
		talosconfig = write("talosconfig", must[[]byte](t)(client.Bytes()))
	}
	want := identities[0]
	for _, got := range identities {
		if got != want || got.Secrets == "" || got.CA == "" || got.Endpoint == "" {
			t.Errorf("a config has the identity %+v, and the first has %+v", got, want)
		}
	}
	one, other := read(inventory.Node{Talosconfig: talosconfig, IP: "10.0.0.2"}), read(inventory.Node{Talosconfig: talosconfig, IP: "10.0.1.2"})
	if one.CA != want.CA || one == other {
		t.Errorf("two clusters with one talosconfig have %+v and %+v, and the CA is %s", one, other, want.CA)
	}
}
