package machineconfig

import (
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/talos"
)

// nodeObject is what a config puts on the Node in Kubernetes. A worker does that with the kubelet's credentials, which
// the admission plugin NodeRestriction limits. Talos sends labels, annotations and taints in one update, so one
// refusal keeps all of them out (controllers/k8s/node_apply.go).
type nodeObject struct {
	labels []string
	taints string // in canonical form
	// registersTaints means that the kubelet has taints of its own for the registration.
	registersTaints bool
}

func (o *nodeObject) read(kind string, d *yaml.Node) {
	switch kind {
	case MainKind:
		o.labels = append(o.labels, KeysOf(Find(d, "machine", "nodeLabels"))...)
		o.taints += Canonical(Find(d, "machine", "nodeTaints"))
		kubelet := Find(d, "machine", "kubelet")
		o.registersTaints = Find(kubelet, "extraConfig", "registerWithTaints") != nil || Find(kubelet, "extraArgs", "register-with-taints") != nil
	case "KubeNodeConfig":
		o.labels = append(o.labels, KeysOf(Find(d, "labels"))...)
		o.taints += Canonical(Find(d, "taints"))
	}
}

// kubeletLabels are the labels in the namespaces of Kubernetes that a kubelet may set, beside those below
// kubelet.kubernetes.io and node.kubernetes.io (IsKubeletLabel in k8s.io/kubelet/pkg/apis).
var kubeletLabels = []string{
	"kubernetes.io/hostname", "kubernetes.io/os", "kubernetes.io/arch", "topology.kubernetes.io/zone", "topology.kubernetes.io/region",
	"beta.kubernetes.io/os", "beta.kubernetes.io/arch", "beta.kubernetes.io/instance-type",
	"failure-domain.beta.kubernetes.io/zone", "failure-domain.beta.kubernetes.io/region",
}

// restrictedLabel follows getForbiddenLabels in Kubernetes' plugin/pkg/admission/noderestriction.
func restrictedLabel(label string) bool {
	namespace, _, prefixed := strings.Cut(label, "/")
	below := func(domain string) bool { return prefixed && strings.HasSuffix("."+namespace, "."+domain) }
	return (below("kubernetes.io") || below("k8s.io")) && !below("kubelet.kubernetes.io") && !below("node.kubernetes.io") && !slices.Contains(kubeletLabels, label)
}

func (k *checker) nodeRestriction() {
	if k.MachineType() != "worker" {
		return
	}
	o := k.Of().Facts.late.node
	if labels := slices.DeleteFunc(slices.Clone(o.labels), func(label string) bool { return !restrictedLabel(label) }); len(labels) > 0 {
		k.warn(inventory.RuleConfigRestricted, "remove it from the patch, and set it with `kubectl label node`; or use a prefix of your own",
			"has the label %s, which NodeRestriction does not let a worker set: none of its labels and annotations would reach the Node", strings.Join(labels, ", "))
	}
	if o.taints != "" && !o.registersTaints && k.versionKnown && !k.atLeast(14) { // since then, the kubelet registers with them
		k.warn(inventory.RuleConfigRestricted, "put them into machine.kubelet.extraConfig.registerWithTaints, and use `kubectl taint node` for a node that has joined",
			"has taints, which NodeRestriction does not let a worker set: none of its labels and annotations would reach the Node")
	}
}

// checkLabelFlag follows ValidateKubeletFlags in Kubernetes' cmd/kubelet/app/options, which holds for every role.
func (k *checker) checkLabelFlag() {
	for _, args := range k.Of().Facts.late.extraArgs {
		for pair := range strings.SplitSeq(args.flags["node-labels"], ",") {
			label, _, _ := strings.Cut(strings.TrimSpace(pair), "=")
			if args.component == talos.Kubelet && restrictedLabel(label) {
				k.foretell(inventory.RuleConfigRestricted, "remove it from the patch, and set it with `kubectl label node`",
					"has the label %s in the kubelet's flag node-labels: the kubelet would refuse to start", label)
				k.moveLastFinding(func(e Entry) bool { return e.IsKey && e.Last() == "node-labels" })
			}
		}
	}
}

// changedTaints only concerns a node that has joined.
func (k *checker) changedTaints(running Config) {
	if k.MachineType() == "worker" && k.Of().Facts.late.node.taints != running.Of().Facts.late.node.taints {
		k.warn(inventory.RuleConfigRestricted, "give its workloads their tolerations, and then make the same change with `kubectl taint node`",
			"changes its taints, which NodeRestriction does not let a worker do after it has joined")
	}
}
