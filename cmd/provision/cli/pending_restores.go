package cli

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/web"
)

// unfinishedOf returns the unfinished restore of a cluster, or nil.
func unfinishedOf(all []web.UnfinishedRestore, cluster string) *web.UnfinishedRestore {
	if i := slices.IndexFunc(all, func(r web.UnfinishedRestore) bool { return r.Cluster == cluster }); i >= 0 {
		return &all[i]
	}
	return nil
}
