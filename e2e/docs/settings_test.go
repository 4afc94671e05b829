package docs

import (
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/support/userdocs"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// setting is the state that a page assumes.
type setting struct {
	fleet  fleet.Config
	before string   // shell commands that were run before the page begins
	tools  []string // programs from `make deps` that the page needs
	// edits appends each YAML block of the page to the file in its first line, after before.
	edits bool
}

const (
	install = "provision install --cluster k8s-prod"
	// serve leaves a daemon running, which executeAll ends.
	serve = `provision serve >daemon.log 2>&1 & echo $! >daemon.pid
curl -sf --retry 300 --retry-delay 1 --retry-all-errors --unix-socket state/run.sock http://localhost/readyz || ! cat daemon.log`
	backup = install + " && provision state backup provision.backup && mkdir -p etc"

	firstAddress = `$(sed -n 's/^ip: //p' nodes/k8s-prod/node-01.yaml)`
	// laidOut leaves the directory as the README does: with generated configs, and nodes that run them.
	laidOut = install + " && " + layOut + " && " + install
	layOut  = `provision cluster init k8s-prod --control-planes 'node-[01-03]' --install-disk auto --sops=false --endpoint "https://` + firstAddress + `:6443" </dev/null`
	// freeServers leaves the version with a first cluster, as init does, and the fleet's machines to a second one.
	freeServers = `grep ^talosVersion nodes/_defaults.yaml >>nodes/k8s-prod/_defaults.yaml && sed -i /^talosVersion/d nodes/_defaults.yaml` +
		` && rm nodes/k8s-prod/node-* && echo 'serial: QK7001' >nodes/k8s-prod/prod-01.yaml`
	// oldContract gives the new cluster the contract v1.13, and a patch for it.
	oldContract = `sed -i 's/^versionContract: v1.14/versionContract: v1.13/' nodes/k8s-prod/_defaults.yaml && sed -i 's/grace: 2s/&, tryTimeout: 15s/' provision.yaml` +
		` && echo 'machine: {kubelet: {extraConfig: {maxPods: 200}}}' >configs/k8s-prod/all/pods.yaml`
)

var (
	fresh     = fleet.Config{TalosVersion: "v1.14.1", PerChassis: 1, Clusters: []fleet.Cluster{{Name: "k8s-prod", ControlPlanes: 3, Workers: 1}}}
	withFiles = configured(fresh)
	running   = installed(withFiles, "v1.14.1")
	outdated  = installed(withFiles, "v1.12.12")
	// fromBundle is small, because each pass of a rotation is a rollout.
	fromBundle = installed(fleet.Config{PerChassis: 1, Supply: generateConfigs, Clusters: []fleet.Cluster{{Name: "k8s-prod", ControlPlanes: 1, Workers: 1}}}, "v1.14.1")
)

// settings are for pages that do not begin with machines that are off. A section that is listed has a world of its own.
var settings = map[string]setting{
	"docs/health.md":                                                    {fleet: withAPI(running)},
	"docs/inventory.md#add-a-second-cluster":                            {fleet: fresh, before: freeServers},
	"docs/reference/node-lifecycle.md#reinstall-a-node":                 {fleet: withAPI(running)},
	"docs/reference/boot.md#secure-boot":                                {fleet: fresh},
	"docs/reference/installation.md":                                    {fleet: withFiles},
	"docs/reference/backups.md#the-derived-key":                         {fleet: running, before: "provision cluster backup take k8s-prod"},
	"docs/backups.md":                                                   {fleet: running},
	"docs/reference/rollout-rules.md":                                   {fleet: outdated},
	"docs/install.md":                                                   {fleet: fresh, before: install},
	"docs/operations.md":                                                {fleet: fresh, before: install},
	"docs/troubleshooting.md":                                           {fleet: fresh, before: install},
	"docs/upgrades.md#add-a-system-extension":                           {fleet: withoutSchematics(running), edits: true},
	"docs/secrets.md":                                                   {fleet: fresh, before: laidOut, tools: []string{"sops"}},
	"docs/configs.md":                                                   {fleet: fresh, before: laidOut + ` && sed -i 's/grace: 2s/&, tryTimeout: 15s/' provision.yaml`, edits: true},
	"docs/migration.md#migrate-to-talos-114-documents":                  {fleet: fresh, before: install + " && " + layOut + " && " + oldContract + " && " + install},
	"docs/secrets.md#rotate-secrets-after-a-leak":                       {fleet: withAPI(fromBundle), before: `sed -i 's/poll: 500ms, grace: 2s/poll: 200ms, grace: 300ms, tryTimeout: 15s/' provision.yaml`, tools: []string{"talosctl"}},
	"docs/secrets.md#use-talosctl":                                      {fleet: fresh, before: laidOut, tools: []string{"talosctl"}},
	"docs/reference/node-lifecycle.md#move-a-cluster-to-another-subnet": {fleet: running},
	"docs/nodes.md#reinstall-a-node":                                    {fleet: withAPI(running)},
	"docs/reference/node-lifecycle.md#wipe-data-disks":                  {fleet: withUsedDisks(withAPI(running))},
	"docs/reference/api.md":                                             {fleet: stuckInPOST(fresh), before: serve},
	"docs/reference/daemon.md":                                          {fleet: fresh, before: backup},
	"docs/upgrades.md":                                                  {fleet: outdated, before: "sed -i s/v1.12.12/v1.14.1/ nodes/_defaults.yaml"},
	"docs/reference/boot.md#air-gapped-installation":                    {fleet: fresh, before: "provision assets list --cluster k8s-prod --urls >urls.txt && mkdir carry && cd carry && wget -q -x -nH --cut-dirs=1 -i ../urls.txt"},
}

// scopeOf returns the page or section in whose world a snippet belongs.
func scopeOf(s userdocs.Snippet) string {
	if _, listed := settings[sectionOf(s)]; listed {
		return sectionOf(s)
	}
	return s.Page
}

func sectionOf(s userdocs.Snippet) string { return s.Page + "#" + anchorOf(s.Section) }

func settingOf(scope string) setting {
	if s, ok := settings[scope]; ok {
		return s
	}
	return setting{fleet: fresh}
}

func configured(c fleet.Config) fleet.Config {
	c.MachineConfigs = true
	return c
}

// withoutSchematics makes the Image Factory learn each schematic, and so the extensions of its images.
func withoutSchematics(c fleet.Config) fleet.Config {
	c.RegisterSchematics = true
	return c
}

func withAPI(c fleet.Config) fleet.Config {
	c.Kubernetes = true
	return c
}

// stuckInPOST keeps an installation active until it is stopped.
func stuckInPOST(c fleet.Config) fleet.Config {
	c.POST, c.BootTimeout = time.Hour, time.Hour
	return c
}

func withUsedDisks(c fleet.Config) fleet.Config {
	c.Adjust = (*fleet.Machine).AddUsedDisks
	return c
}

func installed(c fleet.Config, version string) fleet.Config {
	c.Installed, c.TalosVersion, c.Releases = true, version, []string{"v1.12.12", "v1.13.9", "v1.14.1"}
	return c
}

// generateConfigs gives the inventory a secrets bundle, and returns the configs that it then describes. A fleet with a
// Kubernetes API needs them before it starts.
func generateConfigs(f *fleet.Fleet) (map[string][]byte, error) {
	dir, endpoint := filepath.Dir(f.ConfigFile()), "https://"+f.Endpoint("k8s-prod").String()
	folder, source := filepath.Join(dir, "configs", "k8s-prod"), machineconfig.Source{Inventory: filepath.Join(dir, "nodes")}
	files, err := machineconfig.Cluster{Name: "k8s-prod", Endpoint: endpoint, TalosVersion: "v1.14.1"}.Generate()
	if err != nil {
		return nil, err
	}
	defaults := "{netmask: 16, interface: eth0, installDisk: /dev/vda, secretsBundle: ../../configs/k8s-prod/secrets.yaml,\n" +
		"versionContract: v1.14, kubernetesVersion: v1.35.0, gateway: " + f.Gateway(0).Addr().String() + ", clusterEndpoint: '" + endpoint + "'}\n"
	if err := errors.Join(files.Write(folder), os.WriteFile(filepath.Join(source.Inventory, "k8s-prod", "_defaults.yaml"), []byte(defaults), 0o600)); err != nil {
		return nil, err
	}
	tree, _, err := inventory.Load(source.Inventory)
	if err != nil {
		return nil, err
	}
	configs := map[string][]byte{}
	for _, n := range tree.Nodes {
		config, _, err := source.Render(n)
		if err != nil {
			return nil, err
		}
		configs[n.Name] = config.Data()
	}
	return configs, nil
}
