package inventory

import (
	"fmt"

	"github.com/talos-provision/provision/inventory/identity"
)

// Certainty says whether a machine will be recognised as a node.
type Certainty string

// The certainties.
const (
	// Unique: the inventory tells the node from all others.
	Unique Certainty = "unique"
	// FromBMC: the inventory alone does not tell the node from others, but its BMC will.
	FromBMC Certainty = "bmc"
	// Ambiguous: no known value tells the node from others.
	Ambiguous Certainty = "ambiguous"
	// Unknown: nothing is known about the machine, and there is no BMC.
	Unknown Certainty = "unknown"
)

// Recognition says how the machine of a node will be recognised.
type Recognition struct {
	Certainty Certainty    `json:"certainty"`
	Key       identity.Key `json:"key,omitempty"` // the deciding key; empty unless unique
	Value     string       `json:"value,omitempty"`
	// Reason is a sentence. It is empty if the node is unique.
	Reason string           `json:"reason,omitempty"`
	Traits []identity.Trait `json:"traits"` // all known values, strongest first
}

// Recognitions says for each node of the tree how it will be recognised among all of them.
func (t *Tree) Recognitions() []Recognition {
	candidates := make([]identity.Candidate, 0, len(t.Nodes))
	for _, n := range t.Nodes {
		candidates = append(candidates, identity.Candidate{Name: n.ID(), Facts: []identity.Facts{n.Facts()}})
	}
	index := identity.NewIndex(candidates)
	recognitions := make([]Recognition, 0, len(t.Nodes))
	for i, n := range t.Nodes {
		recognitions = append(recognitions, recognize(n, index.Traits(i), index.Match(n.Facts())))
	}
	return recognitions
}

// recognize evaluates the verdict for a machine that shows exactly the values of the inventory.
func recognize(n Node, traits []identity.Trait, verdict identity.Verdict) Recognition {
	r := Recognition{Traits: traits}
	switch {
	case verdict.Outcome == identity.Match && verdict.Name == n.ID():
		r.Certainty = Unique
		for _, t := range traits {
			if len(t.Shared) == 0 {
				r.Key, r.Value = t.Key, t.Value
				break
			}
		}
	case n.BMC.Address != "" && len(traits) == 0:
		r.Certainty, r.Reason = FromBMC, fmt.Sprintf("BMC %s is queried for serials, UUID and MACs", n.BMC.Address)
	case n.BMC.Address != "":
		r.Certainty, r.Reason = FromBMC, fmt.Sprintf("%s, but BMC %s is queried for more", sharedTraits(traits), n.BMC.Address)
	case len(traits) == 0:
		r.Certainty, r.Reason = Unknown, "give it a bmc.address, serial, boardSerial, uuid or mac"
	default:
		r.Certainty, r.Reason = Ambiguous, verdict.Reason
	}
	return r
}

// sharedTraits lists the values that other nodes have too.
func sharedTraits(traits []identity.Trait) string {
	for _, t := range traits {
		if len(t.Shared) > 0 {
			return fmt.Sprintf("%s %s is also used by %s", t.Key, t.Value, some(t.Shared))
		}
	}
	return "the inventory contradicts itself"
}
