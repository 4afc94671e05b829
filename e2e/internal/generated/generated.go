// Package generated gives an emulated fleet the inventory of most operators, whose configs are generated from a secrets bundle
// and patches.
package generated

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// TalosVersion is the one that the fleet must run.
const TalosVersion = "v1.13.9"

const defaults = `netmask: 16
gateway: %s
interface: eth0
installDisk: /dev/vda
clusterEndpoint: %s
versionContract: v1.13
kubernetesVersion: v1.35.0
secretsBundle: ../../configs/%[3]s/secrets.yaml
configPatches: [../../configs/%[3]s/all/]
`

// Supply returns a fleet.Config.Supply for a fleet with one cluster. All nodes get the patches, which are given by their names.
func Supply(cluster string, patches map[string]string) func(*fleet.Fleet) (map[string][]byte, error) {
	return func(f *fleet.Fleet) (map[string][]byte, error) {
		if err := write(f, cluster, patches); err != nil {
			return nil, fmt.Errorf("write the secrets and patches of %s: %w", cluster, err)
		}

		return render(filepath.Join(filepath.Dir(f.ConfigFile()), "nodes"))
	}
}

func write(f *fleet.Fleet, cluster string, patches map[string]string) error {
	dir, endpoint := filepath.Dir(f.ConfigFile()), "https://"+f.Endpoint(cluster).String()
	configs := filepath.Join(dir, "configs", cluster)

	files, err := machineconfig.Cluster{Name: cluster, Endpoint: endpoint, TalosVersion: TalosVersion}.Generate()
	if err != nil {
		return err
	}

	err = errors.Join(files.Only(machineconfig.SecretsFile).Write(configs), os.Mkdir(filepath.Join(configs, "all"), 0o700))
	for name, text := range patches {
		err = errors.Join(err, os.WriteFile(filepath.Join(configs, "all", name), []byte(text), 0o600))
	}

	text := fmt.Appendf(nil, defaults, f.Gateway(0).Addr(), endpoint, cluster)

	return errors.Join(err, os.WriteFile(filepath.Join(dir, "nodes", cluster, "_defaults.yaml"), text, 0o600))
}

func render(folder string) (map[string][]byte, error) {
	tree, _, err := inventory.Load(folder)
	if err != nil {
		return nil, err
	}

	configs := make(map[string][]byte, len(tree.Nodes))

	for _, n := range tree.Nodes {
		config, _, err := machineconfig.Source{Inventory: folder}.Read(n)
		if err != nil {
			return nil, err
		}

		configs[n.Name] = config.Data()
	}

	return configs, nil
}
