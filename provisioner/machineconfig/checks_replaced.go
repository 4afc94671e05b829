package machineconfig

import (
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/inventory"
)

// Talos replaces the configuration of these documents as a whole, so a patch takes away what it does not repeat.

const (
	healthPathsOnly = "  anonymous:\n    enabled: true\n    conditions:\n      - path: /livez\n      - path: /readyz\n      - path: /healthz\n"
	noPath          = "  anonymous:\n    enabled: false\n"
)

// checkAnonymousAccess warns of the API server's own default. Beside the config file, Talos passes no
// --anonymous-auth=false (k8s/control_plane_final.go).
func (k *checker) checkAnonymousAccess() {
	s := k.Of().Facts.late.sections
	if !usesServerDocument(k) || !k.hasSection(authentication) || s.statesAnonymous {
		return
	}
	block := healthPathsOnly
	if s.probesOff {
		block = noPath
	}
	k.warn(inventory.RuleConfigIncomplete, "Talos replaces configuration as a whole, so add this to it in the same patch:\n\n"+block,
		"has a KubeAuthenticationConfig without anonymous: the API server would accept anonymous requests on every path")
	k.moveLastFinding(authentication.beginsAt)
}

// checkAnonymousConditions follows ValidateAuthenticationConfiguration in k8s.io/apiserver/pkg/apis/apiserver/validation.
func (k *checker) checkAnonymousConditions() {
	if !usesServerDocument(k) || !k.Of().Facts.late.sections.conditionsDisabled {
		return
	}
	k.fail(inventory.RuleConfigIncomplete, "set anonymous.enabled: true, which allows only the paths of the conditions, or remove the conditions",
		"has a KubeAuthenticationConfig with anonymous.conditions, but without anonymous.enabled: true: the API server would exit")
	k.moveLastFinding(authentication.beginsAt)
}

// checkIgnoredAuthentication warns, because Talos neither refuses the document nor passes its file to the API server.
func (k *checker) checkIgnoredAuthentication() {
	if !k.ControlPlane() || !k.atLeast(14) || !k.hasSection(authentication) || k.hasSection(serverDocument) {
		return
	}
	k.warn(inventory.RuleConfigIncomplete, "use the oidc- flags in cluster.apiServer.extraArgs, or first move that section with `provision config migrate`",
		"has a KubeAuthenticationConfig, but no KubeAPIServerConfig: Talos would ignore it")
	k.moveLastFinding(authentication.beginsAt)
}

var auditPolicies = []Place{At(MainKind, "cluster.apiServer.auditPolicy"), At("KubeAuditPolicyConfig", "configuration")}

func (s *sections) readAuditPolicy(kind string, d *yaml.Node) {
	for _, p := range auditPolicies {
		for _, policy := range p.in(kind, d) {
			switch {
			case kind == MainKind && len(KeysOf(policy)) == 0: // Talos uses its default
			case Scalar(policy, "apiVersion") == "":
				s.auditPolicyLacks = "apiVersion"
			case len(Items(Find(policy, "rules"))) == 0:
				s.auditPolicyLacks = "rules"
			}
		}
	}
}

// checkAuditPolicy follows LoadPolicyFromBytes in k8s.io/apiserver/pkg/audit/policy. Talos fills in no key.
func (k *checker) checkAuditPolicy() {
	s := k.Of().Facts.late.sections
	if !k.ControlPlane() || s.auditPolicyLacks == "" {
		return
	}
	k.fail(inventory.RuleConfigIncomplete, "Talos replaces the policy as a whole, so the patch needs apiVersion: audit.k8s.io/v1, kind: Policy and at least one rule",
		"has an audit policy without %s: the API server would exit", s.auditPolicyLacks)
	k.moveLastFinding(auditPolicies[0].isKeyOf, auditPolicies[1].isKeyOf)
}
