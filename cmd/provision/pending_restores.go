package main

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/talos-provision/provision/provisioner/daemon"
	"github.com/talos-provision/provision/provisioner/web"
)

// restoreKeeper is what both kinds of daemon have beside daemon.Client.
type restoreKeeper interface {
	PendingRestores(ctx context.Context) (web.PendingRestores, error)
}

var _, _ restoreKeeper = (*web.Client)(nil), (*daemon.Own)(nil)

func (d client) pendingRestores(ctx context.Context) (web.PendingRestores, error) {
	return d.Client.(restoreKeeper).PendingRestores(ctx) //nolint:forcetypeassert // asserted above
}

// unfinishedOf returns the unfinished restore of a cluster, or nil.
func unfinishedOf(all []web.UnfinishedRestore, cluster string) *web.UnfinishedRestore {
	if i := slices.IndexFunc(all, func(r web.UnfinishedRestore) bool { return r.Cluster == cluster }); i >= 0 {
		return &all[i]
	}
	return nil
}

// restoreText says how a restore stands, and has the next command.
func restoreText(r web.UnfinishedRestore) (text, next string) {
	if r.Active {
		return fmt.Sprintf("The etcd restore %s of %s is running", r.ID, r.Cluster), "follow it with `provision events --follow --cluster " + r.Cluster + "`"
	}
	return fmt.Sprintf("The etcd restore %s of %s is UNFINISHED, and blocks its rollouts and backups", r.ID, r.Cluster),
		"continue it with `provision cluster restore " + r.Cluster + "`"
}

func printRestores(w io.Writer, all ...web.UnfinishedRestore) {
	for _, r := range all {
		text, next := restoreText(r)
		say(w, "%s\n  -> %s\n\n", text, next)
	}
}
