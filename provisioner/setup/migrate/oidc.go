package migrate

import (
	"cmp"
	"slices"
	"strings"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// oidcSetting stands for the API server's oidc- flags, which its document rejects.
const oidcSetting = "cluster.apiServer.extraArgs.oidc-issuer-url"

// oidcFlags returns the values of the flags by their names, without the prefix.
func (n *node) oidcFlags() map[string][]string {
	flags := map[string][]string{}
	arguments := cmp.Or(valueAt(n.form.Find(serverKind, ""), "extraArgs"), mapping())
	for pair := range slices.Chunk(arguments.Content, 2) {
		name, isOIDC := strings.CutPrefix(pair[0].Value, "oidc-")
		if !isOIDC {
			continue
		}
		for _, value := range scalarsOf(pair[1], false) {
			flags[name] = append(flags[name], value.Value)
		}
	}
	return flags
}

// authenticators returns the jwt list of a node's KubeAuthenticationConfig, or nil. Talos ignores it beside cluster.apiServer,
// so the operator can add it ahead of the migration.
func (n *node) authenticators() *yaml.Node {
	for d := range input.Documents(n.config.Data()) {
		list := valueAt(d.Root, "configuration", "jwt")
		if textAt(d.Root, "kind") == authenticationKind && list != nil && len(list.Content) > 0 {
			return list
		}
	}
	return nil
}

// needsAuthenticator reports whether a node has oidc- flags, and no authenticator for their issuer.
func (n *node) needsAuthenticator() bool {
	issuers := n.oidcFlags()["issuer-url"]
	list := cmp.Or(n.authenticators(), mapping())
	return len(issuers) > 0 && !slices.ContainsFunc(list.Content, func(jwt *yaml.Node) bool {
		return slices.Contains(issuers, textAt(jwt, "issuer", "url"))
	})
}

type authenticator struct {
	Issuer struct {
		URL       string   `yaml:"url"`
		Audiences []string `yaml:"audiences"`
		CA        string   `yaml:"certificateAuthority,omitempty"`
	} `yaml:"issuer"`
	Rules    []claimRule             `yaml:"claimValidationRules,omitempty"`
	Mappings map[string]claimMapping `yaml:"claimMappings"`
}

type claimRule struct {
	Claim string `yaml:"claim"`
	Value string `yaml:"requiredValue"`
}

type claimMapping struct {
	Claim  string `yaml:"claim"`
	Prefix string `yaml:"prefix"`
}

// convertOIDCFlags follows ToAuthenticationConfig in Kubernetes' pkg/kubeapiserver/options/authentication.go.
func convertOIDCFlags(flags map[string][]string) authenticator {
	flag := func(name string) string {
		values := append([]string{""}, flags[name]...)
		return values[len(values)-1]
	}
	var jwt authenticator
	jwt.Issuer.URL = flag("issuer-url")
	jwt.Issuer.Audiences = []string{flag("client-id")}
	if flag("ca-file") != "" {
		jwt.Issuer.CA = patches.Hidden
	}
	username := claimMapping{Claim: cmp.Or(flag("username-claim"), "sub"), Prefix: flag("username-prefix")}
	switch {
	case username.Prefix == "-":
		username.Prefix = ""
	case username.Prefix == "" && username.Claim != "email":
		username.Prefix = jwt.Issuer.URL + "#"
	}
	jwt.Mappings = map[string]claimMapping{"username": username}
	if claim := flag("groups-claim"); claim != "" {
		jwt.Mappings["groups"] = claimMapping{Claim: claim, Prefix: flag("groups-prefix")}
	}
	for _, required := range flags["required-claim"] {
		claim, value, _ := strings.Cut(required, "=")
		jwt.Rules = append(jwt.Rules, claimRule{claim, value})
	}
	return jwt
}

func (a *attempt) oidcRemedy() string {
	n := a.nodes[slices.IndexFunc(a.nodes, (*node).needsAuthenticator)]
	flags := n.oidcFlags()
	for _, values := range flags {
		for i, value := range values {
			if !a.isWritten(value) {
				values[i] = patches.Hidden
			}
		}
	}
	var list yaml.Node
	_ = list.Encode([]authenticator{convertOIDCFlags(flags)}) // it has only strings
	configuration := merged(valueAt(n.form.Find(authenticationKind, ""), "configuration"), mapping(scalar("jwt"), &list))
	document := edit{kind: authenticationKind}.document(mapping(scalar("configuration"), configuration))
	place := a.suggestPatch(slices.DeleteFunc(slices.Clone(a.nodes), (*node).isWorker), "authentication.yaml")
	if strings.Contains(document, patches.Hidden) {
		place += ", with your values for each " + patches.Hidden
	}
	return "With this document, the API server accepts every asymmetric signing algorithm, and not only RS256 or those of oidc-signing-algs.\n" +
		"To accept that, save it " + place + ", and migrate again. That removes the flags:\n\n" + document
}
