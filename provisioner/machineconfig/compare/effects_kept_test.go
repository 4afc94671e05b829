package compare_test

import (
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
)

func TestI21AnMTUThatLeavesTheConfigIsSetBackFirst(t *testing.T) {
	t.Parallel()

	const (
		legacy = "machine: network: {interfaces: "
		bond   = "BondConfig name: bond0, links: [eth0], bondMode: active-backup"
		vlan   = " + VLANConfig name: v, parent: bond0, vlanID: 7"
		alias  = "LinkAliasConfig name: net0, selector: {match: 'true'} + "
	)

	for name, tt := range map[string]struct{ before, after, want string }{
		"the key":         {"LinkConfig name: eth0, mtu: 9000", "LinkConfig name: eth0", "LinkConfig name: eth0, mtu: 1500"},
		"its document":    {"LinkConfig name: eth0, mtu: 1400", "", "LinkConfig name: eth0, mtu: 1500"},
		"behind an alias": {alias + "LinkConfig name: net0, mtu: 9000", alias + "LinkConfig name: net0", alias + "LinkConfig name: net0, mtu: 1500"},
		"one of two legacy links": {
			legacy + "[{interface: a, mtu: 9000}, {interface: b, mtu: 9000}]}", legacy + "[{interface: a, mtu: 9000}, {interface: b}]}",
			legacy + "[{interface: a, mtu: 9000}, {interface: b, mtu: 1500}]}",
		},
		"a bond with its VLAN": {bond + ", mtu: 9000" + vlan + ", mtu: 9000", bond + vlan, bond + ", mtu: 1500" + vlan + ", mtu: 1500"},

		"another value":       {"LinkConfig name: eth0, mtu: 9000", "LinkConfig name: eth0, mtu: 1400", ""},
		"the default":         {"LinkConfig name: eth0, mtu: 1500", "LinkConfig name: eth0", ""},
		"the whole bond":      {bond + ", mtu: 9000", "", ""},
		"moved to a document": {legacy + "[{interface: a, mtu: 9000}]}", "LinkConfig name: a, mtu: 9000", ""},
	} {
		reset := configtest.Compare(t, written(t, tt.before), written(t, tt.after)).MTUReset

		if isReset := reset.Data() != nil; isReset != (tt.want != "") {
			t.Errorf("%s: there is a reset: %t", name, isReset)
		} else if isReset {
			if d := configtest.Compare(t, reset, written(t, tt.want)); len(d.Keys) > 0 {
				t.Errorf("%s: the reset differs in %s", name, configtest.KeysOf(d))
			}
		}
	}
}

func TestI21ASettingThatTheKernelKeepsNeedsARebootToGo(t *testing.T) {
	t.Parallel()

	const (
		bond  = "BondConfig name: bond0, links: [eth0], bondMode: active-backup"
		vlan  = " + VLANConfig name: v, parent: bond0, vlanID: 7"
		rings = "EthernetConfig name: eth0, rings: {rx: 4096"
	)

	checkEffects(t, []effectCase{
		{"", rings + "}", "now"},
		{rings + "}", "", "reboot"},
		{rings + ", tx: 4096}", rings + "}", "reboot"},
		{rings + ", tx: 4096}", rings + ", tx: 512}", "now"},
		{"LinkConfig name: eth0, multicast: false", "LinkConfig name: eth0", "reboot"},
		{bond + ", hardwareAddr: '02:00:00:00:00:01'", bond, "reboot"},
		{bond + ", mtu: 9000" + vlan + ", mtu: 1500", bond + ", mtu: 9000" + vlan, "reboot"},
		{bond + vlan + ", mtu: 1400", bond + vlan, "now"},
		{bond + vlan + ", mtu: 1400, multicast: false", bond, "now"},
	})
}

func TestOnlyARuleThatNamesAPortRestrictsItOnPurpose(t *testing.T) {
	t.Parallel()

	const (
		block = "NetworkDefaultActionConfig ingress: block"
		rule  = "NetworkRuleConfig name: a, portSelector: {protocol: tcp, ports: [30000-32767]}, ingress: "
	)

	for config, want := range map[string]bool{
		block: false,
		block + " + " + rule + "[{subnet: 0.0.0.0/0}]":  false,
		block + " + " + rule + "[{subnet: 10.0.0.0/8}]": true,
		rule + "[{subnet: 10.0.0.0/8}]":                 true,
	} {
		if got := written(t, config).RestrictsPort(30080); got != want {
			t.Errorf("%s: %t", config, got)
		}
	}
}

func TestADriftHasTheLabelsAndTaintsOfBothForms(t *testing.T) {
	t.Parallel()

	before := written(t, "worker + machine: nodeLabels: {tier: web}")

	if c := configtest.Compare(t, before, written(t, "worker + KubeNodeConfig labels: {tier: web}")).NodeChange; !c.IsEmpty() {
		t.Errorf("a move changes %+v", c)
	}

	c := configtest.Compare(t, before, written(t, "worker + KubeNodeConfig labels: {pool: web}, taints: {gpu: NoSchedule}")).NodeChange
	if c.Before.Labels["tier"] != "web" || c.After.HasLabel("tier") || !c.After.HasTaint("gpu") {
		t.Errorf("the change is %+v", c)
	}
}
