// Package safety is the area for what stands between a job and a working machine: the observation, the preflight and
// its permits, the approved plan, checks and drains, power, and what an unverified commit may name.
//
// This area may import these packages of the module, and those below them:
//
//	internal/input internal/util internal/config/diskinfo internal/cluster/record internal/cluster/verdict internal/cluster/workloads
//	provisioner/clock provisioner/machineconfig provisioner/machines provisioner/store provisioner/talos
//	bmc inventory
package safety
