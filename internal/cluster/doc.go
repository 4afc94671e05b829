// Package cluster is the area for what is known about a running cluster: the handle on it, its record in the state, the
// probes of its members, the verdict on its health, and its condition.
//
// This area may import these packages of the module, and those below them:
//
//	internal/safety internal/config internal/input internal/util internal/jobs/rollout
//	provisioner/clock provisioner/install provisioner/kubernetes provisioner/lifecycle provisioner/machineconfig provisioner/machines
//	provisioner/store provisioner/talos provisioner/upgrade provisioner/web
//	bmc inventory
package cluster
