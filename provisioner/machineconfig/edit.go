package machineconfig

import (
	"bytes"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/container"
	"gopkg.in/yaml.v3"
)

// Edit is what patches must do at one place. No edit of a node lies below another one, so each can be
// in any layer. A list may have only the entries that Talos is to add.
type Edit struct {
	Place
	Document *yaml.Node // for its apiVersion, kind and name
	// Remove deletes the default first. Talos would append a list to it.
	Remove bool
	Value  *yaml.Node // nil if the default is only removed
}

// ID identifies the document that the edit changes.
func (e Edit) ID() DocumentID { return Document{Kind: e.Kind, Root: e.Document}.ID() }

// Header are the keys that say which document a patch means.
var Header = []string{"apiVersion", "kind", "name"}

// HeaderOf returns a document with only the keys that identify it.
func HeaderOf(document *yaml.Node) *yaml.Node {
	root := &yaml.Node{Kind: yaml.MappingNode}
	for _, key := range Header {
		SetValue(root, []string{key}, Find(document, key))
	}
	return root
}

// With returns a patch that has a value at the place of an edit.
func (t Tree) With(e Edit, value *yaml.Node) Tree {
	if t.Index(e.ID()) < 0 {
		t = append(t, Document{Kind: e.Kind, Root: HeaderOf(e.Document)})
	}
	if len(e.Path) > 0 {
		t.Set(e.ID(), e.Path, value)
		return t
	}
	for i := 0; i+1 < len(value.Content); i += 2 {
		t.Set(e.ID(), []string{value.Content[i].Value}, value.Content[i+1])
	}
	return t
}

// Encode returns the documents as YAML. comment precedes them as it is.
func (t Tree) Encode(comment string) ([]byte, error) {
	text := bytes.NewBufferString(comment)
	if len(t) == 0 {
		return text.Bytes(), nil
	}
	encoder := yaml.NewEncoder(text)
	const indent = 2
	encoder.SetIndent(indent)
	for _, d := range t {
		if err := encoder.Encode(d.Root); err != nil {
			return nil, Redacted(err)
		}
	}
	err := encoder.Close()
	return text.Bytes(), err
}

// ofControlPlanes are the places that a worker refuses, ignores or should not have.
var ofControlPlanes = append(MainKeys("cluster.etcd", "cluster.apiServer", "cluster.controllerManager", "cluster.scheduler", "cluster.proxy", "cluster.coreDNS",
	"cluster.ca", "cluster.aggregatorCA", "cluster.serviceAccount", "cluster.aescbcEncryptionSecret", "cluster.secretboxEncryptionSecret", "cluster.adminKubeconfig",
	"cluster.extraManifests", "cluster.extraManifestHeaders", "cluster.inlineManifests", "cluster.externalCloudProvider.manifests",
	"cluster.allowSchedulingOnControlPlanes", "cluster.allowSchedulingOnMasters", "machine.ca", "machine.controlPlane", "machine.pods", "machine.nodeTaints",
	"machine.features.kubernetesTalosAPIAccess"), At("KubeNodeConfig", "taints"), At("KubeStaticPodConfig", ""))

// IsForControlPlanes reports whether the edit sets something that a worker must not get.
func (e Edit) IsForControlPlanes() bool {
	isLabel := Within([]Place{At(MainKind, "machine.nodeLabels"), At("KubeNodeConfig", "labels")}, e.Place)
	if Within(ofControlPlanes, e.Place) || isLabel && restrictedLabel(e.Last()) {
		return true
	}
	text, _ := Tree(nil).With(e, &yaml.Node{Kind: yaml.MappingNode}).Encode("") // the header is enough
	provider, err := configloader.NewFromBytes(text)
	if err != nil || len(provider.Documents()) == 0 {
		return false
	}
	_, only := provider.Documents()[0].(container.ControlplaneOnlyConfig)
	return only
}
