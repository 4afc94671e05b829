package cli_test

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"github.com/siderolabs/talos/pkg/machinery/config/generate/secrets"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/loopback"
	"github.com/talos-provision/provision/e2e/needs"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
)

// BenchmarkConfigDiff measures the CPU time of `config diff` for emulated nodes: 1,000, or BENCH_NODES. The command is a
// process of its own, and is BENCH_PROGRAM or else this test. With BENCH_BASELINE, that program takes turns with it.
func BenchmarkConfigDiff(b *testing.B) {
	nodes, err := strconv.Atoi(cmp.Or(os.Getenv("BENCH_NODES"), "1000"))
	if err != nil {
		b.Fatal(err)
	}
	f := generatedFleet(b, nodes)
	for _, tt := range []struct{ name, value, says string }{{"same", "1", "%d in sync"}, {"sysctl", "2", "%d to change"}} {
		b.Run(tt.name, func(b *testing.B) {
			if err := os.WriteFile(filepath.Join(folderOf(f), "p.yaml"), []byte("machine: {sysctls: {vm.a: '"+tt.value+"'}}"), 0o600); err != nil {
				b.Fatal(err)
			}
			var own, baseline time.Duration
			for b.Loop() {
				own += cpuOfDiff(b, cmp.Or(os.Getenv("BENCH_PROGRAM"), os.Args[0]), f, fmt.Sprintf(tt.says, nodes))
				if program := os.Getenv("BENCH_BASELINE"); program != "" {
					baseline += cpuOfDiff(b, program, f, fmt.Sprintf(tt.says, nodes))
				}
			}
			if b.ReportMetric(own.Seconds()/float64(b.N), "cpu-s/op"); baseline > 0 {
				b.ReportMetric(baseline.Seconds()/float64(b.N), "baseline-cpu-s/op")
				b.ReportMetric(own.Seconds()/baseline.Seconds(), "cpu/baseline")
			}
		})
	}
}

func cpuOfDiff(b *testing.B, program string, f *fleet.Fleet, says string) time.Duration {
	b.Helper()
	command := exec.CommandContext(b.Context(), program, "config", "diff", "--cluster", "prod", "--config", f.ConfigFile()) //nolint:gosec // the person's choice
	command.Env = append(os.Environ(), asProvision+"=1", "GOGC=")
	if out, err := command.CombinedOutput(); !bytes.Contains(out, []byte(says)) {
		b.Fatalf("%s does not say %q: %v\n%.2000s", program, says, err, out)
	}
	return command.ProcessState.UserTime() + command.ProcessState.SystemTime()
}

// generatedFleet returns running nodes whose configs are generated from a bundle of sops and the patch p.yaml.
func generatedFleet(b *testing.B, nodes int) *fleet.Fleet {
	b.Helper()
	keys, dir := needs.Sops(b), b.TempDir()
	must := func(err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	supply := func(*fleet.Fleet) (map[string][]byte, error) {
		bundle, err := secrets.NewBundle(secrets.NewClock(), config.TalosVersion1_13)
		must(err)
		text, err := yaml.Marshal(bundle)
		must(err)
		must(os.WriteFile(filepath.Join(dir, "secrets.yaml"), text, 0o600))
		keys.Encrypt(b, filepath.Join(dir, "secrets.yaml"))
		must(os.WriteFile(filepath.Join(dir, "p.yaml"), []byte("machine: {sysctls: {vm.a: '1'}}"), 0o600))
		// With discovery, each emulated node would keep a resource for every other one.
		must(os.WriteFile(filepath.Join(dir, "q.yaml"), []byte("cluster: {discovery: {enabled: false}}"), 0o600))
		must(os.WriteFile(filepath.Join(dir, "nodes/prod/_defaults.yaml"), []byte("netmask: 16\ninterface: eth0\ninstallDisk: /dev/vda\nsecretsBundle: ../../secrets.yaml\n"+
			"clusterEndpoint: https://10.0.0.1:6443\nversionContract: v1.13\nkubernetesVersion: v1.35.0\nconfigPatches: [../../p.yaml, ../../q.yaml]\n"), 0o600))
		source, configs := machineconfig.Source{Inventory: filepath.Join(dir, "nodes")}, map[string][]byte{}
		tree, _, err := inventory.Load(source.Inventory)
		must(err)
		for _, n := range tree.Nodes {
			c, _, err := source.Read(n)
			must(err)
			configs[n.Name] = c.Data()
		}
		return configs, nil
	}
	f, err := fleet.Start(b.Context(), fleet.Config{
		Dir: dir, Network: loopback.Reserve(b, 100, 249), Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 3, Workers: nodes - 3}}, Installed: true, Supply: supply,
	})
	must(err)
	b.Cleanup(func() { must(f.Close()) })
	must(f.AwaitReady(b.Context()))
	return f
}
