package migrate

import (
	"bytes"
	"slices"

	"github.com/siderolabs/talos/pkg/machinery/config"
	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/internal/input"
	"github.com/talos-provision/provision/provisioner/machineconfig"
	"github.com/talos-provision/provision/provisioner/machineconfig/patches"
)

// migrationOf returns how to rewrite a file, with what only the configs of its readers show.
func (a *attempt) migrationOf(f *file, manifests map[string]string) patches.Migration {
	m := patches.Migration{Template: f.Template, Keep: a.listUnmovedKinds(), Manifests: manifests}
	for _, n := range f.readers {
		isForAnyRole := slices.ContainsFunc(n.slots, func(s *slot) bool { return s.anyRole && slices.Contains(s.files, f) })
		m.Split = m.Split || n.isWorker() || isForAnyRole
		m.WipesDisk = m.WipesDisk || textAt(n.legacy, "machine", "install", "wipe") == "true"
		m.OwnEndpoint = m.OwnEndpoint || !n.isWorker() && n.config.Endpoint() != n.ClusterEndpoint
		m.Obsolete = append(m.Obsolete, a.displacedKinds(n)...)
		m.GainsAutoHostname = m.GainsAutoHostname || !generatesHostnameConfig(n.VersionContract)
	}
	m.Obsolete = append(m.Obsolete, a.obsoleteKeys(f)...)
	if selector := findSharedSelector(f); selector != nil && a.isPublic(edit{value: selector}) {
		m.DiskSelector = selector
	}
	slices.Sort(m.Obsolete)
	m.Obsolete = slices.Compact(m.Obsolete)
	return m
}

func generatesHostnameConfig(versionContract string) bool {
	contract, err := config.ParseContractFromVersion(versionContract)
	return err == nil && contract.MultidocNetworkConfigSupported()
}

// obsoleteKeys returns the keys of a file that must not become documents.
func (a *attempt) obsoleteKeys(f *file) (keys []string) {
	for _, n := range f.readers {
		for name := range n.oidcFlags() {
			if a.movesAPIServer(n) { // it only does with an authenticator in their place
				keys = append(keys, "cluster.apiServer.extraArgs.oidc-"+name)
			}
		}
		if n.findDeletionOfGeneratedSANs() == f.path() {
			keys = append(keys, sansKey)
		}
	}
	if !a.kept.has(installKind) && isDiskOverruled(f) {
		keys = append(keys, "machine.install.disk")
	}
	if !a.kept.has("KubeNodeConfig") && isUntaintedBefore(f) {
		keys = append(keys, schedulingKeys...)
	}
	return keys
}

const sansKey = "cluster.apiServer.certSANs"

// findDeletionOfGeneratedSANs returns the patch that deletes the name that only older contracts generate, or "".
func (n *node) findDeletionOfGeneratedSANs() string {
	for _, p := range n.patches {
		if !bytes.Contains(p.Filled, []byte("certSANs")) {
			continue
		}
		switch value := legacyValue(p.Filled, sansKey); {
		case textAt(value, "$patch") != "":
			return p.Location.Path
		case value != nil:
			return ""
		}
	}
	return ""
}

func (n *node) diskSelector() *yaml.Node {
	return valueAt(n.legacy, "machine", "install", "diskSelector")
}

// findSharedSelector returns the disk selector that all readers of a plain file end up with, or nil.
func findSharedSelector(f *file) *yaml.Node {
	selector := f.readers[0].diskSelector()
	if selector == nil || f.Template {
		return nil
	}
	for _, n := range f.readers {
		if n.diskSelector() == nil || encode(n.diskSelector()) != encode(selector) {
			return nil
		}
	}
	return selector
}

// displacedKinds returns the generated documents that a patch had to delete to make room for keys that now move.
func (a *attempt) displacedKinds(n *node) (kinds []string) {
	if patches.FormOf(n.VersionContract) == patches.Legacy {
		return nil
	}
	for _, row := range patches.Conflicts() {
		if row.Kind != "VolumeConfig" && valueAt(n.legacy, row.Path()...) != nil && !a.kept.has(row.Kind) {
			kinds = append(kinds, row.Kind)
		}
	}
	if slices.Contains(kinds, serverKind) {
		kinds = append(kinds, authenticationKind, "KubeAuditPolicyConfig")
	}
	return kinds
}

// isDiskOverruled reports whether a diskSelector overrules machine.install.disk for all readers of a file. Both become the
// same field, in which the later patch would win.
func isDiskOverruled(f *file) bool {
	isConditional := f.Template && legacyValue(f.Filled, "machine.install.disk") == nil
	return !isConditional && !slices.ContainsFunc(f.readers, func(n *node) bool { return n.diskSelector() == nil })
}

var schedulingKeys = []string{"cluster.allowSchedulingOnControlPlanes", "cluster.allowSchedulingOnMasters"}

// isUntaintedBefore reports whether earlier patches allow scheduling on all control planes that read a file. The key becomes
// the deletion of a taint, which fails the second time.
func isUntaintedBefore(f *file) bool {
	for _, n := range f.readers {
		position := slices.IndexFunc(n.patches, func(p machineconfig.Patch) bool { return p.Location.Path == f.path() })
		if !n.isWorker() && !slices.ContainsFunc(n.patches[:max(0, position)], allowsScheduling) {
			return false
		}
	}
	return true
}

func allowsScheduling(p machineconfig.Patch) bool {
	return bytes.Contains(p.Filled, []byte("allowScheduling")) && slices.ContainsFunc(schedulingKeys, func(key string) bool {
		return textAt(legacyValue(p.Filled, key)) == "true"
	})
}

// listManifests returns the names that the manifests of the cluster have already.
func (c *cluster) listManifests() map[string]string {
	names := map[string]string{}
	for _, n := range c.nodes {
		for _, d := range n.form {
			if d.Kind == "KubeInlineManifestConfig" {
				names[d.Name] = d.Kind
			}
		}
		for d := range input.Documents(n.config.Data()) {
			if kind := textAt(d.Root, "kind"); kind == "KubeExternalManifestConfig" {
				names[textAt(d.Root, "name")] = kind
			}
		}
	}
	return names
}
