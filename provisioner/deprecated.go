package provisioner

import "github.com/talos-provision/provision/provisioner/lifecycle"

// Limit is a number of nodes, or a share of them. The zero Limit is never reached.
//
// Deprecated: Use lifecycle.Share.
type Limit = lifecycle.Share

// ParseLimit reads "3" or "10%". An empty text is no limit.
//
// Deprecated: Use lifecycle.ParseShare.
func ParseLimit(text string) (Limit, error) { return lifecycle.ParseShare(text) }
