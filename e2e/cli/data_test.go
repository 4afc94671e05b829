package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/api"
)

// newDataSite has workers from node-02 on, each with a file system on /dev/vdd.
func newDataSite(t *testing.T, workers int) upgradeSite {
	t.Helper()

	s := newUpgradeSite(t, fleet.Config{
		Kubernetes: true, TalosVersion: after, PerChassis: 1, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: workers}},
		Adjust: func(m *fleet.Machine) { m.AddPartitions("/dev/vdd", "xfs") },
	})
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")

	return s
}

func (s upgradeSite) addClaim(node, path string) {
	s.t.Helper()

	volume := kubeapi.LocalVolume{Namespace: "shop", Claim: node, Node: node, Path: path}
	if err := s.Kubernetes("prod").AddLocalVolume(s.t.Context(), volume); err != nil {
		s.t.Fatal(err)
	}
}

func (s upgradeSite) writeHostFile(node, path string) {
	s.t.Helper()

	if err := s.machine(node).Disk.Update(func(d *talosnode.DiskState) { d.HostFiles = []string{path} }); err != nil {
		s.t.Fatal(err)
	}
}

// refusesTwice returns the output of a command that a script has repeated.
func (s upgradeSite) refusesTwice(args ...string) string {
	s.t.Helper()

	var r result
	for range 2 {
		r = s.provision(append(slices.Clone(args), "--yes")...)
		r.says(s.t, exitRefused)
	}

	return r.out + r.err
}

func TestI31TheOnlyCopyOfAClaimIsWipedOnlyByThePrintedCommand(t *testing.T) {
	t.Parallel()

	s := newDataSite(t, 4)
	for node, command := range map[string][]string{
		"node-02": {"wipe", "node-02", "--disk", "/dev/vdd"},
		"node-03": {"remove", "node-03", "--wipe-data-disks=zeroes", "--to-maintenance", "--accept-dhcp"},
		"node-04": {"install", "--node", "node-04", "--reinstall", "node-04", "--wipe-data-disks"},
	} {
		s.addClaim(node, "/dev/vdd1")
		printed := s.refusesTwice(command...)
		if harms := s.machine(node).Harms(); len(harms) > 0 {
			t.Fatalf("%q has done %+v", command, harms)
		}

		s.runQuoted(printed, "--wipe-volumes", "--yes").says(t, exitDone, "shop/"+node)
		if left := s.machine(node).LeftOn("/dev/vdd"); len(left) > 0 {
			t.Errorf("%s still has %q", node, left)
		}
	}

	// A claim on a disk that is kept needs no flag.
	s.addClaim("node-05", "/dev/vdd1")
	s.provision("install", "--node", "node-05", "--reinstall", "node-05", "--yes").says(t, exitDone)
	s.remove("node-05", "--yes").says(t, exitDone, "shop/node-05")
	if len(s.machine("node-05").LeftOn("/dev/vdd")) == 0 {
		t.Error("node-05 has lost its data disk")
	}
}

func TestI31PoweringANodeOffKeepsItsDataProtected(t *testing.T) {
	t.Parallel()

	s := newDataSite(t, 3)
	for _, node := range []string{"node-02", "node-03"} {
		s.writeHostFile(node, "/var/lib/longhorn/replicas/a")
		s.addClaim(node, "/opt/local-path-provisioner/pvc-1")

		command := []string{"install", "--node", node, "--reinstall", node}
		s.refusesTwice(command...)
		s.undergo(node, fleet.PowerLoss)
		printed := s.refusesTwice(command...)
		if m := s.machine(node); m.Powered() || len(m.Disk.State().HostFiles) == 0 {
			t.Fatalf("%s was touched: %+v", node, m.Harms())
		}

		if node == "node-02" {
			s.runQuoted(printed, "/var/lib/longhorn,shop/"+node, "--yes").says(t, exitDone)

			continue
		}

		// With a new disk, nothing is left to lose.
		s.undergo(node, fleet.DiskSwap)
		s.runQuoted(printed, "--until", "--yes").says(t, exitDone)
		s.provision("install", "--node", node, "--yes").says(t, exitDone)
	}
}

func TestI31AFirstInstallationKeepsDataThatNoPlanHasShown(t *testing.T) {
	t.Parallel()

	f := newClusters(t, func(m *fleet.Machine) {
		if m.Role == fleet.RoleWorker {
			m.AddFormat("/dev/vda", talosnode.Bluestore)
		} else {
			m.AddOtherSystem("/dev/vda")
		}
	}, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})
	s := upgradeSite{t, f}

	printed := s.refusesTwice("install")
	if !slices.Contains(s.machine("node-02").LeftOn("/dev/vda"), talosnode.Bluestore) {
		t.Fatal("the OSD was overwritten")
	}

	nodes := planned(t, f, "prod")
	if nodes["node-01"].Action != api.ActionDone || nodes["node-02"].Cause != api.CauseVolumes {
		t.Errorf("the preinstalled server is %s, and the other is held for %q", nodes["node-01"].Action, nodes["node-02"].Cause)
	}

	s.runQuoted(printed, "--wipe-volumes", "--yes").says(t, exitDone)
}

func TestI31ARunningNodeKeepsItsDataWhileKubernetesIsDown(t *testing.T) {
	t.Parallel()

	s := running(t, 1, 2, func(m *fleet.Machine) { m.AddPartitions("/dev/vdd", "xfs") })

	const directory = "/opt/local-path-provisioner"

	s.writeHostFile("node-02", directory+"/pvc-1/rows")
	reinstall := strings.Fields("--node node-02 --reinstall node-02 --no-drain")
	wantPlan(t, planned(t, s.Fleet, "prod", reinstall...), api.ActionHold, api.CauseVolumes)
	wantPlan(t, planned(t, s.Fleet, "prod", append(reinstall, "--wipe-volumes", directory)...), api.ActionInstall, "")

	printed := s.refusesTwice("wipe", "node-03", "--disk", "/dev/vdd")
	s.wantHarmed()

	s.runQuoted(printed, "--wipe-volumes", "--yes").says(t, exitDone)
	if left := s.machine("node-03").LeftOn("/dev/vdd"); len(left) > 0 {
		t.Errorf("node-03 still has %q", left)
	}
}

func TestI31SkippingTheDrainAcceptsNoLossWhileKubernetesIsDown(t *testing.T) {
	t.Parallel()

	s := running(t, 1, 2, func(m *fleet.Machine) { m.AddPartitions("/dev/vdd", "xfs") })
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	s.undergo("node-03", fleet.PowerLoss)

	s.refusesTwice(strings.Fields("wipe node-02 --disk /dev/vdd --no-drain")...)
	silent := s.refusesTwice(strings.Fields("install --node node-03 --reinstall node-03 --no-drain")...)
	withDisks := s.refusesTwice(strings.Fields("install --node node-02 --reinstall node-02 --wipe-data-disks --no-drain")...)
	s.wantWipes(0, 0)
	if len(s.machine("node-02").LeftOn("/dev/vdd")) == 0 {
		t.Fatal("node-02 has lost its data disk")
	}

	s.runQuoted(silent, "EPHEMERAL", "--yes").says(t, exitDone)
	s.runQuoted(withDisks, "/dev/vdd", "--yes").says(t, exitDone)
	s.wantWipes(2, 1) // the data disk counts too
}

func TestTheCommandThatNamesAClaimAlsoOverwritesACephLabel(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{
		Kubernetes: true, TalosVersion: after, PerChassis: 1, Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 2}},
		Adjust: func(m *fleet.Machine) { m.AddFormat("/dev/vdd", talosnode.Bluestore) },
	})
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")

	for node, command := range map[string]string{
		"node-02": "remove node-02 --wipe-data-disks --to-maintenance --accept-dhcp",
		"node-03": "install --node node-03 --reinstall node-03 --wipe-data-disks",
	} {
		s.addClaim(node, "/dev/vdd")

		printed := s.refusesTwice(strings.Fields(command)...)
		s.runQuoted(printed, "--wipe-volumes", "--yes").says(t, exitDone)
	}
}

func TestI14AWrongKubeconfigHidesNoClaim(t *testing.T) {
	t.Parallel()

	s := newUpgradeSite(t, fleet.Config{
		Kubernetes: true, TalosVersion: after, PerChassis: 1,
		Clusters: []fleet.Cluster{{Name: "prod", ControlPlanes: 1, Workers: 1}, {Name: "stage", ControlPlanes: 1}},
		Adjust:   func(m *fleet.Machine) { m.AddPartitions("/dev/vdd", "xfs") },
	})
	s.addClaim("node-02", "/dev/vdd1")

	kubeconfigs := map[string]string{}
	for _, cluster := range []string{"prod", "stage"} {
		kubeconfigs[cluster] = filepath.Join(t.TempDir(), "kubeconfig")
		provision(t, "cluster", "kubeconfig", cluster, "--config", s.ConfigFile(), "--out", kubeconfigs[cluster]).says(t, exitDone)
	}

	for _, command := range []string{
		"wipe node-02 --disk /dev/vdd",
		"remove node-02 --wipe-data-disks",
		"install --node node-02 --reinstall node-02 --wipe-data-disks",
		"install --node node-02 --reinstall node-02 --no-drain",
		"reboot --node node-02",
	} {
		r := s.provision(append(strings.Fields(command), "--yes", "--kubeconfig", kubeconfigs["stage"])...)
		if r.status == exitDone || !strings.Contains(r.out+r.err, kubeconfigs["stage"]) {
			t.Errorf("%q has status %d, or does not name the file:\n%s%s", command, r.status, r.out, r.err)
		}
	}

	stale := filepath.Join(t.TempDir(), "kubeconfig")
	writeFile(t, stale, regexp.MustCompile(`(server: .*):\d+`).ReplaceAllString(textOf(t, kubeconfigs["prod"]), "$1:1"))
	s.refusesTwice("install", "--node", "node-02", "--reinstall", "node-02", "--no-drain", "--kubeconfig", stale)
	s.wantHarmed()

	s.provision("wipe", "node-02", "--disk", "/dev/vdd", "--yes", "--kubeconfig", kubeconfigs["prod"]).says(t, exitRefused, "shop/node-02")
}

func TestI31ANodeWhoseFileHasMovedKeepsTheClaimsOfItsOldCluster(t *testing.T) {
	t.Parallel()

	for _, state := range []string{"running", "off", "off and unknown to the state", "removed as dead"} {
		t.Run(state, func(t *testing.T) {
			t.Parallel()

			s := newProdAndStage(t)
			if state != "off and unknown to the state" {
				s.provision("install", "--yes").says(t, exitDone)
			}
			s.addClaim("node-03", "/opt/local-path-provisioner/pvc-1")
			s.writeHostFile("node-03", "/var/lib/minio/object")

			if state != "running" {
				s.undergo("node-03", fleet.PowerLoss)
			}
			if state == "removed as dead" {
				s.remove("node-03", "--dead", "--yes").says(t, exitDone)
				s.provision("release", "node-03").says(t, exitDone)
			}
			s.moveToStage("node-03")

			// A boot that only looks would make it a machine of the new cluster, whose claims are none.
			s.inStage("install", "--node", "node-03", "--reinstall", "node-03", "--until", "maintenance", "--yes").says(t, exitRefused, "shop/node-03")
			if state != "running" && s.machine("node-03").Powered() {
				t.Fatal("it was powered on")
			}

			var refusal result
			for range 2 {
				refusal = s.inStage("install", "--node", "node-03", "--reinstall", "node-03", "--yes")
				refusal.says(t, exitRefused, "shop/node-03")
			}
			if state == "running" { // no job has seen this directory before
				refusal.says(t, exitRefused, "/var/lib/minio")
			}
			if wipes := s.countWipes("node-03"); wipes != 0 {
				t.Fatalf("it was wiped %d times", wipes)
			}

			s.runQuoted(refusal.out+refusal.err, "--wipe-volumes", "--yes").says(t, exitDone)
		})
	}
}

func TestAWorkerOfARenamedClusterIsReinstalledWithoutAFlag(t *testing.T) {
	t.Parallel()

	// The state then has a record of the cluster, and knows none of its control planes.
	s := newProdAndStage(t)
	s.provision("install", "--node", "node-03", "--reinstall", "node-03", "--yes").says(t, exitDone)

	for _, folder := range []string{"nodes", "configs"} {
		parent := filepath.Join(folderOf(s.Fleet), folder)
		if err := os.Rename(filepath.Join(parent, "prod"), filepath.Join(parent, "live")); err != nil {
			t.Fatal(err)
		}
	}
	defaults := filepath.Join(folderOf(s.Fleet), "nodes/live/_defaults.yaml")
	writeFile(t, defaults, strings.ReplaceAll(textOf(t, defaults), "/prod/", "/live/"))

	provision(t, "install", "--cluster", "live", "--node", "node-02", "--reinstall", "node-02", "--yes", "--config", s.ConfigFile()).says(t, exitDone)
	if cordoned := s.cordoned(); len(cordoned) > 0 {
		t.Errorf("%q stay cordoned", cordoned)
	}
}
