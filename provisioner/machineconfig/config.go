// Package machineconfig renders and validates the machine configs of nodes. It reads or generates them, fills in
// templates, applies patches, and reports errors before a machine is touched.
//
// A machine config contains the keys of a cluster. Data and the documents made from it have its text, but no error of
// this package contains one of its values (I9).
package machineconfig

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// Config is the machine config of a node, ready to be applied. The zero value is an empty config.
//
// Unknown kinds of documents, for example of a newer Talos, are kept without changes. The accessors
// read values from the known documents, and ignore errors in them.
type Config struct {
	text *text
}

// text is behind a pointer, so that formatting a value that contains a Config never prints it.
type text struct {
	data      []byte
	digest    string
	Facts     facts
	inputs    *inputs // nil unless the config may depend on the card that boots
	Recipe    *recipe // nil unless a Source has made it
	bundle    []byte  // the secrets from which it was generated, before any patch
	inventory string  // the folder of its Source
	fence     *Fence  // that of its Source
}

// Parse reads a machine config with one or more YAML documents. It returns an error for invalid
// YAML, and if there is no document. A dry run on the node shows whether Talos accepts the config.
func Parse(data []byte) (Config, error) {
	documents, err := DocumentsOf(data)
	if err != nil {
		return Config{}, err
	}
	sum := sha256.Sum256(data)
	return Config{&text{data: data, digest: hex.EncodeToString(sum[:]), Facts: factsOf(documents)}}, nil
}

// Data is the config that is sent to the node. It is SECRET, and must not be changed.
func (c Config) Data() []byte { return c.Of().data }

// Digest is the SHA-256 of Data in hex. It may be logged and stored.
func (c Config) Digest() string { return c.Of().digest }

// ControlPlane reports whether the node becomes a control plane.
func (c Config) ControlPlane() bool {
	return c.MachineType() == "controlplane" || c.MachineType() == "init"
}

// MachineType is machine.type: controlplane, worker, or "" if it is missing. Without it, Talos
// stays in maintenance mode.
func (c Config) MachineType() string { return c.Of().Facts.machineType }

// Hostname is the value in HostnameConfig or machine.network. "" means that it comes from the
// kernel's ip= argument or from DHCP.
func (c Config) Hostname() string { return c.Of().Facts.hostname }

// KubernetesVersion is the version in the tag of the kubelet's image without "v", or "".
func (c Config) KubernetesVersion() string { return c.Of().Facts.kubernetes }

// Install is what the config says about the installation on a disk.
func (c Config) Install() Install { return c.Of().Facts.install }

// Kinds are the kinds of the config's documents in their order. The document with machine and
// cluster is "v1alpha1".
func (c Config) Kinds() []string { return c.Of().Facts.kinds }

// HasKind reports whether any document of the config is of this kind.
func (c Config) HasKind(kind string) bool { return slices.Contains(c.Kinds(), kind) }

// Of also works for the zero value.
func (c Config) Of() *text {
	if c.text == nil {
		return &text{}
	}
	return c.text
}
