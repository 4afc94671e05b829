package machineconfig

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"
	"github.com/siderolabs/talos/pkg/machinery/constants"

	"github.com/talos-provision/provision/inventory"
)

// This file finds the settings that work with one version of Talos, and no longer with a later one.

// checkStricterTalos finds what the node's Talos accepts in the config that it runs, and the version of an upgrade refuses.
// For a config of the inventory, the verdict of Talos reports the same.
func (k *checker) checkStricterTalos() {
	running, known := ParseVersion(k.Of().Facts.ObservedVersion)
	if !known || !k.atLeast(running[1]+1) {
		return
	}

	_, errs, _ := k.askTalos(k.node)

	for _, err := range errs {
		message := err.Error()

		r := remarkOn(message)
		if r.rule != "" || r.since <= running[1] || !k.atLeast(r.since) {
			continue
		}

		const text = "is rejected by Talos %s, so the node would boot without a config: %s"

		k.fail(inventory.RuleConfigTalos, cmp.Or(r.hint, "correct that setting"), text, k.node.TalosVersion, valuesIn(k.Data()).hiddenIn(message))
		k.moveLastFinding(func(e Entry) bool {
			return e.Node.Value != "" && strings.Contains(message, strconv.Quote(e.Node.Value))
		})
	}
}

// checkIPVSModule requires the module that Talos 1.15 no longer has built in. Its kernel loads the schedulers on demand, but not
// the module itself (hack/release.toml of Talos 1.15.0, "IPVS Support" and "On-demand Kernel Module Loading").
func (k *checker) checkIPVSModule() {
	if !k.atLeast(15) || !bytes.Contains(k.Data(), []byte("ipvs")) {
		return
	}

	s, err := k.EffectiveSettings()
	if err != nil || s.Form.Find("KernelModuleConfig", "ip_vs") != nil {
		return
	}

	if Scalar(s.First("KubeProxyConfig.extraArgs.proxy-mode", "KubeProxyConfig.mode")) != "ipvs" {
		return
	}

	const hint = "add this to a patch for all nodes:\n\nmachine:\n  kernel:\n    modules:\n      - name: ip_vs\n"

	k.fail(inventory.RuleConfigIncomplete, hint, "runs kube-proxy in IPVS mode without the module ip_vs, which Talos 1.15 does not load: Services would not work")
	k.moveLastFinding(func(e Entry) bool { return e.Node.Value == "ipvs" })
}

// containerdServers has the tables that version 4 of containerd's config has moved into plugins.
type containerdServers struct {
	Metrics *struct{} `toml:"metrics"`
	GRPC    *struct{} `toml:"grpc"`
	TTRPC   *struct{} `toml:"ttrpc"`
	Debug   struct {
		Address *string `toml:"address"`
	} `toml:"debug"`
}

func (c containerdServers) listTables() (names []string) {
	for name, isSet := range map[string]bool{"metrics": c.Metrics != nil, "grpc": c.GRPC != nil, "ttrpc": c.TTRPC != nil, "debug": c.Debug.Address != nil} {
		if isSet {
			names = append(names, name)
		}
	}

	slices.Sort(names)

	return names
}

// checkContainerdTables finds the settings that containerd silently ignores on Talos 1.15 (hack/release.toml, "Configuration Version 4").
// They stop the upgrade that would lose them. A node that runs 1.15 has nothing to lose, and gets a warning.
func (k *checker) checkContainerdTables() {
	isCustomized := k.HasKind("CRICustomizationConfig") || bytes.Contains(k.Data(), []byte(constants.CRICustomizationConfigPart))
	if !k.atLeast(15) || !isCustomized {
		return
	}

	report := k.warn
	if running, known := ParseVersion(k.Of().Facts.ObservedVersion); known && running[1] < 15 {
		report = k.fail
	}

	s, _ := k.EffectiveSettings() // other checks report a config that cannot be read

	for _, fragment := range Texts(s.First("CRICustomizationConfig.content")) {
		var servers containerdServers
		if toml.Unmarshal([]byte(fragment), &servers) != nil {
			continue
		}

		for _, table := range servers.listTables() {
			plugin := `[plugins."io.containerd.server.v1.` + table + `"]`
			if strings.Contains(fragment, plugin) { // it is written for both versions
				continue
			}

			report(inventory.RuleConfigTalos, "repeat these settings in the table "+plugin, "sets [%s] for containerd, which ignores it since Talos 1.15", table)
			k.moveLastFinding(func(e Entry) bool { return e.Node.Value == fragment })
		}
	}
}

// NamesTimeServers reports whether the config decides how the node gets its time.
func (c Config) NamesTimeServers() bool {
	s, _ := c.EffectiveSettings() // without them, the node is taken to have the default

	return s.First("TimeSyncConfig.ntp.servers") != nil || Scalar(s.First("TimeSyncConfig.enabled")) == "false"
}
