// Package scheduling has the part of a machine config that decides which pods a node may run.
package scheduling

import "maps"

// Breaking is the name for --allow-breaking of a change that leaves a workload without a node.
const Breaking = "scheduling"

// Marks are the labels and taints in a machine config, by their keys. A taint has the form "[value:]effect".
type Marks struct{ Labels, Taints map[string]string }

// HasLabel is also true for an empty value.
func (m Marks) HasLabel(key string) bool {
	_, has := m.Labels[key]

	return has
}

// HasTaint goes by the key alone, as Talos does.
func (m Marks) HasTaint(key string) bool { return m.Taints[key] != "" }

// Change is what a new machine config does to a Node.
type Change struct{ Before, After Marks }

// IsEmpty reports whether the labels and taints stay.
func (c Change) IsEmpty() bool {
	return maps.Equal(c.Before.Labels, c.After.Labels) && maps.Equal(c.Before.Taints, c.After.Taints)
}
