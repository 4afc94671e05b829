package cli_test

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/status/health"
	"github.com/talos-provision/provision/provisioner/talos"
)

// start boots the nodes of the site from disks on which they are already installed, with the
// configs that init made. It then bootstraps the cluster.
func (s clusterSite) start(t *testing.T, change func(name string, disk *talosnode.DiskState, config *talosnode.Config)) {
	t.Helper()
	tree, _, err := inventory.Load(s.inventory)
	if err != nil {
		t.Fatal(err)
	}
	source := machineconfig.Source{Inventory: s.inventory}
	var clusters talosnode.Clusters
	for _, n := range tree.Nodes {
		c, _, err := source.Render(n)
		if err != nil {
			t.Fatal(err)
		}
		disk := talosnode.DiskState{Device: "/dev/vda", Version: "v1.13.9", Schematic: vanillaSchematic, Cmdline: "talos.platform=metal", MachineConfig: c.Data()}
		config := talosnode.Config{
			Address: n.IP, UUID: "11223344-5566-7788-99aa-bbccddeeff0" + n.IP[len(n.IP)-1:], FromDisk: true, Clusters: &clusters,
		}
		if change != nil {
			change(n.Name, &disk, &config)
		}
		config.Disk = talosnode.NewDisk(disk, nil)
		node, err := talosnode.Start(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(node.Stop)
	}
	s.bootstrap(t)
}

func (s clusterSite) bootstrap(t *testing.T) {
	t.Helper()
	access, err := talos.LoadAccess(filepath.Join(s.dir, "configs/prod/talosconfig"), "")
	if err != nil {
		t.Fatal(err)
	}
	admin := talos.Admin{Access: access}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for {
		err := admin.Bootstrap(ctx, s.hosts[0])
		if err == nil {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("bootstrap: %v", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// until repeats a command until its result is as wanted, because a cluster needs some time to
// start. It returns the last result.
func (s clusterSite) until(t *testing.T, wanted func(result) bool, args ...string) result {
	t.Helper()
	deadline := time.Now().Add(2 * time.Minute)
	for {
		r := s.run(t, args...)
		if wanted(r) || time.Now().After(deadline) {
			return r
		}
	}
}

// A cluster with the configs from init must be healthy and match the inventory. It must also hand
// out its kubeconfig.
func TestAClusterMadeByInitIsHealthyAndGivesItsKubeconfig(t *testing.T) {
	t.Parallel()
	s := newClusterSite(t)
	s.init(t, "--install-disk", "/dev/vda")
	s.start(t, nil)

	r := s.until(t, func(r result) bool { return r.status == exitDone }, "cluster", "health", "prod")
	if !regexp.MustCompile(`^warning: .*:6443.*\nhint: .*\netcd: .*\nprod is healthy.*\n$`).MatchString(r.out) {
		t.Errorf("a healthy cluster without an API gets more than that warning, the size of etcd and its summary:\n%s", r.out)
	}
	r = s.run(t, "cluster", "health", "prod", "-o", "wide")
	if r.status != exitDone || !strings.Contains(r.out, "prod is healthy and in sync") || !strings.Contains(r.err, "waiting for etcd") {
		t.Fatalf("health: status %d\n%s%s", r.status, r.out, r.err)
	}
	for _, want := range []string{"NODE", "cp-1", "controlplane", "worker-1", "v1.13.9", "37656798…", "running", "Ready"} {
		if !strings.Contains(r.out, want) {
			t.Errorf("health lacks %q:\n%s", want, r.out)
		}
	}
	file := filepath.Join(s.dir, "kubeconfig")
	if r := s.run(t, "cluster", "kubeconfig", "prod", "--out", file); r.status != exitDone || r.out != "wrote "+file+"\n" {
		t.Errorf("kubeconfig: status %d: %s%s", r.status, r.out, r.err)
	}
	info, err := os.Stat(file)
	if err != nil || info.Mode() != 0o600 {
		t.Errorf("kubeconfig: %v, mode %v", err, info.Mode())
	}
	printed := s.run(t, "cluster", "kubeconfig", "prod", "--out", "-")
	if printed.status != exitDone || !strings.Contains(printed.out, "current-context:") {
		t.Errorf("kubeconfig on standard output: status %d, %d bytes", printed.status, len(printed.out))
	}
	if r := s.run(t, "cluster", "kubeconfig", "prod", "--out", file); r.status != exitRefused || !strings.Contains(r.err, "--merge adds to it") {
		t.Errorf("with an existing file: status %d: %s", r.status, r.err)
	}
	writeFile(t, file, "clusters: [{name: mine}]\nusers: []\ncontexts: []\n")
	if r := s.run(t, "cluster", "kubeconfig", "prod", "--out", file, "--merge"); r.status != exitDone || !strings.Contains(textOf(t, file), "name: mine") || !strings.Contains(textOf(t, file), "prod") {
		t.Errorf("merge: status %d: %s", r.status, r.err)
	}
	for _, key := range keyMaterial(t, textOf(t, s.secrets)) {
		if strings.Contains(r.out+r.err, key) {
			t.Errorf("the output has a key of the cluster: %.4s…", key)
		}
	}
}

// The running nodes may differ from the inventory. The command must show the differences for each
// node.
func TestHealthShowsWhatDrifted(t *testing.T) {
	t.Parallel()
	s := newClusterSite(t)
	s.init(t, "--install-disk", "/dev/vda")
	s.start(t, func(name string, disk *talosnode.DiskState, config *talosnode.Config) {
		if name == "worker-1" {
			disk.Version, disk.Schematic = "v1.12.11", strings.Repeat("ab", 32)
			config.UUID = "99999999-5566-7788-99aa-bbccddeeff00"
		}
	})
	s.put(t, "prod/worker-1.yaml", "ip: "+s.hosts[1]+"\nuuid: 11223344-5566-7788-99aa-bbccddeeff02\nlabels: {role: worker}\n")
	var report health.Report
	r := s.until(t, func(r result) bool {
		report = health.Report{}
		return json.Unmarshal([]byte(r.out), &report) == nil && report.Check.Passed
	}, "cluster", "health", "prod", "-o", "json", "--timeout", "10s")
	if r.status != exitFailed {
		t.Fatalf("status %d: %s%s", r.status, r.out, r.err)
	}
	if report.Healthy || len(report.Nodes) != 2 || len(report.Nodes[0].Problems) != 0 {
		t.Errorf("report: %+v", report)
	}
	problems := strings.Join(report.Nodes[1].Problems, "\n")
	for _, want := range []string{"another machine has this address", "Talos v1.12.11, not v1.13.9", "schematic abababab…, not 37656798…"} {
		if !strings.Contains(problems, want) {
			t.Errorf("problems lack %q:\n%s", want, problems)
		}
	}
}

func TestCommandsOfARunningClusterSayWhatTheyMiss(t *testing.T) {
	t.Parallel()
	s := newClusterSite(t)
	if r := s.run(t, "cluster", "health", "prod"); r.status != exitUsage || !strings.Contains(r.err, "set talosconfig in the cluster's _defaults.yaml") {
		t.Errorf("without a talosconfig: status %d: %s", r.status, r.err)
	}
	if r := s.run(t, "cluster", "health", "nowhere"); r.status != exitUsage || !strings.Contains(r.err, "nowhere") {
		t.Errorf("with an unknown cluster: status %d: %s", r.status, r.err)
	}
	s.init(t)
	r := s.run(t, "cluster", "kubeconfig", "prod", "--out", filepath.Join(s.dir, "k"))
	if r.status != exitFailed || !strings.Contains(r.err, s.hosts[0]) {
		t.Errorf("with a cluster that is switched off: status %d: %s", r.status, r.err)
	}
	if _, err := os.Stat(filepath.Join(s.dir, "k")); err == nil {
		t.Error("a file was written, although there is no kubeconfig")
	}
}

func TestI31AClusterWhoseConfigsCannotBeComparedIsNotCalledInSync(t *testing.T) {
	t.Parallel()

	s := newCredentialSite(t, 0)
	writeFile(t, s.path(".gitignore"), "/patches/secret.yaml\n")
	bootedSite{t, folderOf(s.Fleet)}.put("patches/plain.yaml", "# none\n")
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "../../p.yaml]", "../../patches/]")

	if r := s.provision("cluster", "health", "prod"); !strings.Contains(r.out, "is healthy") || strings.Contains(r.out, "in sync") {
		t.Errorf("without one of its patches:\n%s%s", r.out, r.err)
	}
}
