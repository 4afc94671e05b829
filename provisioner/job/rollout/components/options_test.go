package components

import (
	"strings"
	"testing"

	"github.com/talos-provision/provision/inventory/release"
	"github.com/talos-provision/provision/provisioner/safety/finding"
	"github.com/talos-provision/provision/provisioner/talos"
)

func TestAnOptionThatTheTargetRejectsBlocksAndAnUncheckedGateIsNamed(t *testing.T) {
	t.Parallel()
	args := func(args ...string) talos.ComponentSpec { return talos.ComponentSpec{Args: args} }
	gates := func(list string) talos.ComponentSpec { return args("--feature-gates=" + list) }
	_, last := covered()
	const blocks, note = finding.ScopeRun, finding.ScopeNote
	for name, tt := range map[string]struct {
		component talos.Component
		spec      talos.ComponentSpec
		from, to  int
		scope     finding.Scope
		names     string
	}{
		"removed gate":           {talos.APIServer, gates("UserNamespacesPodSecurityStandards=true"), 34, 35, blocks, "UserNamespacesPodSecurityStandards"},
		"in the config":          {talos.Kubelet, talos.ComponentSpec{FeatureGates: map[string]bool{"SizeMemoryBackedVolumes": true}}, 34, 35, blocks, "featureGates.SizeMemoryBackedVolumes"},
		"with prefix and spaces": {talos.Scheduler, gates("NodeSwap=true, kube:ComponentSLIs = true"), 34, 35, blocks, "ComponentSLIs"},
		"on the way":             {talos.Proxy, gates("LoadBalancerIPMode=true"), 33, 36, blocks, "1.35"},
		"removed later":          {talos.Proxy, gates("LoadBalancerIPMode=true"), 33, 34, "", ""},
		"new gate":               {talos.APIServer, gates("UserNamespacesHostNetworkSupport=true"), 34, 35, "", ""},
		"locked":                 {talos.Kubelet, gates("NodeSwap=0"), 33, 34, blocks, "locked to true"},
		"locked to its value":    {talos.Kubelet, gates("NodeSwap=True"), 33, 34, "", ""},
		"locked, but emulated":   {talos.APIServer, args("--feature-gates=NodeSwap=false", "--emulated-version=1.33"), 33, 34, note, "NodeSwap"},
		"newer than the table":   {talos.Kubelet, gates("ContextualLogging=true"), last, last + 1, note, "ContextualLogging"},
		"a patch release":        {talos.Kubelet, gates("ContextualLogging=true"), last + 1, last + 1, "", ""},
		"unlisted gate":          {talos.Kubelet, gates("Invented=true"), 34, 35, note, "Invented"},
		"drop-in files":          {talos.Kubelet, args("--config-dir=/var/hunter2"), 34, 35, note, "--config-dir"},
		"admission plugin":       {talos.APIServer, args("--enable-admission-plugins=NodeRestriction,PersistentVolumeLabel"), 30, 31, blocks, "=PersistentVolumeLabel"},
		"flag":                   {talos.Kubelet, args("--pod-infra-container-image=a"), 34, 35, blocks, "--pod-infra-container-image"},
		"flag with a secret":     {talos.Kubelet, args("--storage_driver_password=hunter2"), 36, 37, blocks, "--storage-driver-password"},
		"flag that moved":        {talos.Kubelet, args("--housekeeping-interval=5s"), 36, 37, "", ""},
		"flag of another":        {talos.ControllerManager, args("--cloud-provider=external"), 32, 33, "", ""},
		"flag of the user":       {talos.APIServer, args("--cloud-provider=external"), 32, 33, blocks, "--cloud-provider"},
		"flag of Talos":          {talos.APIServer, talos.ComponentSpec{Args: []string{"--cloud-provider=external"}, TalosFlags: []string{"cloud-provider"}}, 32, 33, "", ""},
	} {
		var scopes finding.Scope
		for _, f := range optionFindings("prod", "n", tt.component, tt.spec, release.Version{Major: 1, Minor: tt.from}, release.Version{Major: 1, Minor: tt.to, Patch: 1}) {
			if scopes += f.Blocks; !strings.Contains(f.Text, tt.names) || strings.Contains(f.Text, "hunter2") {
				t.Errorf("%s: %v, want %s", name, f, tt.names)
			}
		}
		if scopes != tt.scope {
			t.Errorf("%s: the scope is %q, want %q", name, scopes, tt.scope)
		}
	}
}

func TestTheTableOfOptionsCoversTheKnownReleases(t *testing.T) {
	t.Parallel()
	if first, last := covered(); first > knownReleases[0].Minor || last < knownReleases[len(knownReleases)-1].Minor {
		t.Errorf("it covers 1.%d to 1.%d: raise -last in options.go, and run go generate", first, last)
	}
}
