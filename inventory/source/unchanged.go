package source

import "time"

// Stamp names a generation, and says when it was loaded.
type Stamp struct {
	ID     string
	Loaded time.Time
}

// LastChange returns the generation that has last changed the inputs of a cluster, or of any cluster for "". What was found
// out about the cluster since then still holds. Without After, it is this generation.
func (g Generation) LastChange(cluster string) Stamp {
	if earlier, found := g.unchanged[cluster]; found {
		return earlier
	}

	return Stamp{ID: g.ID, Loaded: g.Loaded}
}

// After returns the generation as the successor of another. A cluster counts as unchanged if it has the same revision in both,
// and carryOver agrees.
func (g Generation) After(previous Generation, carryOver func(cluster string) bool) Generation {
	g.unchanged = map[string]Stamp{}

	for cluster, revision := range g.Revisions {
		if before, found := previous.Revisions[cluster]; found && before == revision && carryOver(cluster) {
			g.unchanged[cluster] = previous.LastChange(cluster)
		}
	}

	if count := len(g.unchanged); count > 0 && count == len(g.Revisions) && count == len(previous.Revisions) {
		g.unchanged[""] = previous.LastChange("")
	}

	return g
}
