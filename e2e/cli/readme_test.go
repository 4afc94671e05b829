package cli_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/talos-provision/provision/e2e/fleet"
)

const (
	readmeDefaults = `talosVersion: v1.15.0
kubernetesVersion: v1.36.3
versionContract: v1.15
clusterEndpoint: https://k8s.example.com:6443
gateway: %s
secretsBundle: ../../configs/secrets.yaml
configPatches: [../../configs/patches/]
`
	readmeNode = `serial: %s
bmc: {address: %s}
ip: %s/16
installDisk: /dev/vda
labels: {role: %s}
install: true
`
	readmePatch = `machine:
  sysctls: {vm.max_map_count: "262144"}
  env: {https_proxy: "http://proxy.example.com:3128"}
`
)

// readmeExamples installs an emulated cluster, and returns the README's code blocks by their markers.
func readmeExamples(t *testing.T) map[string]string {
	t.Helper()
	f := startFleetAlways(t, fleet.Config{
		Cluster: "k8s-prod", Nodes: 3, PerChassis: 1, TalosVersion: "v1.15.0",
		TimeScale: 0.01, InstallTime: 100 * time.Millisecond, ReadyTime: 50 * time.Millisecond,
	})
	do := func(status int, command string) string {
		r := provision(t, append(strings.Fields(command), "--config", f.ConfigFile(), "--cluster", "k8s-prod")...)
		r.says(t, status)
		return "$ provision " + command + "\n" + r.out
	}
	file := func(name string) string { return "# " + name + "\n" + textOf(t, filepath.Join(folderOf(f), name)) }

	secrets, err := clusterSecrets()
	if err := errors.Join(err, os.MkdirAll(filepath.Join(folderOf(f), "configs/patches"), 0o700)); err != nil {
		t.Fatal(err)
	}
	gateway := f.Gateway(0).Addr().String()
	put(t, f, "configs/secrets.yaml", secrets)
	put(t, f, "configs/patches/tuning.yaml", "# none yet\n")
	put(t, f, "nodes/k8s-prod/_defaults.yaml", fmt.Sprintf(readmeDefaults, gateway))
	for i, role := range []string{"controlplane", "worker", "worker"} {
		m := f.Machines()[i]
		put(t, f, "nodes/k8s-prod/"+m.Name+".yaml", fmt.Sprintf(readmeNode, m.Hardware.Serial, m.BMC().URL(), m.IP, role))
	}
	examples := map[string]string{"defaults": file("nodes/k8s-prod/_defaults.yaml"), "node": file("nodes/k8s-prod/node-01.yaml"), "plan": do(exitDone, "plan")}
	do(exitDone, "install --yes")
	put(t, f, "configs/patches/tuning.yaml", readmePatch)
	examples["diff"] = do(exitFailed, "config diff")

	// The fleet's directory and loopback addresses differ between runs.
	first := f.Machines()[0]
	stable := strings.NewReplacer(folderOf(f)+"/", "", gateway, "10.40.0.1", first.BMC().URL(), "10.99.0.2", first.IP.String(), "10.40.0.11")
	for name, text := range examples {
		examples[name] = stable.Replace(text)
	}
	return examples
}

func TestTheReadmeShowsRealFilesAndOutput(t *testing.T) {
	t.Parallel()
	const page = "../../README.md"
	got := textOf(t, page)
	want := got
	for name, text := range readmeExamples(t) {
		block := regexp.MustCompile("(?s)<!--generated:" + name + "-->\n```\\w+\n(.*?)```").FindStringSubmatchIndex(want)
		if block == nil {
			t.Fatalf("README.md has no code block after <!--generated:%s-->", name)
		}
		want = want[:block[2]] + text + want[block[3]:]
	}
	if os.Getenv("UPDATE") != "" && !t.Failed() {
		writeFile(t, page, want)
	} else if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("README.md is outdated: run UPDATE=1 go test -run %s ./e2e/cli\n%s", t.Name(), diff)
	}
}
