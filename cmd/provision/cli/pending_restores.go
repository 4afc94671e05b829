package cli

import (
	"slices"

	"github.com/talos-provision/provision/provisioner/api"
)

// unfinishedOf returns the unfinished restore of a cluster, or nil.
func unfinishedOf(all []api.UnfinishedRestore, cluster string) *api.UnfinishedRestore {
	if i := slices.IndexFunc(all, func(r api.UnfinishedRestore) bool { return r.Cluster == cluster }); i >= 0 {
		return &all[i]
	}
	return nil
}
