package layout

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/setup/discovery"
)

func TestANewcomerBecomesLikeItsSiblingsAndNothingIsGuessed(t *testing.T) {
	t.Parallel()
	const (
		model = "installDisk: /dev/disk/by-id/wwn-N\ninstallDiskModel: Boot 480\n"
		plain = "installDisk: /dev/sda\n"
		bond  = "bond: {mode: active-backup, members: [0c:00:00:00:0N:01, 0c:00:00:00:0N:02]}\n"
	)
	for name, tt := range map[string]struct {
		first, second string // N is the sibling's number
		macs          string
		drives        int
		with          Completion
		want          string
	}{
		"a model":                {first: model, second: model, drives: 3, want: "worker 192.0.2.13 Boot 480"},
		"a model without checks": {first: model, second: model, with: Completion{Unchecked: true}, want: "worker 192.0.2.13"},
		"two models":             {first: model, second: strings.Replace(model, "480", "960", 1), want: "worker 192.0.2.13"},
		"the model of its role": {
			first: model, second: strings.Replace(model, "480", "960", 1) + "labels: {role: controlplane}\n", with: Completion{Role: ControlPlane}, want: "controlplane 192.0.2.13 Boot 960",
		},
		"a shared path":         {first: plain, second: plain, drives: 1, want: "worker 192.0.2.13 /dev/sda"},
		"a path among several":  {first: plain, second: plain, drives: 2, want: "worker 192.0.2.13"},
		"a slot among several":  {first: "installDisk: /dev/disk/by-path/a\n", second: "installDisk: /dev/disk/by-path/a\n", drives: 2, want: "worker 192.0.2.13 /dev/disk/by-path/a"},
		"a disk of one machine": {first: "installDisk: /dev/disk/by-id/a\n", second: "labels: {role: controlplane}\n", want: "worker 192.0.2.13"},
		"a NIC by its place":    {first: "interface: 0c:00:00:00:0N:02\n", second: "interface: 0c:00:00:00:0N:02\n", want: "worker 192.0.2.13 0c:00:00:00:03:02"},
		"NICs in two places":    {first: "interface: 0c:00:00:00:0N:01\n", second: "interface: 0c:00:00:00:0N:02\n", want: "worker 192.0.2.13"},
		"a bond, VLAN and MTU": {
			first: bond + "vlan: 120\nmtu: 9000\n", second: bond + "vlan: 120\nmtu: 9000\n", want: "worker 192.0.2.13 120 9000 active-backup 0c:00:00:00:03:01 0c:00:00:00:03:02",
		},
		"a bond of other NICs": {first: bond, second: bond, macs: "macs: [3c:00:00:00:03:01, 3c:00:00:00:03:02]\n"},
		"two VLANs":            {first: "vlan: 120\n", second: "vlan: 130\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const macs = "macs: [0c:00:00:00:0N:01, 0c:00:00:00:0N:02]\n"
			dir := t.TempDir()
			files := []discovery.Change{{File: "prod/_defaults.yaml", After: []byte("netmask: 24\n")}}
			for i, text := range []string{tt.first, tt.second} {
				if text = macs + "ip: 192.0.2.1N\ngateway: 192.0.2.1\n" + text; !strings.Contains(text, "labels") {
					text += "labels: {role: worker}\n"
				}
				files = append(files, discovery.Change{File: fmt.Sprintf("prod/n-%d.yaml", i+1), After: []byte(strings.ReplaceAll(text, "N", fmt.Sprint(i+1)))})
			}
			if _, err := discovery.Write(dir, files); err != nil {
				t.Fatal(err)
			}
			if tt.macs == "" {
				tt.macs = strings.ReplaceAll(macs, "N", "3")
			}
			n, notes := completed(t, dir, tt.with, tt.macs, tt.drives)
			got := fmt.Sprintln(n.Labels[RoleLabel], n.IP, n.InstallDisk, n.InstallDiskModel, n.Interface, n.VLAN, n.MTU, n.Bond.Mode, strings.Join(n.Bond.Members, " "))
			if got = strings.Join(strings.Fields(got), " "); got != tt.want || len(notes) == 0 || (n.IP != "") != (n.Gateway == "192.0.2.1") {
				t.Errorf("%q with the gateway %q, want %q; notes: %q", got, n.Gateway, tt.want, notes)
			}
			if sibling, _ := os.ReadFile(filepath.Join(dir, "prod/n-1.yaml")); string(sibling) != string(files[1].After) || n.Origin("addresses").File != "prod/_defaults.yaml" {
				t.Errorf("the range is in %s, and a sibling's file is\n%s", n.Origin("addresses"), sibling)
			}
		})
	}
}

// completed adds the node n-3 to an inventory.
func completed(t *testing.T, dir string, c Completion, text string, drives int) (inventory.Node, []string) {
	t.Helper()
	var err error
	if c.Pool, err = new(Layout).ParsePool("192.0.2.11-192.0.2.20/24", c.Site); err != nil {
		t.Fatal(err)
	}
	newcomer := &Newcomer{File: "prod/n-3.yaml", Drives: drives}
	changes, err := c.Complete(dir, "prod", []discovery.Change{{File: newcomer.File, After: []byte(text)}}, []*Newcomer{newcomer})
	if err == nil {
		_, err = discovery.Write(dir, changes)
	}
	if err != nil {
		t.Fatal(err)
	}
	tree, findings, err := inventory.Load(dir)
	if err != nil || findings.HasErrors() {
		t.Fatalf("%v\n%s", err, findings)
	}
	return tree.Nodes[2], newcomer.Notes
}
