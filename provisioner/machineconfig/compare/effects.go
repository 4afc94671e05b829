package compare

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
	effective "github.com/talos-provision/provision/provisioner/talos/canonical"
)

// rule is a row of the table of effects.
type rule struct {
	// keys are places in the canonical form, separated by spaces. One that begins with a capital names a kind of document,
	// the others are of v1alpha1.
	keys string
	// written makes it a row about how the keys are spelled. It holds even if no effective value changes.
	written bool
	// when limits the row to a kind of change. Of the rows for the same key, the first one that holds wins.
	when   *condition
	effect Effect
	// observer is what shows a rollout that the change has worked.
	observer Observer
	// unverified is true if the observer would also pass a value that does not work.
	unverified bool
	// traffic adds ObserveTraffic.
	traffic bool
	// quick is true if the change restarts nothing, and leaves the network alone.
	quick bool
	// needs is what a person must do first.
	needs string
	// restarts says what restarts, if the keys do not suggest it.
	restarts string
	// breaks makes it a row that adds to the others, because a breaking key may need a reboot too.
	breaks *breakage
	// source has the files of Talos that read the keys: below sourceFolder, or from its root if they begin with a slash.
	source string
	note   string
}

// placedRule is a rule for one of its keys.
type placedRule struct {
	machineconfig.Place
	*rule
}

// rulesOfKind has the table by kind of document, the most specific rows first.
var rulesOfKind = sync.OnceValue(func() map[string][]placedRule {
	index := map[string][]placedRule{}
	for i := range effectTable {
		for key := range strings.FieldsSeq(effectTable[i].keys) {
			p := machineconfig.PlaceOf(key)
			index[p.Kind] = append(index[p.Kind], placedRule{p, &effectTable[i]})
		}
	}
	for _, rules := range index {
		slices.SortStableFunc(rules, func(a, b placedRule) int { return len(b.Path) - len(a.Path) })
	}
	return index
})

// byWeight orders the effects. A document that comes or goes as a whole has the heaviest one of its keys.
var byWeight = []Effect{EffectNow, EffectPods, EffectReboot, EffectRegistration, EffectManifests, EffectUpgrade, EffectReinstall, EffectBreaking}

// comparison is the two configs that conditions look at.
type comparison struct {
	before, after machineconfig.Side
	// needsVersion is set by a condition that had to assume a version of Talos.
	needsVersion *bool
	// bundle returns the secrets bundle of the new config, or nil.
	bundle func() *rotation.Bundle
}

// verdict is what the table says about a difference.
type verdict struct {
	effect   Effect
	breaks   []*breakage
	needs    string
	restarts string
	// observers are those of all rows that decide, and slow is true if one of these rows is not quick.
	observers []Observer
	slow      bool
	// staged is the part of the config that must wait for a reboot, or nil.
	staged *machineconfig.Place
}

// verdictOf looks the change of a setting up in the table.
func (c comparison) verdictOf(d difference) verdict {
	v, found := verdict{effect: EffectNow}, false
	for _, r := range rulesOfKind()[d.Kind] {
		above := r.Contains(d.Place)
		switch {
		case r.written, above && found && r.breaks == nil, !above && !d.sets(r.Place), r.when != nil && !r.when.holds(c, d):
		case r.breaks != nil:
			v.effect, v.breaks = EffectBreaking, append(v.breaks, r.breaks)
			v.slow = true
		case above:
			found = true
			v.add(*r.rule, r.Place)
		default:
			v.add(*r.rule, d.Place)
		}
	}
	if !found {
		// Only a reboot is certain to bring a key of a newer Talos into effect (I14).
		v.add(rule{effect: EffectReboot, observer: ObserveBoot}, machineconfig.Place{Kind: d.Kind, Path: d.Path[:min(len(d.Path), unknownDepth(d.Place))]})
	}
	return v
}

// unknownDepth is the length of the path to the first key that the table does not know.
func unknownDepth(p machineconfig.Place) int {
	switch {
	case p.Kind != machineconfig.MainKind:
		return 0
	case machineconfig.At(machineconfig.MainKind, "machine.features").Contains(p):
		return 3
	}
	return 2
}

// verdictOfWritten looks a key up in the rows about spellings.
func (c comparison) verdictOfWritten(d difference) (v verdict) {
	for _, r := range rulesOfKind()[d.Kind] {
		if r.written && r.Contains(d.Place) && r.when.holds(c, d) {
			v.add(*r.rule, r.Place)
		}
	}
	return v
}

func (v *verdict) add(r rule, p machineconfig.Place) {
	other := verdict{effect: r.effect, needs: r.needs, restarts: r.restarts, observers: []Observer{r.observer}, slow: !r.quick}
	if r.unverified {
		other.observers = append(other.observers, NotVerified)
	}
	if r.traffic {
		other.observers = append(other.observers, ObserveTraffic)
	}
	if r.effect == EffectReboot {
		other.staged = &p
	}
	*v = *v.with(other)
}

// with returns the verdict on two changes together. v may be nil.
func (v *verdict) with(other verdict) *verdict {
	if v == nil {
		return &other
	}
	both := verdict{effect: v.effect, breaks: slices.Concat(v.breaks, other.breaks), needs: cmp.Or(v.needs, other.needs), slow: v.slow || other.slow}
	if slices.Index(byWeight, other.effect) > slices.Index(byWeight, v.effect) {
		both.effect = other.effect
	}
	both.restarts = cmp.Or(v.restarts, other.restarts)
	both.staged, both.observers = cmp.Or(other.staged, v.staged), slices.Compact(slices.Sorted(slices.Values(slices.Concat(v.observers, other.observers))))
	return &both
}

// sets reports whether a place lies below a difference, and has a value on one of its sides.
func (d difference) sets(p machineconfig.Place) bool {
	if !d.Contains(p) || machineconfig.Within(machineconfig.InstallerImages, p) {
		return false
	}
	below := p.Path[len(d.Path):]
	return machineconfig.Canonical(machineconfig.Find(d.before, below...)) != "" || machineconfig.Canonical(machineconfig.Find(d.after, below...)) != ""
}

// refusal says why a change would take a node out of its cluster, or keep it from booting.
func (c comparison) refusal(keys []Key) string {
	if c.before.ControlPlane() != c.after.ControlPlane() {
		return "it would change its role from " + c.before.MachineType() + " to " + c.after.MachineType()
	}
	if i := slices.IndexFunc(keys, func(k Key) bool { return k.has(breaksSecrets) }); i >= 0 {
		return "it would get different CAs or secrets than its cluster has (" + keys[i].String() + ")" + c.missingSteps()
	}
	for _, volume := range systemVolumes {
		if c.switchesEncryption(volume) {
			return "the encryption of " + volume + " would be enabled or disabled, after which Talos cannot open the volume"
		}
	}
	return ""
}

// OrderedKinds are documents whose order has a meaning.
var OrderedKinds = effective.OrderedKinds()

// apiServerKeys replace the pod of the API server. Its config files have one version with that of the scheduler
// (k8s/render_config_static_pods.go and control_plane_static_pod.go).
const apiServerKeys = "KubeClusterConfig KubeNetworkConfig.serviceSubnets KubeNetworkConfig.dnsDomain KubeAPIServerConfig cluster.apiServer KubeAdmissionControlConfig " +
	"KubeAuditPolicyConfig KubeAuthenticationConfig KubeAuthorizerConfig KubeEtcdEncryptionConfig KubeServiceAccountConfig KubeSchedulerConfig.config " +
	"KubeAPIServerCAConfig KubeAggregatorCAConfig cluster.token KubeAuthenticationWebhookConfig"
