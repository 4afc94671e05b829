// Package config is the area for what a machine config means: its canonical form, patches, manifests, versions, the
// stages of its secrets, and its drift from a node. Rendering and validation are in provisioner/machineconfig.
//
// This area may import these packages of the module, and those below them:
//
//	internal/input internal/util
//	provisioner/machineconfig provisioner/talos inventory
package config
