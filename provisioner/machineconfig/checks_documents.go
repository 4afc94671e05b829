package machineconfig

import (
	"fmt"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// section is a part of a config that Talos reads from a key of the v1alpha1 document, from a document, or from either.
type section struct{ key, kind string }

var (
	serverDocument    = section{kind: "KubeAPIServerConfig"}
	authentication    = section{kind: "KubeAuthenticationConfig"}
	authorizers       = section{kind: "KubeAuthorizerConfig"}
	kubernetesCA      = section{"cluster.ca", "KubeAPIServerCAConfig"}
	aggregatorCA      = section{"cluster.aggregatorCA", "KubeAggregatorCAConfig"}
	serviceAccountKey = section{"cluster.serviceAccount", "KubeServiceAccountConfig"}
	clusterNetwork    = section{"cluster.network", "KubeNetworkConfig"}
	etcdCA            = section{"cluster.etcd.ca", "EtcdCAConfig"}
	etcdMember        = section{kind: "EtcdMemberConfig"}
	bootstrapToken    = section{key: "cluster.token"}
)

// dependency is a section that does not work without another one, although Talos accepts the config. The sources are
// below internal/app/machined/pkg/controllers of Talos. What its own validation finds is not repeated here.
type dependency struct {
	of, needs section
	// applies narrows the configs that have the first section. Without unmet, the second one must exist.
	applies, unmet func(*checker) bool
	severity       inventory.Severity
	problem        string // "" says that the section is missing
	result         string
	// remedy is a patch. A secret has none.
	remedy, note string
}

const (
	documentHead   = "apiVersion: v1alpha1\nkind: "
	nodeAuthorizer = documentHead + "KubeAuthorizerConfig\nname: node\ntype: Node\n"
	rbacAuthorizer = documentHead + "KubeAuthorizerConfig\nname: rbac\ntype: RBAC\n"
	defaultSubnets = "dnsDomain: cluster.local\npodSubnets: [10.244.0.0/16]\nserviceSubnets: [10.96.0.0/12]\n"
	ownSubnets     = ", with the subnets of the cluster if they differ"
)

var dependencies = []dependency{
	{ // k8s/render_config_static_pods.go writes "{}", and k8s/control_plane_final.go passes the file
		of: serverDocument, needs: authentication, applies: usesServerDocument, result: "the API server would exit on its empty authentication config",
		remedy: documentHead + "KubeAuthenticationConfig\nconfiguration:\n" + healthPathsOnly,
	},
	{ // k8s/internal/k8stemplates/apiserver.go
		of: authentication, needs: authentication, applies: usesServerDocument, unmet: refusesProbes,
		problem: "has a KubeAuthenticationConfig that refuses anonymous requests for /livez or /readyz", result: "the API server would fail its probes",
		remedy: documentHead + "KubeAPIServerConfig\nstartupProbes: false\n", note: ", or allow both paths in anonymous.conditions",
	},
	{ // k8s/control_plane.go adds Node and RBAC only for cluster.apiServer
		of: serverDocument, needs: authorizers, applies: usesServerDocument, result: "the API server would exit without an authorizer",
		remedy: nodeAuthorizer + "---\n" + rbacAuthorizer,
	},
	{
		of: serverDocument, applies: usesServerDocument, unmet: lacksAuthorizer("Node"), severity: inventory.Warning,
		problem: "has no KubeAuthorizerConfig of the type Node", result: "kubelets would be denied, unless another authorizer allows them", remedy: nodeAuthorizer,
	},
	{
		of: serverDocument, applies: usesServerDocument, unmet: lacksAuthorizer("RBAC"), severity: inventory.Warning,
		problem: "has no KubeAuthorizerConfig of the type RBAC", result: "roles would grant nothing, not even to the scheduler", remedy: rbacAuthorizer,
	},
	{ // k8s/kubelet_config.go; up to Talos 1.13 the section has defaults
		of: kubernetesCA, needs: clusterNetwork, applies: func(k *checker) bool { return k.atLeast(14) && !k.hasNetworkDocuments() },
		result: "since Talos 1.14 the kubelet would not start", note: ownSubnets,
		remedy: "cluster:\n  network:\n    " + strings.ReplaceAll(strings.TrimSpace(defaultSubnets), "\n", "\n    ") + "\n",
	},
	{
		of: kubernetesCA, needs: clusterNetwork, applies: (*checker).hasNetworkDocuments,
		result: "the kubelet would not start", note: ownSubnets, remedy: documentHead + "KubeNetworkConfig\n" + defaultSubnets,
	},
	// secrets/root.go and secrets/kubelet.go
	{of: bootstrapToken, needs: kubernetesCA, result: "the kubelet would not start"},
	{of: kubernetesCA, needs: bootstrapToken, result: "the kubelet would get no certificate"},
	{of: kubernetesCA, needs: aggregatorCA, applies: (*checker).ControlPlane, result: "the API server would not start"},
	{of: kubernetesCA, needs: serviceAccountKey, applies: (*checker).ControlPlane, result: "the API server would not start"},
	{of: kubernetesCA, needs: etcdCA, applies: (*checker).ControlPlane, result: "etcd would not start"},
	{of: section{kind: etcdCA.kind}, needs: etcdMember, result: "etcd would not start", remedy: documentHead + "EtcdMemberConfig\n"}, // etcd/config.go
}

// sections has the facts for the dependencies.
type sections struct {
	keys                    []string // those of the dependencies that the config has
	authorizerTypes         []string
	oldServer               bool // it has cluster.apiServer
	probesOff, probesDenied bool
	conditionsDisabled      bool // anonymous has conditions, and is not enabled
	statesAnonymous         bool
	auditPolicyLacks        string // a key that the API server requires
}

func (s *sections) read(kind string, d *yaml.Node) {
	s.readAuditPolicy(kind, d)
	switch kind {
	case MainKind:
		s.oldServer = isSet(Find(d, "cluster", "apiServer"))
		for _, one := range dependencies {
			if key := one.needs.key; key != "" && isSet(Find(d, strings.Split(key, ".")...)) {
				s.keys = append(s.keys, key)
			}
		}
	case authorizers.kind:
		s.authorizerTypes = append(s.authorizerTypes, Scalar(d, "type"))
	case serverDocument.kind:
		probes := Scalar(d, "startupProbes")
		s.probesOff = probes != "" && !IsTrue(probes)
	case authentication.kind:
		anonymous := Find(d, "configuration", "anonymous")
		paths := FindAll(anonymous, "conditions", "path")
		allows := func(path string) bool {
			return len(paths) == 0 || slices.ContainsFunc(paths, func(p *yaml.Node) bool { return p.Value == path })
		}
		s.statesAnonymous = isSet(anonymous)
		s.conditionsDisabled = len(paths) > 0 && !IsTrue(Scalar(anonymous, "enabled"))
		s.probesDenied = s.statesAnonymous && (!IsTrue(Scalar(anonymous, "enabled")) || !allows("/livez") || !allows("/readyz"))
	}
}

func isSet(value *yaml.Node) bool {
	return value != nil && (value.Kind != yaml.ScalarNode || Scalar(value) != "")
}

func (k *checker) hasSection(s section) bool {
	return k.HasKind(s.kind) || slices.Contains(k.Of().Facts.late.sections.keys, s.key)
}

func (k *checker) hasNetworkDocuments() bool {
	return k.HasKind(documentsMark) || k.HasKind(flannelKind)
}

// usesServerDocument is false where Talos rejects the document. The remedy for that is the old form.
func usesServerDocument(k *checker) bool {
	return k.ControlPlane() && k.hasSection(serverDocument) && !k.Of().Facts.late.sections.oldServer && (k.atLeast(14) || !k.versionKnown)
}

func refusesProbes(k *checker) bool {
	s := k.Of().Facts.late.sections
	return s.probesDenied && !s.probesOff && !s.conditionsDisabled
}

func lacksAuthorizer(kind string) func(*checker) bool {
	return func(k *checker) bool {
		types := k.Of().Facts.late.sections.authorizerTypes
		return len(types) > 0 && !slices.Contains(types, kind)
	}
}

// dependencies reports the sections that a config lacks, at the patch that has deleted one or that needs it.
func (k *checker) dependencies() {
	for _, d := range dependencies {
		if !k.hasSection(d.of) || d.applies != nil && !d.applies(k) {
			continue
		}
		if d.unmet == nil && k.hasSection(d.needs) || d.unmet != nil && !d.unmet(k) {
			continue
		}
		if d.unmet == nil && k.mayHaveMovedSections() {
			continue
		}
		k.report(d.severity, inventory.RuleConfigIncomplete, d.hint(), "%s: %s", d.describe(), d.result)
		k.moveLastFinding(d.needs.beginsAt, d.of.beginsAt)
	}
}

// mayHaveMovedSections reports whether a document of a newer Talos may replace a section, as EtcdCAConfig did in 1.15.
func (k *checker) mayHaveMovedSections() bool {
	return k.atLeast(NewestKnown+1) && slices.ContainsFunc(k.Kinds(), func(kind string) bool { return !IsKnown(kind) })
}

// moveLastFinding moves a finding to the last patch with an entry that matches. Earlier functions have priority.
func (k *checker) moveLastFinding(matches ...func(Entry) bool) {
	r, last := k.Of().Recipe, &k.findings[len(k.findings)-1]
	for i := 0; r != nil && i < len(matches); i++ {
		if o, found := originOf(r.Parts[1:], matches[i]); found {
			*last = o.locate(*last)
			return
		}
	}
}

// beginsAt reports whether an entry is the kind of the section, its key, or the deletion of a key above it.
func (s section) beginsAt(e Entry) bool {
	if s.key == "" || e.Kind != MainKind || !e.IsKey {
		return s.kind != "" && At(s.kind, "kind").isKeyOf(e)
	}
	key := At(MainKind, s.key)
	return key.isKeyOf(e) || e.Last() == "$patch" && Place{MainKind, e.Path[:len(e.Path)-1]}.Contains(key)
}

func (d dependency) describe() string {
	switch {
	case d.problem != "":
		return d.problem
	case d.needs.key == "":
		return fmt.Sprintf("has a %s, but no %s", d.of.kind, d.needs.kind)
	case d.needs.kind == "":
		return "has no " + d.needs.key
	}
	return fmt.Sprintf("has neither %s nor a %s", d.needs.key, d.needs.kind)
}

func (d dependency) hint() string {
	switch {
	case d.remedy == "":
		return "it has secrets of the cluster: do not delete it in a patch, or copy it from another node of this role"
	case d.of == kubernetesCA:
		return "add this to a patch for all nodes" + d.note + ":\n\n" + d.remedy
	}
	return "add this to a patch for the control planes" + d.note + ":\n\n" + d.remedy
}
