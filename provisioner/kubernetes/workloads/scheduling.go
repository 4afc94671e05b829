package workloads

import "maps"

// BreaksScheduling is the name for --allow-breaking of a change that leaves a workload without a node.
const BreaksScheduling = "scheduling"

// NodeMarks are the labels and taints in a machine config, by their keys. A taint has the form "[value:]effect".
type NodeMarks struct{ Labels, Taints map[string]string }

// HasLabel is also true for an empty value.
func (m NodeMarks) HasLabel(key string) bool {
	_, has := m.Labels[key]

	return has
}

// HasTaint goes by the key alone, as Talos does.
func (m NodeMarks) HasTaint(key string) bool { return m.Taints[key] != "" }

// MarksChange is what a new machine config does to a Node.
type MarksChange struct{ Before, After NodeMarks }

// IsEmpty reports whether the labels and taints stay.
func (c MarksChange) IsEmpty() bool {
	return maps.Equal(c.Before.Labels, c.After.Labels) && maps.Equal(c.Before.Taints, c.After.Taints)
}
