package machineconfig_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestANodeThatLacksAValueIsAWarningAndAWrongValueAnError(t *testing.T) {
	t.Parallel()
	const (
		node      = "install: true\nserial: S1001\nkernelArgs: talos.platform=metal slab_nomerge pti=on\n"
		worker    = node + "labels: {role: worker}\n"
		addressed = "ip: 10.20.0.11/24\ngateway: 10.20.0.1\ninterface: eno1\n"
	)
	unfinished := []inventory.Rule{inventory.RuleConfigUnfinished}
	for name, tt := range map[string]struct {
		file   string
		want   []inventory.Rule
		errors bool
	}{
		"no role":            {file: node + addressed + "configPatches: ['{{ .labels.role }}/']\n", want: unfinished},
		"no role for a path": {file: node + "machineConfig: '{{ .labels.role }}.yaml'\n", want: unfinished},
		"no address":         {file: worker + "addresses: 10.20.0.11-10.20.0.20/24\n", want: unfinished},
		"no disk":            {file: worker + addressed + "installDisk: null\n", want: unfinished},
		"DHCP":               {file: worker},
		"a spare":            {file: "serial: S1001\n"},
		"a misspelt role":    {file: node + "labels: {role: Worker}\naddresses: 10.20.0.11-10.20.0.20/24\n", want: []inventory.Rule{inventory.RuleConfigType}, errors: true},
		"a missing file":     {file: node + "machineConfig: '{{ .name }}.config'\n", want: []inventory.Rule{inventory.RuleConfigFile}, errors: true},
	} {
		for _, version := range []string{"v1.13.9", "v1.14.1"} {
			findings := configtest.Generating(t, version, version, map[string]string{"nodes/k8s/n1.yaml": tt.file}).Check(t)
			var got []inventory.Rule
			for _, f := range findings {
				if f.Rule != inventory.RuleConfigTalos || f.Severity == inventory.Error {
					got = append(got, f.Rule)
				}
			}
			if !slices.Equal(got, tt.want) || findings.HasErrors() != tt.errors {
				t.Errorf("%s with %s: want %v, and got\n%s", name, version, tt.want, findings)
			}
		}
	}
}

// I14: only a caller that knows the machine may do without the config.
func TestI14TheConfigOfANodeWithoutARoleIsUnknownAndNotAbsent(t *testing.T) {
	t.Parallel()
	s := configtest.Generating(t, "v1.14.1", "v1.14", map[string]string{"nodes/k8s/n1.yaml": "serial: S1001\n"})
	if _, _, err := s.Source.Read(s.One(t)); !errors.Is(err, machineconfig.ErrNoRole) {
		t.Errorf("the error is %v", err)
	}
}

func TestTheModelOfTheInstallDiskMustMatchExactlyOne(t *testing.T) {
	t.Parallel()
	const node = "labels: {role: worker}\ninstallDisk: null\ninstallDiskModel: Boot 480\n"
	data, boot := talos.Disk{DevPath: "/dev/sda", Model: "Data", Transport: "sata"}, talos.Disk{DevPath: "/dev/sdb", Model: "Boot 480", Transport: "sata"}
	twin := talos.Disk{DevPath: "/dev/sdc", Model: boot.Model, Transport: "sata"}
	for version, patch := range map[string]string{
		"v1.13.9": "machine: {install: {disk: /dev/sda}}\n",
		"v1.14.1": "apiVersion: v1alpha1\nkind: UnattendedInstallConfig\nprovisioning: {diskSelector: {match: disk.dev_path == '/dev/sda'}}\n",
	} {
		s := configtest.Generating(t, version, version, map[string]string{"nodes/k8s/n1.yaml": node})
		s.Source.Registry = "factory.example.net"
		c := s.Render(t)
		if disk, err := c.SelectDisk([]talos.Disk{data, boot}); err != nil || disk.DevPath != boot.DevPath || s.Check(t).HasErrors() {
			t.Errorf("%s selects %q: %v\n%s", version, disk.DevPath, err, s.Check(t))
		}
		if want := (machineconfig.Cluster{TalosVersion: version, Schematic: configtest.Vanilla, Registry: s.Source.Registry}).Image(); c.Install().Image != want {
			t.Errorf("%s installs %q, and not %s", version, c.Install().Image, want)
		}
		for _, disks := range [][]talos.Disk{{data}, {data, boot, twin}} {
			if disk, err := c.SelectDisk(disks); !errors.Is(err, machineconfig.ErrInstallDisk) {
				t.Errorf("%s selects %q of %d disks: %v", version, disk.DevPath, len(disks), err)
			}
		}
		s = configtest.Generating(t, version, version, map[string]string{"nodes/k8s/n1.yaml": node + "configPatches: [../../p.yaml]\n", "p.yaml": patch})
		if !slices.ContainsFunc(s.Check(t), func(f inventory.Finding) bool { return f.Rule == inventory.RuleConfigDisk }) {
			t.Errorf("%s takes a patch with another disk", version)
		}
	}
}

func TestI20ARunningNodeKeepsTheAddressAndDiskThatAnEditHasTaken(t *testing.T) {
	t.Parallel()
	const node, ip = "labels: {role: worker}\nnetmask: 24\ninterface: eno1\naddresses: 10.20.0.11-10.20.0.20/24\n", "ip: 10.20.0.11\n"
	running := configtest.Generating(t, "v1.14.1", "v1.14", map[string]string{"nodes/k8s/n1.yaml": node + ip}).Render(t)
	for file, refused := range map[string]bool{node: true, node + ip + "installDisk: null\n": true, node + ip + "installDisk: /dev/sdb\n": false} {
		s := configtest.Generating(t, "v1.14.1", "v1.14", map[string]string{"nodes/k8s/n1.yaml": file})
		c, _, err := s.Source.Read(s.One(t))
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Lacks(s.One(t), running, ""); (err != nil) != refused {
			t.Errorf("%q: %v", file, err)
		}
	}
}
