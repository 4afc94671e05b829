package cli

import (
	"context"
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
