package cli_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/e2e/kubeapi"
	"github.com/talos-provision/provision/e2e/talosnode"
	"github.com/talos-provision/provision/provisioner/state/lifecycle"
	"github.com/talos-provision/provision/provisioner/state/store"
)

const (
	siteTimeServer = "ntp.site.example"
	timePatch      = "machine: {time: {servers: [" + siteTimeServer + "]}}\n"
)

// newSiteWithoutTime returns installed nodes that wait for a public time server, which their site blocks.
func newSiteWithoutTime(t *testing.T, cluster fleet.Cluster) upgradeSite {
	t.Helper()
	s := upgradeSite{t, newClusters(t, func(m *fleet.Machine) { m.Faults.OnlyTimeServer = siteTimeServer }, cluster)}
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: [../../p.yaml]\ntalosconfig:")
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	put(t, s.Fleet, "p.yaml", "machine: {time: {servers: [ntp.public.example]}}\n")
	s.provision("install", "--yes", "--until", "installed").says(t, exitDone)
	return s
}

func TestACorrectedConfigReachesNodesThatHaveNeverBeenReady(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		patch string
		boots []string
	}{
		"at once":       {timePatch, []string{"network", "disk"}},
		"with a reboot": {strings.Replace(timePatch, "{", "{env: {no_proxy: a}, ", 1), []string{"network", "disk", "disk"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSiteWithoutTime(t, fleet.Cluster{Name: "prod", ControlPlanes: 3, Workers: 1})
			put(t, s.Fleet, "p.yaml", tc.patch)
			s.provision("plan").says(t, exitDone, "machine.time.servers", "next: provision install --cluster prod")
			s.provision("config", "apply", "--dry-run").says(t, exitRefused, "`provision install --cluster prod`")
			s.provision("install", "--yes").says(t, exitDone)
			s.provision("config", "diff").says(t, exitDone)
			for _, m := range s.Machines() {
				wantBootSources(t, m, tc.boots...)
			}
		})
	}
}

func TestI8AnInterruptedInstallationContinuesWithTheCorrectedConfig(t *testing.T) {
	t.Parallel()
	s := newSiteWithoutTime(t, singleNode)
	run := startProcessOn(t, s.Fleet, "prod")
	run.await("the server that the node uses", func(e store.Event) bool {
		return e.Previous == e.State && strings.Contains(e.Message, "ntp.public.example")
	})
	if err := run.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	run.end()
	put(t, s.Fleet, "p.yaml", timePatch)
	s.provision("install", "--yes").says(t, exitDone)
	wantBootSources(t, s.machine("node-01"), "network", "disk")
}

func TestI14InstallSendsNoConfigToANodeThatMayHaveWorked(t *testing.T) {
	t.Parallel()
	for name, obscure := range map[string]func(upgradeSite) error{
		"the state is lost": func(s upgradeSite) error { return os.RemoveAll(filepath.Join(folderOf(s.Fleet), "state")) },
		"a pod has run": func(s upgradeSite) error {
			return s.machine("node-01").Disk.Update(func(d *talosnode.DiskState) { d.HostFiles = []string{"/var/lib/cni/results"} })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSiteWithoutTime(t, singleNode)
			if err := obscure(s); err != nil {
				t.Fatal(err)
			}
			put(t, s.Fleet, "p.yaml", timePatch)
			edit(t, s.Fleet, "provision.yaml", "readyTimeout: 2m", "readyTimeout: 1s")
			s.provision("install", "--yes").says(t, exitFailed, "provision config apply")
			s.provision("install", "--yes", "--reinstall", "node-01").says(t, exitRefused, "--accept-data-loss")
			if sent := s.sentTo(siteTimeServer); sent != nil {
				t.Errorf("%q got the changed config", sent)
			}
		})
	}
}

func TestAClusterThatHasNeverHadAnEtcdIsReinstalledWithoutAcceptingDataLoss(t *testing.T) {
	t.Parallel()
	s := newSiteWithoutTime(t, fleet.Cluster{Name: "prod", ControlPlanes: 3})
	put(t, s.Fleet, "p.yaml", timePatch)
	s.provision("install", "--yes", "--reinstall", "node-01,node-02,node-03").says(t, exitDone)
	wantBootSources(t, s.machine("node-03"), "network", "disk", "network", "network", "disk")
}

func TestTheFirstFailureOfAnInstallerIsQuoted(t *testing.T) {
	t.Parallel()
	const reason = "failed to write GPT: input/output error"
	s := upgradeSite{t, newClusters(t, func(m *fleet.Machine) { m.Faults.InstallerError = reason }, singleNode)}
	run := startProcessOn(t, s.Fleet, "prod")
	run.await("the installer's error", func(e store.Event) bool { return e.State == "Configured" && strings.Contains(e.Message, reason) })
	if err := run.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	run.end()

	s.provision("plan").says(t, exitDone, reason, "--reinstall node-01")
	edit(t, s.Fleet, "provision.yaml", "installTimeout: 2m", "installTimeout: 1s")
	_, last := provisionCluster(t, s.Fleet, "prod")
	failure := last["node-01"]
	if !strings.Contains(failure.Error, reason) || strings.Contains(failure.Hint, "registry") {
		t.Fatalf("want the installer's error, and no advice on pulling it: %+v", failure)
	}
	edit(t, s.Fleet, "provision.yaml", "installTimeout: 1s", "installTimeout: 2m")
	s.machine("node-01").Faults.InstallerError = ""
	provision(t, append(printedCommands(failure.Hint)[0], "--yes", "--config", s.ConfigFile())...).says(t, exitDone)
}

func TestASilentWorkerNeitherBlocksNorMissesACorrection(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, func(m *fleet.Machine) {
		m.Faults.NeverReady = true
	}, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})}
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: [../../p.yaml]\ntalosconfig:")
	put(t, s.Fleet, "p.yaml", "")
	s.provision("install", "--yes", "--until", "maintenance").says(t, exitDone)
	bootWorker := s.machine("node-02").PauseKernel()
	run := startProcessOn(t, s.Fleet, "prod")
	s.eventually("an etcd, and a worker in its reboot", func() bool {
		return s.machine("node-01").Disk.State().EtcdMember != 0 && len(s.machine("node-02").Boots()) == 2
	})
	if err := run.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	run.end()

	put(t, s.Fleet, "p.yaml", timePatch)
	startProcessOn(t, s.Fleet, "prod")
	s.eventually("the correction of the control plane", func() bool { return len(s.sentTo(siteTimeServer)) == 1 })
	bootWorker()
	s.eventually("the correction of the worker", func() bool { return len(s.sentTo(siteTimeServer)) == 2 })
}

func TestThePrintedCommandFinishesANodeThatWasSwitchedOffAfterItsInstaller(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, nil, singleNode)}
	s.provision("install", "--yes", "--until", "configured").says(t, exitDone)
	s.eventually("the boot from the disk", func() bool { return len(s.machine("node-01").Boots()) == 2 })
	s.provision("bmc", "power", "off", "--node", "node-01", "--yes").says(t, exitDone)
	commands := printedCommands(s.provision("plan").out)
	if len(commands) == 0 {
		t.Fatal("the plan has no command")
	}
	provision(t, append(commands[0], "--yes", "--config", s.ConfigFile())...).says(t, exitDone)
	s.provision("install", "--yes").says(t, exitDone)
	wantBootSources(t, s.machine("node-01"), "network", "disk", "disk")
}

func TestOnePrintedCommandReinstallsARackThatLostPowerWhileItWasInstalling(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, func(m *fleet.Machine) {
		m.Faults.InstallerError = "the power fails before it is through"
	}, fleet.Cluster{Name: "prod", ControlPlanes: 3, Workers: 1})}
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	run := startProcessOn(t, s.Fleet, "prod")
	configured := map[string]bool{}
	run.await("the configs of all nodes", func(e store.Event) bool {
		if e.State == "Configured" {
			configured[e.Node] = true
		}
		return len(configured) == len(s.Machines())
	})
	if err := run.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	run.end()
	s.provision("bmc", "power", "off", "--node", "node-[01-04]", "--yes").says(t, exitDone)
	for _, m := range s.Machines() {
		m.Faults.InstallerError = ""
	}
	commands := printedCommands(s.provision("plan").out)
	i := slices.IndexFunc(commands, func(c []string) bool { return slices.Contains(c, "--reinstall") })
	if i < 0 {
		t.Fatalf("the plan only has %q", commands)
	}
	provision(t, append(commands[i], "--yes", "--config", s.ConfigFile())...).says(t, exitDone)
	provision(t, "cluster", "health", "prod", "--config", s.ConfigFile()).says(t, exitDone)
}

func TestTheOnlyChangedNodeOfANewClusterIsLeftToInstall(t *testing.T) {
	t.Parallel()
	s := newSiteWithoutTime(t, fleet.Cluster{Name: "prod", ControlPlanes: 2})
	put(t, s.Fleet, "own.yaml", timePatch)
	edit(t, s.Fleet, "nodes/prod/node-01.yaml", "\nip:", "\nconfigPatches: [../../own.yaml]\nip:")
	s.provision("plan").says(t, exitDone, "next: provision install --cluster prod")
	s.provision("config", "apply", "--dry-run").says(t, exitRefused, "`provision install --cluster prod`")
}

func TestAnInstallationThatLosesPowerSaysSoAndItsCommandFinishesIt(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, nil, singleNode)}
	m := s.machine("node-01")
	s.provision("install", "--yes", "--until", "configured").says(t, exitDone)
	s.eventually("the boot from the disk", func() bool { return len(m.Boots()) == 2 })
	s.provision("bmc", "power", "off", "--node", "node-01", "--yes").says(t, exitDone)
	edit(t, s.Fleet, "provision.yaml", "installTimeout: 2m", "installTimeout: 1s")
	_, last := provisionCluster(t, s.Fleet, "prod")
	commands := printedCommands(last["node-01"].Hint)
	if len(commands) == 0 {
		t.Fatalf("the failure has no command: %+v", last["node-01"])
	}
	edit(t, s.Fleet, "provision.yaml", "installTimeout: 1s", "installTimeout: 2m")
	provision(t, append(commands[0], "--yes", "--config", s.ConfigFile())...).says(t, exitDone)
	s.provision("install", "--yes").says(t, exitDone)
	wantBootSources(t, m, "network", "disk", "disk")
}

func TestThePrintedCommandStartsOverWithANodeThatCannotPullItsInstaller(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, func(m *fleet.Machine) { m.Faults.PullFails = true }, singleNode)}
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	edit(t, s.Fleet, "provision.yaml", "installTimeout: 2m", "installTimeout: 5s")
	_, last := provisionCluster(t, s.Fleet, "prod")
	commands := printedCommands(last["node-01"].Hint)
	i := slices.IndexFunc(commands, func(c []string) bool { return slices.Contains(c, "--reinstall") })
	if i < 0 {
		t.Fatalf("the failure has no command that starts over: %+v", last["node-01"])
	}
	edit(t, s.Fleet, "provision.yaml", "installTimeout: 5s", "installTimeout: 2m")
	s.machine("node-01").Faults.PullFails = false
	provision(t, append(commands[i], "--yes", "--config", s.ConfigFile())...).says(t, exitDone)
}

func TestHealthLeadsToTheInstallationOfANodeThatIsNotInstalled(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 1, Workers: 1})}
	s.provision("install", "--yes", "--node", "node-01").says(t, exitDone)
	health := s.provision("cluster", "health")
	commands := printedCommands(health.out + health.err)
	if len(commands) == 0 || commands[0][0] != "install" {
		t.Fatalf("the first advice is no installation: %+v", health)
	}
	provision(t, append(commands[0], "--dry-run")...).says(t, exitDone, "1 to install")
}

func TestI21ACorrectedManifestReachesAClusterThatHasNeverBeenReady(t *testing.T) {
	t.Parallel()
	kubeapi.Need(t)

	s := upgradeSite{t, startFleet(t, fleet.Config{
		Clusters: []fleet.Cluster{singleNode}, MachineConfigs: true, Kubernetes: true, TimeScale: 0.01,
		Adjust: func(m *fleet.Machine) { m.Faults.NeverReady = true },
	})}
	edit(t, s.Fleet, "nodes/prod/_defaults.yaml", "talosconfig:", "configPatches: [../../p.yaml]\ntalosconfig:")
	put(t, s.Fleet, "p.yaml", inlineValues("typo", "cni"))

	install := func(until string) {
		run := startProcessOn(t, s.Fleet, "prod")
		run.await(until, mentions(until))

		if err := run.cmd.Process.Signal(syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}

		run.end()
	}

	install("is not ready")
	s.eventually("Talos to create the ConfigMap", func() bool {
		_, err := s.Kubernetes("prod").Client.CoreV1().ConfigMaps("default").Get(t.Context(), "cni", metav1.GetOptions{})

		return err == nil
	})

	put(t, s.Fleet, "p.yaml", inlineValues("right", "cni"))
	install("accepted its changed machine config")
	install("applied its corrected manifests")
	s.wantValue("cni", "right")
	s.wantPending()
}

func TestAControlPlaneThatLosesItsDiskBeforeTheBootstrapIsReinstalledByThePrintedCommand(t *testing.T) {
	t.Parallel()

	s := upgradeSite{t, newClusters(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 3})}
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	s.provision("install", "--yes", "--until", "installed").says(t, exitDone)

	if err := s.machine("node-02").Undergo(t.Context(), fleet.DiskSwap); err != nil {
		t.Fatal(err)
	}

	s.provision("bmc", "power", "on", "--node", "node-02", "--yes").says(t, exitDone)

	run := startProcessOn(t, s.Fleet, "prod")
	run.await("that node-02 is held", func(e store.Event) bool { return e.Node == "node-02" && e.State == string(lifecycle.Held) })

	if err := run.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}

	run.end()

	health := s.provision("cluster", "health")
	s.runQuoted(health.out+health.err, "--accept-data-loss", "--yes").says(t, exitDone)
	s.provision("cluster", "health").says(t, exitDone)
}

func TestANewControlPlaneGetsAnotherAddressByThePrintedCommand(t *testing.T) {
	t.Parallel()

	s := upgradeSite{t, newClusters(t, nil, singleNode)}
	edit(t, s.Fleet, "provision.yaml", "minRebootInterval: 10s", "minRebootInterval: 1ms")
	s.provision("install", "--yes", "--until", "installed").says(t, exitDone)

	old := s.machine("node-01").IP
	for _, file := range []string{"nodes/prod/node-01.yaml", "configs/prod/node-01.yaml"} {
		put(t, s.Fleet, file, strings.ReplaceAll(textOf(t, filepath.Join(folderOf(s.Fleet), file)), old.String(), old.Next().String()))
	}

	plan := s.provision("plan")
	s.runQuoted(plan.out+plan.err, "--reinstall", "--yes", "--until", "installed").says(t, exitDone, old.Next().String())
}
