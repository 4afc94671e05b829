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
	documents, _ := DocumentsOf(c.Data()) // Parse has read it
	t, main := Tree(documents), DocumentID{Kind: MainKind}
	for _, s := range rotation.Secrets {
		values := b.Accepted(s.Name, c.ControlPlane())
		switch {
		case len(values) == 0:
		case s.Document != "" && !c.HasKind(s.Document):
			return Config{}, fmt.Errorf("the bundle has a second %s, which needs the document %s of version contract v1.14", s.Title, s.Document)
		case s.Name == rotation.TalosCA && !c.ControlPlane() && b.Rotation.Reverted && b.Rotation.Pass == rotation.Accept:
			// A worker only renews its certificate if its CAs change, so their order must change again in the next pass.
			t.Set(main, []string{"machine", "ca", "crt"}, TextNode(encodePEM(values[0])))
			t.appendItems(main, []string{"machine", "acceptedCAs"}, legacyCertificate, b.Value(s.Name).Crt)
		case s.Name == rotation.TalosCA:
			t.appendItems(main, []string{"machine", "acceptedCAs"}, legacyCertificate, values...)
		case s.Name == rotation.KubernetesCA && !c.HasKind(kubernetesCAKind):
			t.appendItems(main, []string{"cluster", "acceptedCAs"}, legacyCertificate, values...)
		case s.Name == rotation.KubernetesCA:
			t.appendItems(DocumentID{Kind: kubernetesCAKind}, []string{"acceptedCAs"}, TextNode, values...)
		case s.Name == rotation.AggregatorCA:
			t.appendItems(DocumentID{Kind: s.Document}, []string{"acceptedCAs"}, TextNode, values...)
		case s.Name == rotation.ServiceAccountKey:
			t.appendItems(DocumentID{Kind: s.Document}, []string{"accepted", "publicKeys"}, TextNode, values...)
		case s.Name == rotation.EncryptionKey:
			id, path := DocumentID{Kind: s.Document}, []string{"config", "resources"}
			groups := Find(t.Root(id), path...)
			providers := Find(Items(groups)[0], "providers")
			for _, key := range values {
				providers.Content = append(providers.Content, encryptionProvider("secretbox", encryptionKeyName, key))
			}
			t.Set(id, path, groups)
		}
	}
	return t.Config()
}

func encryptionProvider(kind, name, key string) *yaml.Node {
	entry := &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{TextNode("name"), TextNode(name), TextNode("secret"), TextNode(key)}}
	return MappingOf(kind, MappingOf("keys", ListOf(entry)))
}

// withAESCBCKey gives a generated control plane the key of a bundle from before Talos 1.3, with the provider and the name under
// which the cluster has stored its Secrets. Talos' generator leaves that key out of v1alpha1 (config/generate/init.go).
func (c Config) withAESCBCKey(key string) (Config, error) {
	if key == "" || !c.ControlPlane() {
		return c, nil
	}
	documents, _ := DocumentsOf(c.Data()) // Parse has read it
	t := Tree(documents)
	id, path := DocumentID{Kind: "KubeEtcdEncryptionConfig"}, []string{"config", "resources"}
	if groups := Find(t.Root(id), path...); groups != nil {
		Find(Items(groups)[0], "providers").Content = []*yaml.Node{encryptionProvider("aescbc", "key1", key)}
		t.Set(id, path, groups)
	} else {
		t.Set(DocumentID{Kind: MainKind}, []string{"cluster", "aescbcEncryptionSecret"}, TextNode(key))
	}
	return t.Config()
}

func (t Tree) appendItems(id DocumentID, path []string, item func(string) *yaml.Node, values ...string) {
	list := ListOf(slices.Clone(Items(Find(t.Root(id), path...)))...)
	for _, value := range values {
		list.Content = append(list.Content, item(value))
	}
	t.Set(id, path, list)
}

// ListOf returns a YAML sequence that shares the items.
func ListOf(items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Content: items}
}

// MappingOf returns a YAML mapping with one key.
func MappingOf(key string, value *yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.MappingNode, Content: []*yaml.Node{TextNode(key), value}}
}

func legacyCertificate(pem string) *yaml.Node { return MappingOf("crt", TextNode(encodePEM(pem))) }

func encodePEM(pem string) string { return base64.StdEncoding.EncodeToString([]byte(pem)) }

// SourceBundle returns the bundle that a Source has generated the config from, or nil.
func (c Config) SourceBundle() *rotation.Bundle {
	r := c.Of().Recipe
	if r == nil || r.Bundle == nil {
		return nil
	}
	bundle, _ := ParseBundle("", r.Bundle) // it is nil for the stand-in
	return bundle
}
