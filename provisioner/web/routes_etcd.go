package web

import (
	"net/http"

	"github.com/talos-provision/provision/provisioner/api"
)

func backupRoutes() []route {
	const snapshots = api.Prefix + "/clusters/{cluster}/snapshots"
	return []route{{
		method: "GET", path: api.Prefix + "/etcd-backups", role: roleRead, handler: reads(api.Controller.BackupStatuses),
		id: "etcdBackups", summary: "The age of each cluster's latest etcd snapshot, and whether its backups fail.", result: "The status by cluster.",
	}, {
		method: "GET", path: snapshots, role: roleRead, handler: onCluster(api.Controller.Snapshots), slow: true,
		id: "snapshots", summary: "The stored etcd snapshots of a cluster.", result: "The snapshots, newest first.",
	}, {
		method: "POST", path: snapshots, role: roleAdmin, handler: onCluster(api.Controller.TakeSnapshot), slow: true, status: http.StatusCreated,
		id: "takeSnapshot", summary: "Take and store an etcd snapshot, then apply retention.", result: "The stored snapshot.",
	}, {
		method: "POST", path: snapshots + "/without-quorum", role: roleAdmin, handler: onCluster(api.Controller.TakeSnapshotWithoutQuorum), slow: true, status: http.StatusCreated,
		id: "takeSnapshotWithoutQuorum", summary: "Take a snapshot also from a member without a quorum, if that is ahead of the latest snapshot.", result: "The stored snapshot.",
	}, {
		method: "POST", path: snapshots + "/verify", role: roleAdmin, handler: accepts((*Server).verifySnapshot), slow: true,
		id: "verifySnapshot", summary: "Decrypt a snapshot, and check its checksum and its cluster. The age identities are neither stored nor logged.",
		result: "The snapshot is intact.",
	}}
}

func (s *Server) verifySnapshot(c *call, r api.VerifyRequest) (api.VerifiedSnapshot, error) {
	return s.control.VerifySnapshot(c.Context(), c.PathValue("cluster"), r)
}

func (s *Server) startRestore(c *call, r api.RestoreRequest) (api.RestoreInfo, error) {
	info, err := s.control.StartRestore(c.Context(), r)
	c.note("run", info.ID)
	return info, err
}
