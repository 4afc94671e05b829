package machineconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/talos-provision/provision/inventory"
)

// ofInstallations are the rules about what a running node does not read, or what an upgrade changes.
var ofInstallations = []inventory.Rule{inventory.RuleConfigType, inventory.RuleConfigDisk, inventory.RuleConfigImage, inventory.RuleConfigKube}

// CheckChange returns what validation finds in the config of a node that runs another one. An error means that the
// node must not get the config. Warnings that the running config has too are left out: the node lives with them. A new
// one that foretells a dead node is an error. peers is only called if the config has a firewall or a proxy.
func (s Source) CheckChange(n inventory.Node, running Config, peers func() []Peer) (inventory.Findings, error) {
	s.installs = true
	c, parts, err := s.readKeeping(n)
	if err != nil || len(parts) == 0 {
		return nil, err
	}
	k, old := c.Checked(n), running.Checked(n)
	k.checkProxiedControlPlanes(peers)
	old.checkProxiedControlPlanes(peers)
	k.changedTaints(running)

	refusals := slices.DeleteFunc(c.verdict(n, parts, k.findings), isWarning) // Talos warns of each deprecated key
	findings := slices.Concat(k.judgeChange(old), refusals, c.checkChangedManifests(n, parts, running))
	if e := c.exposure(); e.filters() {
		before := running.exposure().shutsOut(n, peers())
		findings = append(findings, e.shutsOut(n, peers()).judgeChange(before)...)
	}

	return slices.DeleteFunc(findings, func(f inventory.Finding) bool { return slices.Contains(ofInstallations, f.Rule) }), nil
}

// judgeChange returns the findings without the warnings that the running config has too. A new one of foretell is an error.
func (k *checker) judgeChange(running *checker) (findings inventory.Findings) {
	known := slices.Collect(maps.Values(running.causes))

	for i, f := range k.findings {
		if isWarning(f) && slices.Contains(known, k.causes[i]) {
			continue
		}
		if slices.Contains(k.fatal, i) {
			f.Severity = inventory.Error
		}

		findings = append(findings, f)
	}

	return findings
}

// OfRunningNodes returns the errors for which a running node must not get its config.
func OfRunningNodes(findings inventory.Findings) inventory.Findings {
	return slices.DeleteFunc(findings, func(f inventory.Finding) bool { return isWarning(f) || slices.Contains(ofInstallations, f.Rule) })
}

// checkRunningDocuments finds what an older Talos does not know in the config that a node runs. For a config of the
// inventory, the verdict of Talos reports the same with its file.
func (k *checker) checkRunningDocuments() {
	if k.Of().Facts.ObservedVersion == "" || !k.versionKnown {
		return
	}
	var unknown []string
	for _, kind := range k.Kinds() {
		if !k.atLeast(kindSince[kind]) && !slices.Contains(unknown, kind) {
			unknown = append(unknown, kind)
		}
	}
	for _, key := range k.Of().Facts.newKeys {
		if k.atLeast(kindSince[key.Kind]) && k.version.Less(key.firstFor(k.version)) {
			unknown = append(unknown, key.String())
		}
	}
	if len(unknown) == 0 {
		return
	}
	message := fmt.Sprintf("the machine config of %s has %s, which Talos %s does not support: the node would boot without a config",
		k.node.ID(), strings.Join(unknown, ", "), k.node.TalosVersion)
	hint := fmt.Sprintf("use versionContract v1.%d or older, and only patches that this Talos knows", k.version[1])
	field := "machineConfig"
	if k.node.GeneratesConfig() {
		field = "versionContract"
	}
	k.findings = append(k.findings, findingAt(k.node, field, inventory.Error, inventory.RuleConfigTalos, message, hint))
}

func isWarning(f inventory.Finding) bool { return f.Severity != inventory.Error }
