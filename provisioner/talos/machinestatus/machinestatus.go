// Package machinestatus has the conditions for which Talos calls a machine ready. The released talos.Running holds them as text.
package machinestatus

import "strings"

// Name is Talos' name for a condition of its MachineStatus.
type Name string

// The names that decide something.
const (
	Time      Name = "time"
	NodeReady Name = "nodeReady"
)

const separator = ": "

// Condition is one that a machine does not meet.
type Condition struct {
	Name   Name
	Reason string
}

// String returns the condition as an item of talos.Running.Unmet.
func (c Condition) String() string { return string(c.Name) + separator + c.Reason }

// ParseUnmet returns the conditions in talos.Running.Unmet.
func ParseUnmet(items []string) []Condition {
	conditions := make([]Condition, 0, len(items))
	for _, item := range items {
		name, reason, _ := strings.Cut(item, separator)
		conditions = append(conditions, Condition{Name(name), reason})
	}

	return conditions
}
