package workloads

// Port is a TCP port on which a node serves a workload.
type Port struct {
	Number int
	// Owner is the Service of a NodePort, or the workload of a host port.
	Owner      string
	IsNodePort bool
}

// DescribeStranded names the workloads that a change of labels or taints leaves without a node.
func DescribeStranded(refs []Ref) string {
	return "with the new labels and taints, no node matches these workloads, so a pod of theirs that ends is not replaced: " +
		joinFirst(refs, mostNamed, ", ")
}
