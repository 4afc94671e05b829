// Package jobs is the area for work that changes a cluster: the etcd restore, the rotation of secrets, disk wipes,
// bootstrap steps, and the kinds of rollout. The installer is provisioner/install, the rollout loop is
// provisioner/upgrade, and provisioner/daemon runs all jobs.
//
// This area may import these packages of the module, and those below them:
//
//	internal/backup internal/cluster internal/safety internal/config internal/input internal/util
//	provisioner/clock provisioner/kubernetes provisioner/lifecycle provisioner/machineconfig provisioner/machines
//	provisioner/store provisioner/talos provisioner/upgrade provisioner/web
//	inventory
package jobs
