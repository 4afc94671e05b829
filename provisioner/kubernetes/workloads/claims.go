package workloads

import (
	"context"
	"time"
)

// ClaimReader asks Kubernetes what a wipe would destroy.
type ClaimReader interface {
	// ReadClaims says where the data of the persistent volumes lies. With an error, it returns what it could read.
	ReadClaims(ctx context.Context) (Claims, error)
	// ListHostPaths returns the paths on a Node to which its pods can write.
	ListHostPaths(ctx context.Context, node string) ([]string, error)
}

// Claims is where the data of a cluster's persistent volumes lies. It leaves out storage outside the nodes.
type Claims struct {
	All []Claim
	// Nodes has the name of each Node, by that name and by each of its addresses.
	Nodes map[string]string
}

// Claim is a persistent volume with its copies.
type Claim struct {
	// Name is namespace/name, or the name of a volume that has no claim. --wipe-volumes takes it.
	Name string
	// Kind says what it is, such as "a local volume".
	Kind   string
	Copies []Copy
	// Needed is how many current copies its data needs to survive. Zero means one.
	Needed int
	// Replicated means that an operator restores a lost copy, and that a job waits for that before it wipes the next node.
	Replicated bool
	// Detached means that it only does so while a pod uses the volume, and that none does.
	Detached bool
}

// Copy is a claim's data on one Node.
type Copy struct {
	Node string
	// Path is a directory or a block device. It is empty if only the volume's driver knows on which disk it is.
	Path string
	// Current is false if it cannot be relied on, because it is outdated or its Node is down. It may still be the best that is left.
	Current bool
	// OfPeer means that it is in another claim, whose pod replicates the data.
	OfPeer bool
	// Confirmed is when it was last seen. It is zero for a copy that is in use.
	Confirmed time.Time
}
