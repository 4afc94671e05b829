package talos

import "strings"

// ConditionName is Talos' name for a condition of its MachineStatus.
type ConditionName string

// The names that decide something.
const (
	ConditionTime      ConditionName = "time"
	ConditionNodeReady ConditionName = "nodeReady"
)

const separator = ": "

// Condition is one that a machine does not meet.
type Condition struct {
	Name   ConditionName
	Reason string
}

// String returns the condition as an item of talos.Running.Unmet.
func (c Condition) String() string { return string(c.Name) + separator + c.Reason }

// ParseUnmet returns the conditions in talos.Running.Unmet.
func ParseUnmet(items []string) []Condition {
	conditions := make([]Condition, 0, len(items))
	for _, item := range items {
		name, reason, _ := strings.Cut(item, separator)
		conditions = append(conditions, Condition{ConditionName(name), reason})
	}

	return conditions
}
