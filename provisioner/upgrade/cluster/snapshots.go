package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/renameio/v2"
)

// snapshots keeps the snapshots of a cluster's etcd in a folder of its own. They contain every secret of the cluster.
type snapshots struct{ u *Upgrade }

// snapshotter is a client that can copy etcd. talos.Admin implements it.
type snapshotter interface {
	EtcdSnapshot(ctx context.Context, host string, to io.Writer) error
}

const snapshotPrefix, snapshotSuffix = "etcd-", ".snapshot"

func (s snapshots) Folder() string { return filepath.Join(s.u.Config.Snapshots, s.u.Request.Cluster) }

// Take asks one control plane after the other, until a snapshot is complete. Only then does it remove the oldest ones.
func (s snapshots) Take(ctx context.Context, _ string) (string, error) {
	if err := os.MkdirAll(s.Folder(), 0o700); err != nil {
		return "", err
	}
	file := filepath.Join(s.Folder(), snapshotPrefix+time.Now().UTC().Format("20060102T150405.000Z")+snapshotSuffix)
	failures := []error{errors.New("no control plane returned one")}
	for _, n := range s.u.likelyControlPlanes() {
		client, ok := s.u.adminOf(n).(snapshotter)
		if !ok {
			continue
		}
		err := writeSecret(file, func(w io.Writer) error { return client.EtcdSnapshot(ctx, n.IP, w) })
		if err == nil {
			return file, s.prune()
		}
		failures = append(failures, fmt.Errorf("%s: %w", n.Name, err))
	}
	return "", errors.Join(failures...)
}

// writeSecret makes a file that only its owner can read. It appears whole or not at all.
func writeSecret(file string, write func(io.Writer) error) error {
	pending, err := renameio.NewPendingFile(file, renameio.WithTempDir(filepath.Dir(file)), renameio.WithStaticPermissions(0o600))
	if err != nil {
		return err
	}
	defer func() { _ = pending.Cleanup() }()
	if err := write(pending); err != nil {
		return err
	}
	return pending.CloseAtomicallyReplace()
}

// prune removes the oldest snapshots. Their names sort by time.
func (s snapshots) prune() error {
	entries, err := os.ReadDir(s.Folder())
	entries = slices.DeleteFunc(entries, func(e os.DirEntry) bool {
		return !strings.HasPrefix(e.Name(), snapshotPrefix) || !strings.HasSuffix(e.Name(), snapshotSuffix)
	})
	for _, old := range entries[:max(len(entries)-max(s.u.Config.KeepSnapshots, 1), 0)] {
		err = errors.Join(err, os.Remove(filepath.Join(s.Folder(), old.Name())))
	}
	return err
}
