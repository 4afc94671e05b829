package canonical

import (
	"maps"
	"path"
	"slices"

	"github.com/siderolabs/crypto/x509"
	"github.com/siderolabs/talos/pkg/machinery/config/config"
	"github.com/siderolabs/talos/pkg/machinery/config/machine"
	"github.com/siderolabs/talos/pkg/machinery/constants"
	"gopkg.in/yaml.v3"
)

func (b *builder) isControlPlane() bool { return b.cfg.Machine().Type().IsControlPlane() }

// machine keeps the settings of the section machine that have no document. Talos 1.14 reads neither version and persist,
// nor the features rbac and apidCheckExtKeyUsage.
func (b *builder) machine() {
	m := b.cfg.Machine()
	role := m.Type()
	if role == machine.TypeInit {
		role = machine.TypeControlPlane
	}
	files, _ := m.Files() // it never fails
	files = slices.DeleteFunc(files, func(f config.File) bool { return f.Path() == path.Join("/etc", constants.CRICustomizationConfigPart) })
	b.keep("debug", b.cfg.Debug())
	b.keep("machine", object(
		"type", role, "token", m.Security().Token(), "ca", keyPair(m.Security().IssuingCA(), "crt"),
		"acceptedCAs", certificates(m.Security().AcceptedCAs()), "certSANs", m.Security().CertSANs(),
		"files", each(files, func(f config.File) *yaml.Node {
			return object("path", f.Path(), "op", f.Op(), "permissions", uint32(f.Permissions()), "content", f.Content())
		}),
		"features", object("diskQuotaSupport", m.Features().DiskQuotaSupportEnabled(), "nodeAddressSortAlgorithm", m.Features().NodeAddressSortAlgorithm()),
		"logging", object("destinations", each(m.Logging().Destinations(), func(d config.LoggingDestination) *yaml.Node {
			return object("endpoint", d.Endpoint(), "format", d.Format(), "extraTags", d.ExtraTags())
		})),
	))
	if m.Features().TrustdCheckExtKeyUsageEnabled() {
		b.keep("machine.features.trustdCheckExtKeyUsage", true)
	}
}

// cluster keeps the settings of the section cluster that have no document.
func (b *builder) cluster() {
	c := b.cfg.Cluster()
	b.keep("cluster.token", b.legacy.ClusterConfig.BootstrapToken)
	b.keep("cluster.externalCloudProvider.enabled", c.ExternalCloudProvider().Enabled())
	if !b.isControlPlane() {
		return
	}
	b.keep("cluster", object(
		"externalCloudProvider", object("manifests", c.ExternalCloudProvider().ManifestURLs()),
		"adminKubeconfig", object("certLifetime", c.AdminKubeconfig().CertLifetime()),
	))
}

func (b *builder) kernel() {
	b.convert("SysctlConfig", "SysfsConfig", "KernelModuleConfig", "UdevRulesConfig", "SecurityProfileConfig", "FilesystemTrimConfig")
	b.add("SysctlConfig", "", "params", b.cfg.SysctlConfig())
	b.add("SysfsConfig", "", "params", b.cfg.SysfsConfig())
	modules := map[string][]string{}
	for _, module := range b.cfg.KernelModuleConfigs() { // the last one of a name wins (runtime/kernel_module_config.go)
		modules[module.Name()] = module.Parameters()
	}
	for _, name := range slices.Sorted(maps.Keys(modules)) {
		b.add("KernelModuleConfig", name, "parameters", modules[name])
	}
	b.add("UdevRulesConfig", "", "rules", b.cfg.UdevRulesConfig().Rules())
	if p := b.cfg.SecurityProfileConfig(); p != nil {
		b.addSet("SecurityProfileConfig", "", "workloadIsolation", p.WorkloadIsolation(), "selinuxCategories", p.SELinuxCategories(),
			"ignoreCtrlAltDelete", p.IgnoreCtrlAltDelete())
	}
	if trim := b.cfg.FilesystemTrimConfig(); trim != nil && trim.Interval() > 0 {
		b.addSet("FilesystemTrimConfig", "", "interval", trim.Interval(), "chunkSize", trim.ChunkSize(), "minLength", trim.MinLength())
		if trim.ChunkDelay() > 0 {
			b.add("FilesystemTrimConfig", "", "chunkDelay", trim.ChunkDelay())
		}
	}
}

func (b *builder) runtime() {
	b.convert("EnvironmentConfig", "CRIBaseRuntimeSpecConfig", "CRICustomizationConfig", "ImageCacheConfig", "SeccompProfileConfig")
	variables := map[string]string{}
	maps.Copy(variables, b.cfg.Machine().Env())
	maps.Copy(variables, b.cfg.Environment().Variables()) // as in internal/pkg/environment
	b.add("EnvironmentConfig", "", "variables", variables)
	if spec := b.cfg.CRIBaseRuntimeSpecConfig(); spec != nil && len(spec.Overrides()) > 0 {
		b.add("CRIBaseRuntimeSpecConfig", "", "overrides", spec.Overrides())
	}
	// Talos writes the names into cri.toml, and restarts the runtime when that file changes (cri/service.go).
	fragments := b.cfg.CRICustomizationConfigs()
	b.add("CRICustomizationConfig", "", "content", each(fragments, config.CRICustomizationConfig.Content), fragmentNames, each(fragments, config.CRICustomizationConfig.Name))
	if cache := b.cfg.ImageCacheConfig(); cache != nil && cache.LocalEnabled() {
		b.add("ImageCacheConfig", "", "local", object("enabled", true))
	}
	for _, profile := range b.cfg.SeccompProfiles() {
		b.add("SeccompProfileConfig", profile.Name(), "profile", profile.Value())
	}
}

func (b *builder) registries() {
	b.convert("RegistryMirrorConfig", "RegistryAuthConfig", "RegistryTLSConfig")
	mirrors, logins, tls := b.cfg.RegistryMirrorConfigs(), b.cfg.RegistryAuthConfigs(), b.cfg.RegistryTLSConfigs()
	for _, name := range slices.Sorted(maps.Keys(mirrors)) {
		endpoints := each(mirrors[name].Endpoints(), func(e config.RegistryEndpointConfig) *yaml.Node {
			return object("url", e.Endpoint(), "overridePath", e.OverridePath())
		})
		b.add("RegistryMirrorConfig", name, "endpoints", endpoints, "skipFallback", mirrors[name].SkipFallback())
	}
	for _, name := range slices.Sorted(maps.Keys(logins)) {
		l := logins[name]
		b.add("RegistryAuthConfig", name, "username", l.Username(), "password", l.Password(), "auth", l.Auth(), "identityToken", l.IdentityToken())
	}
	for _, name := range slices.Sorted(maps.Keys(tls)) {
		t := tls[name]
		b.add("RegistryTLSConfig", name, "clientIdentity", keyPair(t.ClientIdentity(), "cert"), "ca", t.CA(), "insecureSkipVerify", t.InsecureSkipVerify())
	}
}

// encryption adds Talos' own volumes. A VolumeConfig has priority over machine.systemDiskEncryption
// (block/internal/volumes/volumeconfig/system_volumes.go).
func (b *builder) encryption() {
	const kind = "VolumeConfig"
	b.convert(kind)
	for _, d := range b.documents {
		if d.kind == kind && d.typed != nil {
			b.merge(kind, d.name, without(d.normalized(), "encryption"))
		}
	}
	for _, label := range []string{constants.StatePartitionLabel, constants.EphemeralPartitionLabel} {
		b.add(kind, label) // they exist without a document
	}
	for _, d := range slices.Clone(b.form) {
		if d.Kind != kind {
			continue
		}
		volume, _ := b.cfg.Volumes().ByName(d.Name)
		e := volume.Encryption()
		if e == nil {
			e = b.cfg.Machine().SystemDiskEncryption().Get(d.Name)
		}
		if e != nil {
			b.add(kind, d.Name, "encryption", sparse(
				"provider", e.Provider(), "keys", each(e.Keys(), encryptionKey), "cipher", e.Cipher(),
				"keySize", e.KeySize(), "blockSize", e.BlockSize(), "options", e.Options(), "allowDiscards", e.AllowDiscards(),
			))
		}
	}
}

func encryptionKey(k config.EncryptionKey) *yaml.Node {
	key := []any{"slot", k.Slot(), "lockToState", k.LockToSTATE(), "nodeID", k.NodeID() != nil}
	if static := k.Static(); static != nil {
		key = append(key, "static", object("passphrase", string(static.Key())))
	}
	if kms := k.KMS(); kms != nil {
		key = append(key, "kms", object("endpoint", kms.Endpoint()))
	}
	if tpm := k.TPM(); tpm != nil {
		key = append(key, "tpm", object("checkSecurebootStatusOnEnroll", tpm.CheckSecurebootOnEnroll(), "pcrs", tpm.PCRs(), "pubKeyPCRs", tpm.PubKeyPCRs()))
	}
	return object(key...)
}

// keyPair returns a certificate with its key. The two forms call the certificate crt and cert.
func keyPair(pair *x509.PEMEncodedCertificateAndKey, certificate string) *yaml.Node {
	if pair == nil {
		return nil
	}
	return object(certificate, pair.Crt, "key", pair.Key)
}

// certificates lists each one once.
func certificates(all []*x509.PEMEncodedCertificate) (list []string) {
	for _, c := range all {
		if text := nodeOf(c.Crt).Value; !slices.Contains(list, text) {
			list = append(list, text)
		}
	}
	return list
}

// arguments writes a flag that is given once without a list, as a config does.
func arguments(flags map[string][]string) *yaml.Node {
	root := nodeOf(flags)
	for i, value := range root.Content {
		if len(value.Content) == 1 {
			root.Content[i] = value.Content[0]
		}
	}
	return root
}
