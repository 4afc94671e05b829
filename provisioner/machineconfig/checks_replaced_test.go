package machineconfig_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/talos-provision/provision/e2e/support/configtest"
	"github.com/talos-provision/provision/inventory"
	"github.com/talos-provision/provision/provisioner/machineconfig/compare"
)

const oidcAlone = `apiVersion: v1alpha1
kind: KubeAuthenticationConfig
configuration:
  jwt:
  - issuer: {url: https://login.example.com, audiences: [kubernetes]}
    claimMappings: {username: {claim: email, prefix: ""}}
`

const widens = "KubeAuthenticationConfig.(anonymous access to every path) added"

func changedKeys(t *testing.T, before, after configtest.Site) []string {
	t.Helper()
	drift, err := compare.Configs(before.Render(t), after.Render(t))
	if err != nil {
		t.Fatal(err)
	}
	return compare.Describe(drift.Keys)
}

func TestOIDCWithoutAnonymousIsWarnedOfWithTheBlockThatKeepsTheAccess(t *testing.T) {
	t.Parallel()
	const withoutProbes = "apiVersion: v1alpha1\nkind: KubeAPIServerConfig\nstartupProbes: false\n---\n"
	for name, tc := range map[string]struct{ before, after string }{
		"a new cluster":      {after: oidcAlone},
		"a migrated cluster": {before: withoutProbes + configtest.Doc("KubeAuthenticationConfig", "configuration: {anonymous: {enabled: false}}"), after: withoutProbes + oidcAlone},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			before, after := siteOn114(t, "v1.14", "controlplane", tc.before), siteOn114(t, "v1.14", "controlplane", tc.after)
			found := ownFindings(t, after)
			wantOne(t, found, inventory.Warning, inventory.RuleConfigIncomplete, "anonymous")
			if keys := changedKeys(t, before, after); !slices.Contains(keys, widens) {
				t.Errorf("the diff does not say that the access widens: %q", keys)
			}

			_, block, _ := strings.Cut(found[0].Hint, ":\n\n")
			repaired := siteOn114(t, "v1.14", "controlplane", tc.after+block)
			wantNone(t, ownFindings(t, repaired))
			if keys := changedKeys(t, before, repaired); !slices.Equal(keys, []string{"KubeAuthenticationConfig.configuration.jwt added"}) {
				t.Errorf("with the printed block, the diff has %q", keys)
			}
		})
	}
}

// Talos' default has enabled: true, and so has the API server's.
func TestTheDiffOfOIDCDoesNotSayThatAnonymousAccessEnds(t *testing.T) {
	t.Parallel()
	keys := changedKeys(t, siteOn114(t, "v1.14", "controlplane", ""), siteOn114(t, "v1.14", "controlplane", oidcAlone))
	if slices.ContainsFunc(keys, func(key string) bool { return strings.Contains(key, "anonymous.enabled") }) {
		t.Errorf("the diff has %q", keys)
	}
}

func TestTheFlagForAnonymousAccessWidensItToo(t *testing.T) {
	t.Parallel()
	const patch = "cluster: {apiServer: {extraArgs: {anonymous-auth: 'true'}}}\n"
	if keys := changedKeys(t, siteOn114(t, "v1.13", "controlplane", ""), siteOn114(t, "v1.13", "controlplane", patch)); !slices.Contains(keys, widens) {
		t.Errorf("the diff has %q", keys)
	}
}

func TestAnAuthenticationDocumentBesideTheOldSectionHasNoEffect(t *testing.T) {
	t.Parallel()
	s := siteOn114(t, "v1.13", "controlplane", oidcAlone)
	wantOne(t, ownFindings(t, s), inventory.Warning, inventory.RuleConfigIncomplete, "KubeAPIServerConfig")
	if keys := changedKeys(t, siteOn114(t, "v1.13", "controlplane", ""), s); slices.Contains(keys, widens) {
		t.Errorf("the diff has %q", keys)
	}
}

func TestConditionsWithoutAnonymousAccessAreRefused(t *testing.T) {
	t.Parallel()
	for _, probes := range []string{"true", "false"} {
		patch := configtest.Doc("KubeAuthenticationConfig", "configuration: {anonymous: {enabled: false, conditions: [{path: /livez}]}}") + configtest.Doc("KubeAPIServerConfig", "startupProbes: "+probes)
		wantOne(t, ownFindings(t, siteOn114(t, "v1.14", "controlplane", patch)), inventory.Error, inventory.RuleConfigIncomplete, "conditions")
	}
}

func TestAnAuditPolicyMustBeWhole(t *testing.T) {
	t.Parallel()
	const head, rules = "apiVersion: audit.k8s.io/v1, kind: Policy", "rules: [{level: None}]"
	for policy, lacks := range map[string]string{rules: "apiVersion", head: "rules", head + ", " + rules: ""} {
		for contract, patch := range map[string]string{
			"v1.13": "cluster: {apiServer: {auditPolicy: {" + policy + "}}}\n",
			"v1.14": configtest.Doc("KubeAuditPolicyConfig", "configuration: {"+policy+"}"),
		} {
			t.Run(contract+" "+policy, func(t *testing.T) {
				t.Parallel()
				found := ownFindings(t, siteOn114(t, contract, "controlplane", patch))
				if lacks == "" {
					wantNone(t, found)
				} else {
					wantOne(t, found, inventory.Error, inventory.RuleConfigIncomplete, lacks)
				}
			})
		}
	}
}
