package machineconfig

import (
	"encoding/base64"
	"fmt"
	"slices"

	"gopkg.in/yaml.v3"

	"github.com/talos-provision/provision/provisioner/machineconfig/rotation"
)

const kubernetesCAKind = "KubeAPIServerCAConfig"

// encryptionKeyName is the name that Talos gives the secretbox key. Every key of a rotation has it, in a provider of its own, so
// that the bundle stays valid for talosctl. The API server tries each provider whose prefix fits (pkg/storage/value/transformer.go
// of k8s.io/apiserver).
const encryptionKeyName = "key2"

// withAccepted adds to a generated config what its bundle accepts besides the secrets that issue.
func (c Config) withAccepted(b *rotation.Bundle) (Config, error) {
	if len(b.Former()) == 0 {
		return c, nil
	}
	documents, _ := documentsOf(c.Data()) // Parse has read it
	t, main := tree(documents), documentID{kind: mainKind}
	for _, s := range rotation.Secrets {
		values := b.Accepted(s.Name, c.ControlPlane())
		switch {
		case len(values) == 0:
		case s.Document != "" && !c.hasKind(s.Document):
			return Config{}, fmt.Errorf("the bundle has a second %s, which needs the document %s of version contract v1.14", s.Title, s.Document)
		case s.Name == rotation.TalosCA && !c.ControlPlane() && b.Rotation.Reverted && b.Rotation.Pass == rotation.Accept:
			// A worker only renews its certificate if its CAs change, so their order must change again in the next pass.
			t.set(main, []string{"machine", "ca", "crt"}, textNode(encodePEM(values[0])))
			t.appendItems(main, []string{"machine", "acceptedCAs"}, legacyCertificate, b.Value(s.Name).Crt)
		case s.Name == rotation.TalosCA:
			t.appendItems(main, []string{"machine", "acceptedCAs"}, legacyCertificate, values...)
		case s.Name == rotation.KubernetesCA && !c.hasKind(kubernetesCAKind):
			t.appendItems(main, []string{"cluster", "acceptedCAs"}, legacyCertificate, values...)
		case s.Name == rotation.KubernetesCA:
			t.appendItems(documentID{kind: kubernetesCAKind}, []string{"acceptedCAs"}, textNode, values...)
		case s.Name == rotation.AggregatorCA:
			t.appendItems(documentID{kind: s.Document}, []string{"acceptedCAs"}, textNode, values...)
		case s.Name == rotation.ServiceAccountKey:
			t.appendItems(documentID{kind: s.Document}, []string{"accepted", "publicKeys"}, textNode, values...)
		case s.Name == rotation.EncryptionKey:
			id, path := documentID{kind: s.Document}, []string{"config", "resources"}
			groups := find(t.root(id), path...)
			providers := find(items(groups)[0], "providers")
			for _, key := range values {
				providers.Content = append(providers.Content, encryptionProvider("secretbox", encryptionKeyName, key))
			}
			t.set(id, path, groups)
		}
	}
	return t.config()
}

func encryptionProvider(kind, name, key string) *yaml.Node {
	entry := &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{textNode("name"), textNode(name), textNode("secret"), textNode(key)}}
	return mappingOf(kind, mappingOf("keys", listOf(entry)))
}

// withAESCBCKey gives a generated control plane the key of a bundle from before Talos 1.3, with the provider and the name under
// which the cluster has stored its Secrets. Talos' generator leaves that key out of v1alpha1 (config/generate/init.go).
func (c Config) withAESCBCKey(key string) (Config, error) {
	if key == "" || !c.ControlPlane() {
		return c, nil
	}
	documents, _ := documentsOf(c.Data()) // Parse has read it
	t := tree(documents)
	id, path := documentID{kind: "KubeEtcdEncryptionConfig"}, []string{"config", "resources"}
	if groups := find(t.root(id), path...); groups != nil {
		find(items(groups)[0], "providers").Content = []*yaml.Node{encryptionProvider("aescbc", "key1", key)}
		t.set(id, path, groups)
	} else {
		t.set(documentID{kind: mainKind}, []string{"cluster", "aescbcEncryptionSecret"}, textNode(key))
	}
	return t.config()
}

func (t tree) appendItems(id documentID, path []string, item func(string) *yaml.Node, values ...string) {
	list := listOf(slices.Clone(items(find(t.root(id), path...)))...)
	for _, value := range values {
		list.Content = append(list.Content, item(value))
	}
	t.set(id, path, list)
}

func listOf(items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Content: items}
}

func mappingOf(key string, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{textNode(key), value}}
}

func legacyCertificate(pem string) *yaml.Node { return mappingOf("crt", textNode(encodePEM(pem))) }

func encodePEM(pem string) string { return base64.StdEncoding.EncodeToString([]byte(pem)) }

// sourceBundle returns the bundle that a Source has generated the config from, or nil.
func (c Config) sourceBundle() *rotation.Bundle {
	r := c.of().recipe
	if r == nil || r.bundle == nil {
		return nil
	}
	bundle, _ := parseBundle("", r.bundle) // it is nil for the stand-in
	return bundle
}
