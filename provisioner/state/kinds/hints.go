package kinds

// Hint is a remedy that also offers to skip the node.
type Hint struct{ remedy, offer, note string }

func (h Hint) String() string { return h.remedy + h.offer + h.note }

// These are all hints with such an offer.
var (
	UnreachableHint   = Hint{"check the machine's console and its network", ", or skip it with --exclude", ""}
	NotRegisteredHint = Hint{"check the node's kubelet with `talosctl service kubelet`", ", or skip the node with --exclude", ""}
	NotReadyHint      = Hint{"check `kubectl describe node`", ", or skip the node with --exclude", ""}
	ConfigUnknownHint = Hint{"fix the reported problem", ", or skip the node with --exclude", "; the talosconfig needs the role os:admin"}
)

// hintsWithOffer has them by the code of their finding.
var hintsWithOffer = map[string]Hint{
	"unreachable": UnreachableHint, "node-not-registered": NotRegisteredHint, "node-not-ready": NotReadyHint, "config-unknown": ConfigUnknownHint,
}

// OmitExclude returns the hint of a finding for work that cannot skip a node, such as a rotation or a wipe.
func OmitExclude(code, hint string) string {
	if h, offers := hintsWithOffer[code]; offers {
		return h.remedy + h.note
	}
	return hint
}
