package dashboardtest

import (
	"fmt"
	"strings"
	"time"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/inventory/identity"
	"github.com/talos-provision/provision/provisioner/api"
	"github.com/talos-provision/provision/provisioner/state/store"
)

// Size is the number of clusters and of all nodes.
type Size struct{ Clusters, Nodes int }

// Fleet returns the data of a busy fleet at a moment. Most nodes are up, some are in progress, and
// about one in forty has failed. Without nodes, it is a new installation.
func Fleet(size Size, now time.Time) Data {
	d := Data{
		Boots: map[string]store.Boot{}, Conflicts: map[string]string{},
		Inventory: api.InventoryInfo{Source: "/etc/provision/nodes", Generation: "9b1f6c2d0a47", Loaded: now.Add(-26 * time.Minute), Clusters: size.Clusters, Nodes: size.Nodes},
		Health: []api.Check{
			{Name: "site", OK: true, What: "leads the site and serves machines"},
			{Name: "state", OK: true, What: "the state store is reachable"},
			{Name: "inventory", OK: true, What: "the latest inventory is in use"},
		},
	}
	for i := range size.Nodes {
		d.add(i, size, now, situationOf(i))
	}
	if size.Nodes > 0 {
		d.addRuns(size, now)
		d.addProblems(size, now)
		d.addComparisons(now)
		d.addStatuses(now)
		d.addBackups(now)
	}
	return d
}

// Named returns the first node of a cluster in a state, or "" if there is none.
func (d *Data) Named(cluster, state string) string {
	for _, n := range d.Nodes {
		if n.Cluster == cluster && n.State == state {
			return n.Name
		}
	}
	return ""
}

func clusterName(i int) string {
	names := []string{"k8s-prod", "k8s-stage", "storage", "edge-paris", "edge-oslo", "lab"}
	if i < len(names) {
		return names[i]
	}
	return fmt.Sprintf("pool-%02d", i)
}

// situation is a state of a node, with its texts.
type situation struct{ state, message, err, cause, hint string }

var situations = []situation{
	{"Ready", "Talos is running, Kubernetes says Ready", "", "", ""},
	{"Maintenance", "Talos v1.13.9 is in maintenance mode, and it is this machine by board serial", "", "", ""},
	{"Booting", "initramfs 46 % of 34 MB", "", "", ""},
	{"PowerCycled", "the BMC accepted the power-on", "", "", ""},
	{"Armed", "waiting for its turn in the power window", "", "", ""},
	{"Failed", "", "no DHCP request of this machine within 15 minutes of power-on, after 2 power cycles", "no DHCP seen", "check that the node's first network port is in the provisioning network, untagged, with portfast, and that network boot is enabled in its BIOS; `provision doctor` checks this host"},
	{"Held", "", "a Talos with a machine config answers at 10.20.0.17", "already configured", "to wipe and reinstall it, pass it to --reinstall"},
	{"Failed", "", "the BMC refused the account root", "BMC authentication", "check bmc.username and the password in bmc.passwordEnv or bmc.passwordFile; only one attempt was made, so that the account is not locked"},
}

// situationOf returns the situation of the node with a number, or the zero one if no run has worked on it.
func situationOf(i int) situation {
	switch {
	case i%41 == 9:
		return situations[5]
	case i%97 == 4:
		return situations[6]
	case i%193 == 7:
		return situations[7]
	case i%11 == 3:
		return situations[2+i%3]
	case i%13 == 6:
		return situation{}
	case i%7 == 5:
		return situations[1]
	}
	return situations[0]
}

func (d *Data) add(i int, size Size, now time.Time, l situation) {
	per := (size.Nodes + size.Clusters - 1) / size.Clusters
	cluster, name := clusterName(i/per), fmt.Sprintf("node-%02d", i%per+1)
	if per >= 100 {
		name = fmt.Sprintf("node-%03d", i%per+1)
	}
	role := "worker"
	if i%per < 3 {
		role = "controlplane"
	}
	board := fmt.Sprintf("VM%03dS%06d", 100+i%900, i)
	serial := fmt.Sprintf("S166%06d", i/4)
	uuid := fmt.Sprintf("7a1e%04x-0000-4000-8000-0cc47a%06x", i%65536, i)
	mac := fmt.Sprintf("0c:c4:7a:%02x:%02x:%02x", i>>16&255, i>>8&255, i&255)
	ip, bmc := fmt.Sprintf("10.20.%d.%d", i/250, i%250+2), fmt.Sprintf("10.30.%d.%d", i/250, i%250+2)
	d.Fleet = append(d.Fleet, api.InventoryNode{
		Cluster: cluster, Node: name, File: cluster + "/" + name + ".yaml", Install: true, IP: ip, BMC: "https://" + bmc, TalosVersion: "v1.13.9",
		SchematicID: "376567988ad370138ad8b2698212367b8edcb69b5fd68c80be1f2ec7d603b4ba", Arch: "amd64", Labels: map[string]string{"rack": fmt.Sprintf("r%02d", i/40+1), "role": role},
		KubernetesVersion: "v1.35.2", Facts: identity.Facts{Serial: board},
	})
	d.Inventory.Install++
	if l.state == "" {
		return
	}
	run := "20261130T203112Z-" + cluster
	n := store.Node{
		Cluster: cluster, Name: name, Run: run, State: l.state, Since: now.Add(-time.Duration(20+i*37%2900) * time.Second), Message: l.message, Error: l.err, Cause: l.cause, Hint: l.hint,
		Attempts: 1 + i%41/40, LastPowerOn: now.Add(-52 * time.Minute), Facts: identity.Facts{Serial: serial, BoardSerial: board, ChassisSerial: "C" + serial, UUID: uuid, MACs: []string{mac, mac[:15] + "fe"}},
		Vendor: "Supermicro", Model: "SYS-2029BT-HNR", Address: ip, IdentifiedBy: identity.KeyBoardSerial,
	}
	n.Role, n.Goal, n.Power, n.PowerSeen = role, "ready", "On", n.Since
	switch l.state {
	case "Armed":
		n.Power = "Off"
	case "Booting":
		n.Progress = &store.Progress{File: "initramfs-amd64.xz", Bytes: 15_728_640, Total: 33_554_500}
		n.Usual = &store.Usual{Seconds: 247, Stays: 20, Late: now.Sub(n.Since) > 9*time.Minute}
	case "Ready", "Maintenance":
		n.TalosVersion, n.Goal = "v1.13.9", strings.ToLower(l.state)
		n.TalosFacts = identity.Facts{Serial: serial, UUID: uuid, MACs: []string{mac, mac[:15] + "fe"}}
		n.BootMAC, n.Hardware = mac, &store.Hardware{
			Disks: []store.Disk{{Path: "/dev/sda", Size: 480e9, Type: "ssd", Transport: "sata", Model: "MZ7L3480", Serial: fmt.Sprintf("D%07d", i)}},
			Cards: []store.Card{{Name: "eno1", MAC: mac, Carrier: true, Speed: 25000, Driver: "i40e"}, {Name: "eno2", MAC: mac[:15] + "fe", Driver: "i40e"}},
		}
	case "Failed":
		n.Attempts = 2
		if l.cause == "BMC authentication" {
			n.Power, n.PowerSeen = "", time.Time{}
		}
	}
	d.Nodes = append(d.Nodes, n)
	if l.state != "Failed" && l.state != "Held" {
		d.addBoot(n, now)
	}
	if len(d.Events) < 4000 {
		d.addEvents(n)
	}
}

// addBoot adds the last boot script of a node.
func (d *Data) addBoot(n store.Node, now time.Time) {
	d.Boots[n.Cluster+"/"+n.Name] = store.Boot{
		Cluster: n.Cluster, Node: n.Name, Time: now.Add(-50 * time.Minute), Source: "10.20.9.41", Arch: "amd64", Platform: "efi", Kind: "install",
		Facts:        identity.Facts{Serial: n.Facts.Serial, BoardSerial: n.Facts.BoardSerial, UUID: n.Facts.UUID, MACs: n.Facts.MACs[:1]},
		Manufacturer: "Supermicro", Product: "SYS-2029BT-HNR", Reason: "its run waits for it",
		Script: "#!ipxe\n# " + n.Name + " of " + n.Cluster + "\nkernel http://10.20.0.1:8080/assets/376567988ad3/v1.13.9/kernel-amd64 initrd=initramfs talos.platform=metal console=tty0 init_on_alloc=1 slab_nomerge pti=on ip=" +
			n.Address + "::10.20.0.1:255.255.0.0:" + n.Name + ":eth0:off\ninitrd --name initramfs http://10.20.0.1:8080/assets/376567988ad3/v1.13.9/initramfs-amd64.xz\nboot\n",
	}
}

// addEvents adds the events that led to a node's state.
func (d *Data) addEvents(n store.Node) {
	previous := ""
	steps := []situation{
		{"Identified", "it is this node's machine by board serial " + n.Facts.BoardSerial, "", "", ""}, {"Armed", "the one-time network boot is set, and read back", "", "", ""},
		{"Armed", "powering off", "", "", ""}, {"PowerCycled", "the BMC accepted the power-on", "", "", ""}, {"Booting", "requested its boot script from 10.20.9.41", "", "", ""},
		{n.State, n.Message, n.Error, n.Cause, n.Hint},
	}
	for i, s := range steps {
		if s.state == n.State && i < len(steps)-1 || n.State == "Failed" && s.state == "Booting" || n.State == "Held" && i > 0 && i < len(steps)-1 {
			continue
		}
		d.Events = append(d.Events, store.Event{
			Time: n.Since.Add(-time.Duration(len(steps)-1-i) * 41 * time.Second), Run: n.Run, Cluster: n.Cluster, Node: n.Name, State: s.state, Previous: previous,
			Message: s.message, Error: s.err, Cause: s.cause, Hint: s.hint,
		})
		previous = s.state
	}
}

// addHistory adds the newest run of a cluster and the ones before it to the history.
func (d *Data) addHistory(newest api.RunInfo, now time.Time) {
	day := func(n int) time.Time { return now.AddDate(0, 0, -n) }
	p := store.Past{ID: newest.ID, Cluster: newest.Cluster, Target: "ready", By: newest.By, Started: newest.Started, Finished: newest.Finished, Nodes: newest.Nodes, Outcome: store.PastRunning}
	if newest.Summary != nil {
		if p.Outcome, p.Failed = store.PastDone, len(newest.Summary.Failed); p.Failed > 0 {
			p.Outcome = store.PastFailed
		}
	}
	p.Commit = store.PastCommit{Hash: "4f2a9c1e8b7d6a5f4e3d2c1b0a9f8e7d6c5b4a39", Author: "Mei Chen <mei@example.com>", Subject: "Add rack 12 to " + p.Cluster}
	bump := store.PastCommit{Hash: "b81d03e5c4a6f7980a1b2c3d4e5f60718293a4b5", Author: "Alice Novak <alice@example.com>", Subject: "Upgrade Talos to v1.13.9", Dirty: true}
	d.History = append(d.History, p,
		store.Past{ID: "u2-" + p.Cluster, Cluster: p.Cluster, Upgrade: true, Target: "v1.13.9", By: "user alice", Started: day(12), Finished: day(12).Add(94 * time.Minute), Nodes: p.Nodes, Outcome: store.PastDone},
		store.Past{ID: "u1-" + p.Cluster, Cluster: p.Cluster, Upgrade: true, Target: "v1.13.9", By: "user alice", Started: day(13), Finished: day(13).Add(11 * time.Minute), Nodes: p.Nodes, Failed: 1, Outcome: store.PastFailed, Error: "a node failed to upgrade", Commit: bump},
		store.Past{ID: "r1-" + p.Cluster, Cluster: p.Cluster, Target: "ready", By: "user bob", Started: day(41), Finished: day(41).Add(31 * time.Minute), Nodes: p.Nodes - 1, Outcome: store.PastStopped},
	)
}

// addRuns adds a run for each cluster, and an upgrade.
func (d *Data) addRuns(size Size, now time.Time) {
	for i := range size.Clusters {
		cluster := clusterName(i)
		r := api.RunInfo{ID: "20261130T203112Z-" + cluster, Cluster: cluster, Started: now.Add(-time.Duration(55+i*7) * time.Minute), By: "user root", States: map[string]int{}}
		for _, n := range d.Nodes {
			if n.Cluster == cluster {
				r.States[n.State]++
				r.Nodes++
			}
		}
		if i%3 == 2 {
			r.Finished = now.Add(-9 * time.Minute)
			d.finishNodes(cluster)
			r.Summary = &api.RunSummary{Run: r.ID}
			for _, n := range d.Nodes {
				if n.Cluster == cluster && n.State == "Failed" {
					r.Summary.Failed = append(r.Summary.Failed, n)
				}
			}
		}
		d.Runs = append(d.Runs, r)
		d.addHistory(r, now)
	}
	d.Upgrades = []api.UpgradeInfo{{
		ID: "upgrade-1", Cluster: clusterName(size.Clusters - 1), Target: "v1.14.1", Started: now.Add(-16 * time.Minute), Active: true, By: "user alice", Nodes: []api.UpgradeNode{
			{Node: "node-01", Role: "controlplane", State: "Upgraded", From: "v1.13.9", Since: now.Add(-9 * time.Minute), Message: "runs v1.14.1, and the cluster is healthy"},
			{Node: "node-02", Role: "worker", State: "Cordoned", From: "v1.13.9", Since: now.Add(-2 * time.Minute), Message: "3 pods are left: default/web-7c9d8b5f4-x2x4q, default/web-7c9d8b5f4-9nq5z, monitoring/prometheus-0"},
			{Node: "node-03", Role: "worker", State: "Failed", From: "v1.13.9", Since: now.Add(-4 * time.Minute), Error: "it runs v1.13.9 after its reboot", Hint: "check the installer output, then run `provision resume --cluster k8s-prod`"},
		},
	}}
}

// addProblems adds what needs the attention of a person: collisions, holds, unknown machines, and
// for large fleets a refused inventory.
func (d *Data) addProblems(size Size, now time.Time) {
	d.KernelLog = []string{
		"kern: info: [2026-11-30T21:24:02Z]: Command line: talos.platform=[hidden] console=[hidden]",
		"kern: info: [2026-11-30T21:24:04Z]: ixgbe 0000:3b:00.0 enp59s0f0: NIC Link is Up 10 Gbps, Flow Control: RX/TX",
		"user: warning: [2026-11-30T21:24:09Z]: [talos] this machine is reachable at:",
	}
	first := clusterName(0)
	frozen := []string{first + "/" + d.Fleet[1].Node, first + "/" + d.Fleet[2].Node}
	d.Collisions = []api.Collision{
		{Key: identity.KeyBoardSerial, Value: "VM101S000001", Nodes: frozen, Frozen: frozen},
		{Key: identity.KeySerial, Value: "S166000000", Nodes: []string{first + "/" + d.Fleet[0].Node, frozen[0], frozen[1], first + "/" + d.Fleet[3].Node}},
		{Key: identity.KeyChassisSerial, Value: "CS166000000", Nodes: []string{first + "/" + d.Fleet[0].Node, frozen[0], frozen[1], first + "/" + d.Fleet[3].Node}},
	}
	for _, id := range frozen {
		d.Conflicts[id] = "board serial VM101S000001 is claimed by " + frozen[0] + " and " + frozen[1] + ": a board is one machine, so none of them is touched until one boardSerial, serial or bmc.address is fixed"
	}
	d.Holds = []store.Hold{{Cluster: first, Node: d.Fleet[3].Node, Reason: "memory is being replaced, ticket 4711", By: "user alice", Since: now.Add(-3 * time.Hour)}}
	d.Unknown = []store.Unknown{
		{Seen: now.Add(-4 * time.Minute), Times: 3, Source: "10.20.9.88", Facts: identity.Facts{Serial: "S166009911", BoardSerial: "VM177S009911", UUID: "7a1effff-0000-4000-8000-0cc47affff01", MACs: []string{"0c:c4:7a:ff:ff:01"}}, Arch: "amd64", Platform: "efi", Manufacturer: "Supermicro", Product: "SYS-2029BT-HNR", NICs: []string{"0c:c4:7a:ff:ff:01", "0c:c4:7a:ff:ff:02"}, Reason: "nobody's: no node has one of its serials, its UUID or its MACs"},
		{Seen: now.Add(-95 * time.Minute), Times: 1, Source: "10.20.9.90", Facts: identity.Facts{Serial: "To be filled by O.E.M.", UUID: "03000200-0400-0500-0006-000700080009", MACs: []string{"52:54:00:12:34:56"}}, Arch: "amd64", Platform: "pcbios", Manufacturer: "QEMU", Product: "Standard PC (Q35 + ICH9, 2009)", Reason: "nobody's: no node has its MAC"},
	}
	if size.Nodes > 100 {
		d.Inventory.Refused = &api.Refusal{Generation: "c07e11d4f3aa", Time: now.Add(-3 * time.Minute), Findings: []inventory.Finding{
			{Severity: inventory.Error, Rule: "ip-unique", File: first + "/node-017.yaml", Line: 3, Column: 5, Field: "ip", Message: "10.20.0.17 is the address of k8s-prod/node-016 too", Hint: "give each node its own address"},
		}}
	}
}

// finishNodes takes the nodes of a cluster that are on their way to Ready, as the end of their run does.
func (d *Data) finishNodes(cluster string) {
	for i := range d.Nodes {
		if n := &d.Nodes[i]; n.Cluster == cluster && n.Error == "" {
			n.State, n.Message, n.Power, n.TalosVersion, n.Progress, n.Usual = situations[0].state, situations[0].message, "On", "v1.13.9", nil, nil
		}
	}
}
