package canonical

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"

	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/types/k8s"
	"github.com/siderolabs/talos/pkg/machinery/config/types/meta"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
	"gopkg.in/yaml.v3"
)

// The keys that no config has, because the form of the config decides them.
const (
	usesAuthenticationFile = "(authentication config file)"
	mountsTrustedRoots     = "(CA roots volume)"
	usesConfigFile         = "(config file)"
	fragmentNames          = "(fragment names)"
	givenAsFile            = "(given as a file)"
	// anonymousEverywhere says what follows from other keys, or from their absence.
	anonymousEverywhere = "(anonymous access to every path)"
)

// controlPlane adds what a worker ignores, as k8s/control_plane.go and secrets/root.go read it.
func (b *builder) controlPlane() {
	b.convert(
		"KubeAPIServerConfig", "KubeAdmissionControlConfig", "KubeAuditPolicyConfig", "KubeAuthenticationConfig", "KubeAuthorizerConfig",
		"KubeControllerManagerConfig", "KubeSchedulerConfig", "KubeAggregatorCAConfig", "KubeServiceAccountConfig", "KubeEtcdEncryptionConfig",
		"KubeProxyConfig", "KubeCoreDNSConfig", "KubeFlannelCNIConfig", "KubeInlineManifestConfig", "KubeExternalManifestConfig", "KubeTalosAPIAccessConfig",
	)
	if !b.isControlPlane() {
		return
	}
	b.apiServer()
	b.accessControl()
	b.serviceAccount()
	b.etcdEncryption()
	b.proxy()
	b.coreDNS()
	b.manifests()
	if c := b.cfg.K8sControllerManagerConfig(); c.Enabled() {
		b.staticPod("KubeControllerManagerConfig", "cluster.controllerManager", c, c.ExtraVolumes())
	}
	b.nodeMaskSizes()
	if s := b.cfg.K8sSchedulerConfig(); s.Enabled() {
		b.staticPod("KubeSchedulerConfig", "cluster.scheduler", s, s.ExtraVolumes())
		b.add("KubeSchedulerConfig", "", "config", withoutType(s.Config()))
	}
	if ca := b.cfg.K8sAggregatorCAConfig(); ca != nil {
		b.add("KubeAggregatorCAConfig", "", "issuingCA", keyPair(ca.IssuingCA(), "cert"), "acceptedCAs", certificates(ca.AcceptedCAs()))
	}
	if a := b.cfg.K8sTalosAPIAccessConfig(); a != nil {
		b.add("KubeTalosAPIAccessConfig", "", "allowedRoles", a.AllowedRoles(), "allowedKubernetesNamespaces", a.AllowedKubernetesNamespaces())
	}
}

type component interface {
	Image() string
	ExtraArgs() map[string][]string
	Env() config.Env
	Resources() config.Resources
}

// staticPod adds a component. Only its section of the legacy document can have volumes.
func (b *builder) staticPod(kind, section string, c component, volumes []config.VolumeMount) {
	b.add(kind, "", "image", c.Image(), "extraArgs", arguments(c.ExtraArgs()), "env", c.Env(), "resources", resources(c.Resources()))
	b.keep(section+".extraVolumes", each(volumes, func(v config.VolumeMount) *yaml.Node {
		return object("hostPath", v.HostPath(), "mountPath", v.MountPath(), "readonly", v.ReadOnly())
	}))
}

func resources(r config.Resources) *yaml.Node {
	return object("requests", object("cpu", r.CPURequests(), "memory", r.MemoryRequests()), "limits", object("cpu", r.CPULimits(), "memory", r.MemoryLimits()))
}

// withoutType leaves out what Talos overwrites in a config file of Kubernetes.
func withoutType(file map[string]any) *yaml.Node { return without(nodeOf(file), "apiVersion", "kind") }

func (b *builder) apiServer() {
	const kind = "KubeAPIServerConfig"
	a := b.cfg.K8sAPIServerConfig()
	volumes := a.ExtraVolumes()
	isDocument := b.cfg.Has(kind)
	if isDocument { // its only volume has the roots
		volumes = nil
	}
	b.staticPod(kind, "cluster.apiServer", a, volumes)
	b.add(kind, "", "apiPort", a.APIPort(), "certExtraSANs", a.CertSANs(), "startupProbes", a.StartupProbesEnabled(),
		usesAuthenticationFile, a.UseAuthenticationConfig(), mountsTrustedRoots, isDocument)
	b.add("KubeAuditPolicyConfig", "", "configuration", b.cfg.K8sAuditPolicyConfig().Configuration())
	for _, plugin := range b.cfg.K8sAdmissionControlPluginConfigs() {
		b.add("KubeAdmissionControlConfig", plugin.Name(), "configuration", plugin.Configuration())
	}
}

func (b *builder) accessControl() {
	a := b.cfg.K8sAPIServerConfig()
	b.authentication()
	authorizers := slices.Clone(b.cfg.K8sAuthorizerConfigs())
	for i, standard := range []*k8s.KubeAuthorizerConfigV1Alpha1{{MetaName: "node", AuthorizerType: "Node"}, {MetaName: "rbac", AuthorizerType: "RBAC"}} {
		if a.InjectDefaultAuthorizers() && !slices.ContainsFunc(authorizers, func(z config.K8sAuthorizerConfig) bool { return z.Type() == standard.Type() }) {
			authorizers = slices.Insert(authorizers, i, config.K8sAuthorizerConfig(standard))
		}
	}
	for _, z := range authorizers {
		b.add("KubeAuthorizerConfig", z.Name(), "type", z.Type(), "webhook", z.Webhook())
		b.addSet("KubeAuthorizerConfig", z.Name(), "kubeconfig", z.Kubeconfig())
	}
}

// authentication has the value of anonymous that the API server uses.
func (b *builder) authentication() {
	const kind = "KubeAuthenticationConfig"
	file := b.authenticationFile()
	if file == nil {
		return
	}
	if jwt := lookUp(file, "jwt"); jwt != nil && len(jwt.Content) == 0 {
		file = without(file, "jwt")
	}
	if !isMapping(lookUp(file, "anonymous")) { // the default of the API server's flag applies
		file = with(file, []string{"anonymous"}, object("enabled", true))
	}
	if conditions := lookUp(lookUp(file, "anonymous"), "conditions"); conditions != nil && len(conditions.Content) == 0 {
		file = with(file, []string{"anonymous", "conditions"}, nil)
	}
	b.add(kind, "", "configuration", file)

	anonymous := lookUp(file, "anonymous")
	if equal(lookUp(anonymous, "enabled"), nodeOf(true)) && lookUp(anonymous, "conditions") == nil {
		b.add(kind, "", anonymousEverywhere, true)
	}
}

// authenticationFile returns nil if the API server gets an empty file. With cluster.apiServer, Talos ignores the document
// and passes --anonymous-auth=false, which extraArgs may override (k8s/control_plane_final.go).
func (b *builder) authenticationFile() *yaml.Node {
	server := b.cfg.K8sAPIServerConfig()
	if !server.UseAuthenticationConfig() {
		enabled := false
		for _, value := range server.ExtraArgs()["anonymous-auth"] {
			enabled, _ = strconv.ParseBool(value) // the API server does not start with anything else
		}
		return object("anonymous", object("enabled", enabled))
	}
	if document := b.cfg.K8sAuthenticationConfig(); document != nil {
		return merged(object(), withoutType(document.Configuration()))
	}
	return nil
}

// serviceAccount reads the fields of the document, because its accessors panic for an invalid key.
func (b *builder) serviceAccount() {
	const kind = "KubeServiceAccountConfig"
	switch s := b.cfg.K8sServiceAccountConfig().(type) {
	case nil:
	case *k8s.KubeServiceAccountConfigV1Alpha1:
		issuer, audiences := s.ServiceIssuer.IssuerURL.URL, s.ServiceAccepted.Audiences
		if len(audiences) == 0 && issuer != nil {
			audiences = []string{issuer.String()}
		}
		b.add(kind, "", "issuer", object("privateKey", s.IssuingKey().Key, "issuerURL", issuer), "accepted", object(
			"publicKeys", each(s.ServiceAccepted.PublicKeys, func(key string) []byte { return []byte(key) }),
			"issuers", each(s.ServiceAccepted.Issuers, func(u meta.URL) *yaml.Node { return nodeOf(u.URL) }), "audiences", audiences,
		))
	default:
		b.add(kind, "", "issuer", object("privateKey", s.IssuingKey().Key, "issuerURL", s.IssuerURL()), "accepted", object("audiences", s.APIAudiences()))
	}
}

// etcdEncryption follows k8s/internal/k8stemplates/apiserver.go. The names of the keys are part of each stored value.
func (b *builder) etcdEncryption() {
	const kind = "KubeEtcdEncryptionConfig"
	if e := b.cfg.K8sEtcdEncryptionConfig(); e != nil {
		b.add(kind, "", "config", joinProviders(withoutType(e.EtcdEncryptionConfig())), givenAsFile, true) // another field of the root secrets, so Talos issues new certificates
		return
	}
	var providers []*yaml.Node
	for _, p := range []struct{ provider, name, secret string }{
		{"secretbox", "key2", b.cfg.Cluster().SecretboxEncryptionSecret()}, {"aescbc", "key1", b.cfg.Cluster().AESCBCEncryptionSecret()},
	} {
		if p.secret != "" {
			providers = append(providers, object(p.provider, object("keys", []*yaml.Node{object("name", p.name, "secret", p.secret)})))
		}
	}
	providers = append(providers, with(nil, []string{"identity"}, object()))
	b.add(kind, "", "config", object("resources", []*yaml.Node{object("resources", []string{"secrets"}, "providers", providers)}))
}

// joinProviders makes one entry of neighbours for the same resources, because the API server appends their providers
// (getTransformerOverridesAndKMSPluginProbes in k8s.io/apiserver/pkg/server/options/encryptionconfig).
func joinProviders(file *yaml.Node) *yaml.Node {
	list := lookUp(file, "resources")
	if list == nil || list.Kind != yaml.SequenceNode {
		return file
	}
	var entries []*yaml.Node
	for _, entry := range list.Content {
		last, resources, providers := len(entries)-1, lookUp(entry, "resources"), lookUp(entry, "providers")
		if last < 0 || providers == nil || lookUp(entries[last], "providers") == nil || !equal(lookUp(entries[last], "resources"), resources) ||
			slices.Contains(appendText(nil, resources), '*') { // a second entry for a wildcard is an error
			entries = append(entries, entry)
			continue
		}
		entries[last] = with(entries[last], []string{"providers"}, nodeOf(slices.Concat(lookUp(entries[last], "providers").Content, providers.Content)))
	}
	return with(file, []string{"resources"}, nodeOf(entries))
}

// proxy separates the flags that kube-proxy ignores beside --config, such as metrics-bind-address. It keeps only those
// for logging and the hostname (Options.Complete in Kubernetes' cmd/kube-proxy/app).
func (b *builder) proxy() {
	p := b.cfg.K8sProxyConfig()
	if !p.Enabled() {
		return
	}
	flags, ignored := maps.Clone(p.ExtraArgs()), map[string][]string{}
	for flag, values := range flags {
		if p.UseConfigFile() && !slices.Contains([]string{"v", "vmodule", "logging-format", "log-flush-frequency", "hostname-override", "master"}, flag) {
			ignored[flag] = values
			delete(flags, flag)
		}
	}
	b.add("KubeProxyConfig", "", "image", p.Image(), "mode", cmp.Or(p.Mode(), defaultProxyMode(p.Image())), "config", withoutType(p.Config()), "resources", resources(p.Resources()),
		"extraArgs", merged(arguments(flags), object("(ignored)", arguments(ignored))), usesConfigFile, p.UseConfigFile())
	for _, flag := range ProxyFlags() {
		b.foldFlag("KubeProxyConfig", flag)
	}
}

var withoutNftables = regexp.MustCompile(`:v1\.(2\d|30)\.`)

// defaultProxyMode is iptables before Kubernetes 1.31, which older versions of Talos still run.
func defaultProxyMode(image string) string {
	if withoutNftables.MatchString(image) {
		return "iptables"
	}
	return "nftables"
}

// coreDNS has only an image that is written. The default follows the version of Talos, and a pin does not.
func (b *builder) coreDNS() {
	dns, pin := b.cfg.K8sCoreDNSConfig(), ""
	switch written := dns.(type) {
	case *v1alpha1.CoreDNS:
		pin = written.CoreDNSImage
	case *k8s.KubeCoreDNSConfigV1Alpha1:
		pin = written.PodImage
	}
	if dns.Enabled() {
		b.add("KubeCoreDNSConfig", "", "image", pin)
	}
}

func (b *builder) manifests() {
	if f := b.cfg.K8sFlannelCNIConfig(); f != nil {
		b.add("KubeFlannelCNIConfig", "", "backendType", f.BackendType(), "backendPort", f.BackendPort().ValueOrZero(), "backendMTU", f.BackendMTU().ValueOrZero(),
			"backendExtraConfig", f.BackendExtraConfig(), "resources", resources(f.Resources()), "extraArgs", f.ExtraArgs(),
			"kubeNetworkPoliciesEnabled", f.KubeNetworkPoliciesEnabled())
		b.addSet("KubeFlannelCNIConfig", "", "kubeNetworkPoliciesArgs", f.KubeNetworkPoliciesArgs(), "healthzPort", f.HealthzPort().ValueOrZero())
	}
	for _, m := range b.cfg.K8sInlineManifestConfigs() {
		b.add("KubeInlineManifestConfig", m.Name(), "manifest", m.Contents())
	}
	// Talos stores both kinds by name, so an inline manifest replaces a download of the same name (k8s/extra_manifest.go).
	downloads := slices.DeleteFunc(b.cfg.K8sExternalManifestConfigs(), func(m config.K8sExternalManifestConfig) bool {
		return b.form.index("KubeInlineManifestConfig", m.Name()) >= 0
	})
	b.add("KubeExternalManifestConfig", "", "url", unordered(each(downloads, func(m config.K8sExternalManifestConfig) *yaml.Node {
		return object("url", m.URL(), "headers", m.Headers()) // the legacy form has no names
	})))
}
