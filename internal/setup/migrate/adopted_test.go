package migrate_test

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/provisioner/machineconfig"
)

func TestTheTemplatesOfAnAdoptedClusterAreMigrated(t *testing.T) {
	const bond = "machine: {network: {nameservers: [10.20.0.53], interfaces: [{interface: bond0, mtu: 9000, bond: {mode: active-backup, interfaces: [eno1, eno2]}, vlans: [{vlanId: 40, addresses: ['{{ .cidr }}']}]}]}}\n"
	for name, c := range map[string]struct{ contract, fields, patch string }{
		"a bond":           {"v1.13", "mtu: 9000\nvlan: 40\ndns0: 10.20.0.53\nbond: {members: [eno1, eno2], mode: active-backup}\n", bond},
		"a plain NIC":      {"v1.13", "", "machine: {network: {interfaces: [{interface: eno1, addresses: ['{{ .cidr }}']}]}}\n"},
		"DHCP, a selector": {"v1.13", "", "machine: {install: {diskSelector: {serial: '{{ .serial }}'}}}\n"},
		"no documents":     {"v1.10", "", "machine: {sysctls: {vm.a: b}}\n"},
	} {
		t.Run(name, func(t *testing.T) {
			tree := files{defaults: folders + "networkFrom: patches\nnetmask: 24\n" + c.fields}
			for i, node := range []string{"cp1", "cp2", "w1"} {
				number := string(rune('1' + i))
				tree["nodes/k8s/"+node+".yaml"] = "serial: S" + number + "\nip: 10.20.0." + number + "\nlabels: {role: " + []string{"controlplane", "controlplane", "worker"}[i] + "}\n"
			}
			theirs := newSite(t, c.contract, tree)
			theirs.write(files{"c/all/theirs.yaml.tmpl": c.patch})
			running := make([]machineconfig.RunningNode, 0, 3)
			for _, n := range theirs.nodes() {
				config, _, err := machineconfig.Source{Inventory: theirs.path("nodes")}.Read(n)
				running = append(running, machineconfig.RunningNode{Node: n, Config: must(config, err)})
			}
			d := must(machineconfig.Derive(running))
			for _, f := range d.Files[1:] {
				tree["c/"+f.Path] = string(f.Data)
			}
			for _, r := range d.Nodes {
				file := "nodes/" + r.Node.File
				if label := r.Node.Labels[machineconfig.AutoHostnameLabel]; label != "" {
					tree[file] = strings.Replace(tree[file], "}", ", "+machineconfig.AutoHostnameLabel+": "+label+"}", 1)
				}
				if r.Node.InstallDisk == "" {
					tree[file] += "installDisk: null\n"
				}
			}
			newSite(t, c.contract, tree).migrate()
		})
	}
}
