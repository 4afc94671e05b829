package rollout

import (
	"strings"
)

// Hint is a remedy that also offers to skip the node.
type Hint struct{ remedy, offer, note string }

func (h Hint) String() string { return h.remedy + h.offer + h.note }

// These are all hints with such an offer.
var (
	UnreachableHint   = Hint{"check the machine's console and its network", ", or skip it with --exclude", ""}
	ContainerHint     = Hint{"restart the container with its runtime, such as `docker restart`", ", or skip it with --exclude", ""}
	NotRegisteredHint = Hint{"check the node's kubelet with `talosctl service kubelet`", ", or skip the node with --exclude", ""}
	NotReadyHint      = Hint{"check `kubectl describe node`", ", or skip the node with --exclude", ""}
	ConfigUnknownHint = Hint{"fix the reported problem", ", or skip the node with --exclude", "; the talosconfig needs the role os:admin"}
)

// OmitExclude returns the variant of a hint for work that cannot skip a node, such as a rotation or a wipe.
func OmitExclude(hint string) string {
	for _, h := range []Hint{UnreachableHint, ContainerHint, NotRegisteredHint, NotReadyHint, ConfigUnknownHint} {
		if added, found := strings.CutPrefix(hint, h.String()); found {
			return h.remedy + h.note + added
		}
	}
	return hint
}
