package cli_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/fleet"
	"github.com/talos-provision/provision/provisioner/api"
)

var singleNode = fleet.Cluster{Name: "prod", ControlPlanes: 1}

func wantBootSources(t *testing.T, m *fleet.Machine, want ...string) {
	t.Helper()
	boots := m.Boots()
	got := make([]string, len(boots))
	for i, boot := range boots {
		got[i] = boot.Source
		if boot.Kexec {
			got[i] = "kexec"
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s has booted %q, want %q", m.Name, got, want)
	}
}

func TestI28TheFirmwareBootsAnInstallationUnlessThatIsWaived(t *testing.T) {
	t.Parallel()
	const waived = "talos:\n  kexec: true\n"
	for name, tc := range map[string]struct {
		atBoot, atInstall string
		want              []string
	}{
		"by default":                     {"talos:\n", "talos:\n", []string{"network", "disk"}},
		"with talos.kexec":               {waived, waived, []string{"network", "kexec"}},
		"after a boot that allows kexec": {waived, "talos:\n", []string{"network", "kexec", "disk"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := upgradeSite{t, newClusters(t, nil, singleNode)}
			edit(t, s.Fleet, "provision.yaml", "talos:\n", tc.atBoot)
			s.provision("install", "--yes", "--until", "maintenance").says(t, exitDone)
			edit(t, s.Fleet, "provision.yaml", tc.atBoot, tc.atInstall)
			s.provision("install", "--yes").says(t, exitDone)
			wantBootSources(t, s.machine("node-01"), tc.want...)
		})
	}
}

func TestI28ANodeWhoseFirmwarePrefersAnotherDiskFailsUntilItsBootOrderIsFixed(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, func(m *fleet.Machine) {
		m.AddOtherSystem("/dev/vdb")
		m.OtherSystemFirst.Store(true)
	}, singleNode)}
	s.provision("install", "--yes", "--until", "maintenance").says(t, exitDone)
	s.provision("plan").says(t, exitDone, "/dev/vdb")
	s.provision("install", "--yes", "--until", "configured").says(t, exitDone)
	s.eventually("the boot of the other system", func() bool { return len(s.machine("node-01").Boots()) == 2 })

	edit(t, s.Fleet, "provision.yaml", "installTimeout: 2m", "installTimeout: 2s")
	_, last := provisionCluster(t, s.Fleet, "prod")
	failure := last["node-01"]
	if failure.Cause != string(api.CauseNotInstalled) || !strings.Contains(failure.Error, "/dev/vdb") || !strings.Contains(failure.Hint, "/dev/vda") {
		t.Fatalf("want a failure that names both disks, got %+v", failure)
	}

	edit(t, s.Fleet, "provision.yaml", "installTimeout: 2s", "installTimeout: 2m")
	s.machine("node-01").OtherSystemFirst.Store(false)
	commands := printedCommands(failure.Hint)
	provision(t, append(commands[0], "--config", s.ConfigFile())...).says(t, exitDone)
	for _, command := range commands[1:3] {
		provision(t, append(command, "--yes", "--config", s.ConfigFile())...).says(t, exitDone)
	}
	wantBootSources(t, s.machine("node-01"), "network", "disk", "disk")
	provision(t, "cluster", "health", "prod", "--config", s.ConfigFile()).says(t, exitDone)
	s.provision("plan", "--reinstall", "node-01", "--accept-data-loss").says(t, exitDone, "/dev/vdb")
}

func TestI13AControlPlaneThatJoinsEtcdIsNotRebootedForItsBootOrder(t *testing.T) {
	t.Parallel()
	s := upgradeSite{t, newClusters(t, nil, fleet.Cluster{Name: "prod", ControlPlanes: 2})}
	edit(t, s.Fleet, "provision.yaml", "talos:\n", "talos:\n  kexec: true\n")
	s.provision("install", "--yes", "--until", "maintenance").says(t, exitDone)
	edit(t, s.Fleet, "provision.yaml", "kexec: true", "kexec: false")
	const second = "nodes/prod/node-02.yaml"
	text := textOf(t, filepath.Join(folderOf(s.Fleet), second))
	if err := os.Remove(filepath.Join(folderOf(s.Fleet), second)); err != nil {
		t.Fatal(err)
	}
	s.provision("install", "--yes").says(t, exitDone)
	put(t, s.Fleet, second, text)
	s.provision("install", "--yes").says(t, exitDone, "--node node-02 --powercycle")
	wantBootSources(t, s.machine("node-02"), "network", "kexec")
}

func TestI28ANodeThatTalosDoesNotRebootIsNotInstalledBeforeItHasBootedItsDisk(t *testing.T) {
	t.Parallel()

	s := upgradeSite{t, newClusters(t, nil, singleNode)}

	const file = "configs/prod/node-01.yaml"

	config := textOf(t, filepath.Join(folderOf(s.Fleet), file))
	put(t, s.Fleet, file, regexp.MustCompile(`installer:\n +image: .*\n`).ReplaceAllString(config, ""))

	s.provision("install", "--yes").says(t, exitDone)
	wantBootSources(t, s.machine("node-01"), "network", "disk")
}

func TestANodeWhoseConfigHasAnotherAddressIsFoundThere(t *testing.T) {
	t.Parallel()

	s := upgradeSite{t, newClusters(t, nil, oneAndOne...)}

	const file = "configs/prod/node-02.yaml"

	ip := s.machine("node-02").IP
	config := textOf(t, filepath.Join(folderOf(s.Fleet), file))
	put(t, s.Fleet, file, strings.Replace(config, ip.String()+"/", ip.Next().String()+"/", 1))

	s.provision("install", "--yes").says(t, exitDone, ip.Next().String())
}
