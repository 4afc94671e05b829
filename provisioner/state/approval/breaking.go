package approval

import "strings"

const breakingPrefix = "breaking "

// Breaking is the change of a machine config that breaks what the name says.
func Breaking(name string) Change { return Change(breakingPrefix + name) }

// Breaks returns the names of the breaking changes that were accepted for a machine. They only hold for the config that
// was approved, so that another value needs the flag again.
func (m Machine) Breaks(config string) (names []string) {
	for _, change := range m.Changes {
		if name, is := strings.CutPrefix(string(change), breakingPrefix); is && m.Target == config {
			names = append(names, name)
		}
	}
	return names
}
